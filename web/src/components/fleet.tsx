// The proxies of a fleet, missing journals and etcd. The server names the problems.

import type { Fleet } from "../api/types.js";
import { build, listed, mebibytes } from "../lib/text.js";
import { NONE } from "../lib/wording.js";
import { Dot, Section, ServerText, Table } from "./basics.js";

export function FleetSection({ fleet }: { fleet: Fleet | null | undefined }) {
  if (!fleet?.etcd) return null;
  const { term, proxies, workers, journals, etcd, problems } = fleet;
  return (
    <Section title="Fleet" note={`term ${term}`}>
      {problems.map(({ summary, remedy }) => <p><span class="error">{summary}</span>: <ServerText text={remedy} /></p>)}
      <Table label="Proxies" columns={["Proxy", "Role", "Version", "Data centre", "Admin", "Cannot reach"]}>
        {proxies.map(({ address, role, version, commit, datacenter, admin, clusters_down }) => (
          <tr>
            <th scope="row">{address}</th>
            <td><Dot severity={role === "lost" || clusters_down.length > 0 ? "trouble" : "ok"} />{role}</td>
            {[version && build(version, commit), datacenter, admin, clusters_down.join(", ")].map((text) => <td>{text || NONE}</td>)}
          </tr>
        ))}
      </Table>
      {workers && workers.length > 0 && <p>Workers: {listed(workers, 8)}</p>}
      {journals.length > 0 && (
        <Table label="Missing journals" columns={["Journal of", "Term", "State", "Migrations"]}>
          {journals.map((one) => (
            <tr><th scope="row">{one.proxy}</th><td>{one.term}</td><td>{one.state}</td><td class="text">{listed(one.migrations, 5) || NONE}</td></tr>
          ))}
        </Table>
      )}
      <p>
        <Dot severity={etcd.state === "ok" ? "ok" : "trouble"} />etcd is {etcd.state}{etcd.address && ` at ${etcd.address}`}
        {etcd.bytes !== null && `, ${mebibytes(etcd.bytes)}`}{etcd.error && `: ${etcd.error}`}
      </p>
    </Section>
  );
}
