// A migration's health as the server reports it, and the writes that failovers left at risk.

import { api } from "../api/client.js";
import type { AtRisk, Migration } from "../api/types.js";
import { ConfirmDialog } from "../dialogs/dialog.js";
import { ago, count, duration, plural } from "../lib/text.js";
import type { Verdict } from "../lib/verdicts.js";
import { rpoOf, syncOf } from "../lib/wording.js";
import { DialogButton, Section, ServerText, Table } from "./basics.js";
import { Decision } from "./decision.js";
import { ObstacleList } from "./gates.js";
import { isMainSection, mainStepOf } from "./migration_buttons.js";

const AT_RISK_SHOWN = 50;

export function HealthCard({ migration }: { migration: Migration }) {
  const { health, purpose, owed, oldest_owed_seconds } = migration;
  const term = (name: string, value: string, isBad = false) => <div><dt>{name}</dt><dd class={isBad ? "warning" : undefined}>{value}</dd></div>;
  return (
    <section class="card" aria-label="Health">
      <dl>
        {term("Sync", syncOf(migration))}
        {term("RPO", rpoOf(migration))}
        {term("Pending writes", count(owed))}
        {term("At risk", count(health.at_risk))}
        {term("Client errors, last minute", count(health.client_errors), health.client_errors > 0)}
      </dl>
      {owed > 0 && <p>The oldest pending write is {duration(oldest_owed_seconds)} old.</p>}
      {health.unknown_reason && <p>The sync state became unknown{health.unknown_since && ` ${ago(health.unknown_since)}`}: {health.unknown_reason}</p>}
      {mainStepOf(migration) !== "failover" && !health.failed_over_at && health.sync !== "not_copied" && health.obstacles?.[0] &&
        <><p>A failover would pass these closed gates:</p><ObstacleList obstacles={health.obstacles} /></>}
      {health.notes?.map((note) => <p>Note: <ServerText text={note} /></p>)}
      {purpose !== "standby" && health.armed && <p>The automatic failover is armed.</p>}
      {health.divergence && (
        <p>
          The {health.divergence.lost_on} lacks acknowledged writes. Rows or values only on the source: {count(health.divergence.only_on_source)},
          only on the target: {count(health.divergence.only_on_target)}, changed: {count(health.divergence.changed)}.
          The last verify lists them. A failover keeps these writes.
        </p>
      )}
      {health.doubt && <p>In doubt: {health.doubt.extent}.{health.doubt.seconds !== null && ` The verify takes about ${duration(Math.ceil(health.doubt.seconds))}.`}</p>}
      {health.failed_over_at && <p>The migration failed over {ago(health.failed_over_at)}.</p>}
      {health.next_command && (
        <p class="quiet">
          {health.next_action === "wait" ? "Penumbra verifies this by itself. To see what it waits for" : "Next step in a terminal"}:{" "}
          <code>{health.next_command}</code>
        </p>
      )}
      {health.other_command && (
        <p class="quiet">
          {health.divergence ? "Or move the lost writes to the undo log" : "Or accept what the shadow may lack"}: <code>{health.other_command}</code>
        </p>
      )}
    </section>
  );
}

export function AtRiskSection({ migration, entries }: { migration: Migration; entries: AtRisk[] }) {
  const { name, phase, health, health: { unsafe_failover: unsafe } } = migration;
  if (entries.length === 0 && !unsafe) return null;
  const clear = async (): Promise<string> => {
    const { done } = await api.dropAtRisk(name, { [name]: { phase, writes: health.at_risk_listed } });
    return done > 0 ? `Dropped ${plural(done, "write")} from the at-risk list.` : "Dropped the warning.";
  };
  const verdict: Verdict = unsafe
    ? { severity: "trouble", word: "check what the applications lack", text: `The failover at ${unsafe.at} may have lost writes: ${unsafe.why}.` }
    : { severity: "trouble", word: "check these rows first", text: "A failover could not apply these writes exactly." };
  return (
    <Section title="Writes at risk" note={entries.length > 0 ? count(health.at_risk_listed) : "not known by key"}>
      <Decision title="Next step" verdict={verdict}>
        <DialogButton isMain={isMainSection(migration, "at_risk")} dialog={
          <ConfirmDialog title="Clear the at-risk list" name={name} command={clear}>
            Penumbra deletes these entries permanently, and ends its warning. The clusters do not change.
          </ConfirmDialog>
        }>Clear the list</DialogButton>
      </Decision>
      {entries.length > 0 && <>
        <Table label="Writes at risk" columns={["Entry", "Cluster", "When", "Table", "Key", "Reason"]}>
          {entries.slice(0, AT_RISK_SHOWN).map((one) => (
            <tr key={one.entry}>
              <th scope="row">{one.entry}</th><td>{one.cluster}</td><td>{ago(one.at)}</td>
              <td class="text">{one.table}</td><td class="text">{one.key || "all rows"}</td><td class="text">{one.reason}</td>
            </tr>
          ))}
        </Table>
        <p class="quiet">The table has at most {AT_RISK_SHOWN} entries. For all, with their CQL: <code>penumbra at-risk list {name}</code></p>
      </>}
    </Section>
  );
}
