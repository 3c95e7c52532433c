// The failover dialog. It shows the server's dry run before it asks for confirmation.

import { useState } from "preact/hooks";

import { api } from "../api/client.js";
import type { Failover, Side } from "../api/types.js";
import { Dot, ErrorBox, ServerText, Table } from "../components/basics.js";
import { useLoad } from "../lib/hooks.js";
import { count, millis, plural, shorten, words } from "../lib/text.js";
import { SEVERITY_OF } from "../lib/verdicts.js";
import { Dialog, Field, useTypedWord, Waiting } from "./dialog.js";

type Row = Failover["migrations"][number];

const ROWS_SHOWN = 200;

const rankOf = ({ verdict }: Row): number => Object.keys(SEVERITY_OF).indexOf(verdict);
const moves = ({ verdict }: Row): boolean => verdict !== "not_copied" && verdict !== "already";
const isUnsafe = ({ verdict }: Row): boolean => verdict === "at_risk" || verdict === "unknown";

function countsOf(rows: Row[]): string {
  return Object.keys(SEVERITY_OF).flatMap((wanted) => {
    const found = rows.filter(({ verdict }) => verdict === wanted).length;
    return found > 0 ? [`${count(found)} ${wanted === "already" ? "already there" : words(wanted)}`] : [];
  }).join(", ");
}

function Plan({ plan: { to, notes, migrations } }: { plan: Failover }) {
  const lacking = migrations.filter(({ verdict }) => verdict === "not_copied").length;
  const unsafe = migrations.filter(isUnsafe).length;
  return <>
    <p>{count(migrations.filter(moves).length)} of {plural(migrations.length, "migration")} would fail over. Nothing has changed yet.</p>
    {migrations.length > 1 && <p>{countsOf(migrations)}</p>}
    {lacking > 0 && (
      <p class="error">The {to} has no complete copy of {plural(lacking, "migration")}. Those clients get errors while their primary is down.</p>
    )}
    {unsafe > 0 && <p class="error">The failover of {plural(unsafe, "migration")} requires force. It may lose acknowledged writes or break applications.</p>}
    <Table label="Dry run" columns={["Migration", "Verdict", "#Pending", "#At risk", "Detail"]}>
      {[...migrations].sort((a, b) => rankOf(a) - rankOf(b)).slice(0, ROWS_SHOWN).map(({ name, verdict, pending, at_risk, detail }) => (
        <tr key={name}>
          <th scope="row" title={name}>{shorten(name)}</th>
          <td><Dot severity={SEVERITY_OF[verdict]} />{verdict === "already" ? "already there" : words(verdict)}</td>
          <td class="number">{count(pending)}</td><td class="number">{count(at_risk)}</td><td class="text"><ServerText text={detail} /></td>
        </tr>
      ))}
    </Table>
    {migrations.length > ROWS_SHOWN && <p class="quiet">The table has the worst {ROWS_SHOWN}.</p>}
    {notes.map((note) => <p>{note}</p>)}
  </>;
}

export function outcomeOf({ to, took_ms, migrations }: Failover): string {
  const moved = migrations.filter((one) => one.moved);
  const counts: [number, string][] = [
    [migrations.filter((one) => one.verdict === "not_copied").length, "not copied and not moved"],
    [moved.filter((one) => !one.served).length, "still applying pending writes"],
    [moved.filter((one) => one.at_risk > 0).length, "with writes at risk"],
    [moved.filter((one) => one.may_have_lost).length, "may have lost writes"],
  ];
  return [`${plural(moved.length, "migration")} failed over to the ${to} in ${millis(took_ms)}`,
    ...counts.filter(([found]) => found > 0).map(([found, text]) => `${count(found)} ${text}`)].join("; ");
}

/** Without `names` it fails over all migrations. */
export function FailoverDialog({ names, to }: { names?: string[]; to: Side }) {
  const request = names ? { to, migrations: names } : { to, all: true };
  const { data: plan, error } = useLoad(() => api.failover({ ...request, dry_run: true }), []);
  const [confirmation, isConfirmed] = useTypedWord(`Type “${to}” to confirm`, to);
  const [reason, setReason] = useState("");
  const subject = !names ? "all migrations" : names.length === 1 ? names.join() : plural(names.length, "migration");
  // The server forces only what `expect` has shown.
  const force = plan?.migrations.some(isUnsafe) ?? false;
  const command = () => api.failover({ ...request, force, expect: plan?.expect ?? null, reason: reason.trim() }).then(outcomeOf);
  const submit = plan?.migrations.some(moves) ? { label: force ? "Fail over by force" : "Fail over", isEnabled: isConfirmed, command } : null;
  return (
    <Dialog title={`Fail over ${subject} to the ${to}`} submit={submit}>
      {error ? <ErrorBox error={error} /> : plan ? <Plan plan={plan} /> : <Waiting>Running the dry run…</Waiting>}
      {submit && <>{confirmation}<Field label="Reason for the audit log (optional)" value={reason} onValue={setReason} /></>}
    </Dialog>
  );
}
