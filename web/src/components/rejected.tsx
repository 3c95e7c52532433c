// Writes that a cluster rejected. They stay until an operator retries, resyncs or drops them.

import { api } from "../api/client.js";
import type { Rejected, RejectedReport } from "../api/types.js";
import { ConfirmDialog } from "../dialogs/dialog.js";
import { ago, count, plural } from "../lib/text.js";
import { CommandButton, DialogButton, Section, Table } from "./basics.js";
import { Decision } from "./decision.js";

const reported = (verb: string) => ({ done, pending }: RejectedReport): string =>
  `${verb} ${plural(done.length, "write")}.${pending.length > 0 ? ` Still pending: ${plural(pending.length, "write")}.` : ""}`;

export function RejectedSection({ name, total, entries, isMain }: { name: string; total: number; entries: Rejected[]; isMain: boolean }) {
  if (total === 0) return null;
  return (
    <Section title="Rejected writes" note={count(total)}>
      <Decision title="Next step" verdict={{ severity: "trouble", word: "fix the cause first",
        text: "If the cluster will never accept a statement, resync: Penumbra then copies its rows from the primary." }}>
        <CommandButton isMain={isMain} command={() => api.resendRejected(name, "retry").then(reported("Retried"))}>Retry all</CommandButton>
        <CommandButton command={() => api.resendRejected(name, "resync").then(reported("Resynced"))}>Resync all</CommandButton>
        <DialogButton dialog={
          <ConfirmDialog title="Drop all rejected writes" name={name} command={() => api.dropRejected(name, { [name]: { writes: total } }).then(reported("Dropped"))}>
            The cluster never gets these writes. Run a verify with repair afterwards.
          </ConfirmDialog>
        }>Drop all</DialogButton>
      </Decision>
      <Table label="Rejected writes" columns={["Entry", "Cluster", "Written", "Where", "Reason"]}>
        {entries.map((one) => (
          <tr key={one.entry}>
            <th scope="row">{one.entry}</th><td>{one.cluster}</td><td>{ago(one.written_at)}</td>
            <td class="text">{one.where ?? one.kind}</td><td class="text">{one.reason}</td>
          </tr>
        ))}
      </Table>
      <p class="quiet">For single writes and their CQL: <code>penumbra rejected export {name}</code></p>
    </Section>
  );
}
