// The result of `penumbra check`.

import { useState } from "preact/hooks";

import { api } from "../api/client.js";
import { Dot, ErrorBox, ServerText, Table } from "../components/basics.js";
import { useLoad } from "../lib/hooks.js";
import { words } from "../lib/text.js";

const SEVERITIES = { good: "ok", advice: "busy", problem: "trouble" } as const;

export function CheckPage() {
  const [round, setRound] = useState(0);
  const { data, error, isCurrent } = useLoad(api.check, [round]);
  const check = isCurrent && !error ? data : undefined;
  const title = !isCurrent ? "Checking both clusters…" : !check ? "The check failed" : check.summary;
  return <>
    <div class="bar headline"><h1>{title}</h1><button type="button" onClick={() => setRound(round + 1)}>Check again</button></div>
    {isCurrent && error && <ErrorBox error={error} />}
    {check && (
      <Table label="Checks" columns={["Check", "Verdict", "Detail"]}>
        {check.checks.map((one) => (
          <tr>
            <th scope="row">{words(one.check)}</th>
            <td><Dot severity={SEVERITIES[one.verdict]} />{one.verdict}</td>
            <td class="text"><ServerText text={one.detail} /></td>
          </tr>
        ))}
      </Table>
    )}
  </>;
}
