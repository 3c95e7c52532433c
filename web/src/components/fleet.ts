// The proxies of a fleet, their leader, missing journals and etcd. The server names the problems.

import type { Fleet, FleetProxy } from "../api/api.js";
import { type Child, h, table } from "../lib/dom.js";
import { count } from "../lib/text.js";

const NAMES = 5;

function proxyRow({ address, role, version, datacenter, admin, clusters_down }: FleetProxy): Element {
  return h("tr", { "data-mood": role === "lost" || clusters_down.length > 0 ? "trouble" : "calm" },
    h("th", { scope: "row" }, address), h("td", {}, h("span.dot", { "aria-hidden": "true" }), role),
    [version, datacenter, admin, clusters_down.join(", ")].map((text) => h("td", {}, text || "–")));
}

function journalRow({ proxy, term, state, migrations }: Fleet["journals"][number]): Element {
  const more = migrations.length > NAMES ? ` and ${count(migrations.length - NAMES)} more` : "";
  return h("tr", {}, h("th", { scope: "row" }, proxy), h("td", {}, term), h("td", {}, state),
    h("td.value", {}, migrations.slice(0, NAMES).join(", ") + more || "–"));
}

/** Nothing for a single process or an older leader. */
export function fleetSection(fleet: Fleet | null | undefined): Child {
  if (!fleet?.etcd) return null;
  const { term, proxies, journals, etcd, problems } = fleet;
  return h("section.fleet", { "data-key": "fleet" },
    h("h2", {}, "Fleet ", h("span.quiet", {}, `term ${term}`)),
    problems.map(({ summary, remedy }) => h("p", {}, h("span.error", {}, summary), `: ${remedy}`)),
    table("Proxies", ["Proxy", "Role", "Version", "Data centre", "Admin", "Cannot reach"], proxies.map(proxyRow)),
    journals.length > 0 && table("Missing journals", ["Journal of", "Term", "State", "Migrations"], journals.map(journalRow)),
    h("p", { "data-mood": etcd.state === "ok" ? "calm" : "trouble" }, h("span.dot", { "aria-hidden": "true" }),
      `etcd is ${etcd.state}`, etcd.address && ` at ${etcd.address}`,
      etcd.bytes !== null && `, ${(etcd.bytes / 2 ** 20).toFixed(1)} MiB`, etcd.error && `: ${etcd.error}`));
}
