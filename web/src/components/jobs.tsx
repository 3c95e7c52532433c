// A migration's copy or verify: its progress by table, its findings, and its controls.

import { useState } from "preact/hooks";

import { api } from "../api/client.js";
import type { Job, Pace } from "../api/types.js";
import { Field } from "../dialogs/dialog.js";
import { capitalised, cellOf, count, duration, mebibytes, plural, words } from "../lib/text.js";
import { countOrNone, NONE, percentOf } from "../lib/wording.js";
import { useSession } from "../session.js";
import { Buttons, CommandButton, Dot, Section, Table, useCommand } from "./basics.js";

type TableProgress = NonNullable<Job["tables"]>[number];

function speedOf({ progress }: Job): string {
  const { rows, rows_expected, rows_per_second, bytes_per_second, seconds_left, waits } = progress;
  return [
    rows_expected ? `${count(rows)} of about ${plural(rows_expected, "row")}` : plural(rows, "row"),
    `${plural(Math.round(rows_per_second), "row")} per second`,
    bytes_per_second ? `${mebibytes(bytes_per_second)} read per second` : "",
    seconds_left === null ? "" : `${duration(seconds_left)} left`,
    waits === null ? "" : `waiting: ${waits}`,
  ].filter(Boolean).join(" · ");
}

function outcomeOf({ kind, state, result, error }: Job): string {
  if (state === "failed") return `Failed: ${error ?? "see the log"}`;
  if (state === "cancelled") return `Stopped. The next ${kind} resumes from its checkpoint.`;
  return [
    plural(result.rows, "row"),
    kind === "verify" ? plural(result.differences, "difference") : "",
    result.repaired > 0 ? `${count(result.repaired)} repaired` : "",
    result.newer_on_shadow ? `${count(result.newer_on_shadow)} newer on the shadow` : "",
    result.rejected ? `${plural(result.rejected, "write")} rejected` : "",
    result.unread > 0 ? `${plural(result.unread, "range")} could not be read` : "",
  ].filter(Boolean).join(", ");
}

/** Tables in progress come first, then those that wait, then the finished ones. */
const rankOf = (table: TableProgress): number => (table.finished ? 2 : table.ranges.length > 0 || table.rows > 0 ? 0 : 1);

function TableState({ table, isRunning }: { table: TableProgress; isRunning: boolean }) {
  if (table.finished) return <><Dot severity={(table.differences ?? 0) > (table.repaired ?? 0) ? "trouble" : "ok"} />done</>;
  if (!isRunning) return <><Dot severity="done" />not finished</>;
  if (rankOf(table) === 1) return <><Dot severity="done" />waiting</>;
  if (!table.rows_expected) return <><Dot severity="busy" />running</>;
  const percent = Math.min(99, Math.floor(100 * table.rows / table.rows_expected));
  return <><progress max={100} value={percent} aria-label={table.table} /> {percent} %</>;
}

export function ProgressByTable({ job: { tables = [], state, kind } }: { job: Job }) {
  if (tables.length === 0) return null;
  const isRunning = state === "running";
  return (
    <details open={isRunning}>
      <summary>{count(tables.filter((one) => one.finished).length)} of {plural(tables.length, "table")} done</summary>
      <Table label="Progress by table" columns={[
        "Table", "Progress", "#Rows", "#Estimated", "#Rows per second", "#Read", ...(kind === "verify" ? ["#Differences", "#Repaired"] : [])]}>
        {[...tables].sort((a, b) => rankOf(a) - rankOf(b) || a.table.localeCompare(b.table)).map((table) => (
          <tr key={table.table}>
            <th scope="row">{table.table}</th>
            <td><TableState table={table} isRunning={isRunning} /></td>
            <td class="number">{count(table.rows)}</td>
            <td class="number">{table.finished ? NONE : countOrNone(table.rows_expected ?? 0)}</td>
            <td class="number">{isRunning && !table.finished ? countOrNone(Math.round(table.rows_per_second ?? 0)) : NONE}</td>
            <td class="number">{mebibytes(table.bytes_read ?? 0)}</td>
            {kind === "verify" && [table.differences, table.repaired].map((value) => <td class="number">{countOrNone(value ?? 0)}</td>)}
          </tr>
        ))}
      </Table>
    </details>
  );
}

/** A field shows the job's own value until the operator types into it. */
function PaceForm({ job }: { job: Job }) {
  const [typed, setTyped] = useState<Partial<Record<keyof Pace, string>>>({});
  const [isBusy, run] = useCommand();
  const field = (label: string, name: keyof Pace, max?: number) => (
    <Field label={label} type="number" min={0} max={max} placeholder="from the settings" value={typed[name] ?? String(job.pace[name] ?? "")}
      onValue={(value) => setTyped((before) => ({ ...before, [name]: value }))} />
  );
  const pace: Pace = Object.fromEntries(Object.entries(typed).filter(([, text]) => text !== "").map(([name, text]) => [name, Number(text)]));
  const submit = (event: Event): void => {
    event.preventDefault();
    run(async () => {
      await api.pace(job.id, pace);
      setTyped({});
      return `The ${job.kind} of ${job.migration} has new limits.`;
    });
  };
  return (
    <form class="row" onSubmit={submit}>
      {field("Rows per second (0: no limit)", "rows_per_second")}
      {field("Parallel token ranges (0: no limit)", "parallelism", 64)}
      <button type="submit" aria-disabled={isBusy}>Set limits</button>
    </form>
  );
}

function RunningJob({ job, isMain }: { job: Job; isMain: boolean }) {
  const { isOperator } = useSession();
  const button = (verb: "pause" | "resume" | "stop", done: string) => (
    <CommandButton isMain={isMain && verb === "resume"}
      command={() => api.commandJob(job.id, verb).then(() => `${done} the ${job.kind} of ${job.migration}.`)}>
      {capitalised(verb)}
    </CommandButton>
  );
  return (
    <section class="card">
      <div class="bar">
        <h2>{capitalised(job.kind)} is {job.paused ? "paused" : "running"}</h2>
        <Buttons>{job.paused ? button("resume", "Resumed") : button("pause", "Paused")}{button("stop", "Stopped")}</Buttons>
      </div>
      <progress max={100} value={percentOf(job) ?? 0} aria-label={`${job.kind}, percent`} />
      <p>{speedOf(job)}</p>
      <ProgressByTable job={job} />
      {isOperator && <PaceForm job={job} />}
    </section>
  );
}

function EndedJob({ job }: { job: Job }) {
  const { kind, state, result } = job;
  const isClean = state === "done" && result.unread === 0 && (kind === "copy" ? !result.rejected : result.differences === result.repaired);
  return (
    <section class="card">
      <h2>Last job: {kind}</h2>
      <p><Dot severity={isClean ? "ok" : "trouble"} />{outcomeOf(job)}</p>
      <ProgressByTable job={job} />
    </section>
  );
}

export function JobCard({ job, isMain }: { job: Job; isMain: boolean }) {
  return job.state === "running" ? <RunningJob key={job.id} job={job} isMain={isMain} /> : <EndedJob job={job} />;
}

export function Differences({ job: { result: { samples = [], differences, repaired } } }: { job: Job }) {
  if (samples.length === 0) return null;
  const shown = differences > samples.length ? `; the first ${count(samples.length)} are shown` : "";
  return (
    <Section title="Differences" note={`${count(differences)} found, ${count(repaired)} repaired${shown}`}>
      <Table label="Differences" columns={["Table", "Key", "Column", "Kind", "Source", "Target"]}>
        {samples.map((one) => (
          <tr>
            <td>{one.table}</td><td class="text key">{one.key}</td><td class="text">{one.column}</td><td>{words(one.kind)}</td>
            {[one.source, one.target].map(cellOf).map(([value, ...times]) =>
              <td class="text value">{value || NONE}{times.map((time) => <small>{time}</small>)}</td>)}
          </tr>
        ))}
      </Table>
    </Section>
  );
}
