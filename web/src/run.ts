// `penumbra run` for the page: each step that is due, until the phase is reached or a gate stays closed.

import { ApiError, type Change, type Gate, type Job, type JobKind, type Migration, type Phase, PHASES } from "./api/api.js";
import { count, millis, plural, words } from "./lib/text.js";

export interface Run {
  name: string; until: Phase; repair: boolean;
  state: "runs" | "done" | "stopped";
  said: string[];
  /** Set by the operator: no further step. */
  isHalted: boolean;
}

/** What the run asks of the server, and how it waits. */
export interface Steps {
  migration(name: string): Promise<Migration>;
  change(name: string, verb: string, order: object): Promise<Change>;
  start(name: string, kind: JobKind, order: { repair?: boolean }): Promise<Job>;
  job(id: number): Promise<Job>;
  /** Resolves after a moment, with its length in seconds. */
  moment(): Promise<number>;
}

/** How long a gate that opens by itself may stay closed. */
const PATIENCE_SECONDS = 60;
const OPEN_BY_THEMSELVES = new Set(["journal_drained", "no_job_running", "indexes_built"]);
const OPENED_BY: Record<string, JobKind> = { copied: "copy", verified: "verify" };

function jobFor({ gate, detail }: Gate): JobKind | undefined {
  if (gate === "in_step") return detail.includes("penumbra copy") ? "copy" : "verify";
  return OPENED_BY[gate];
}

async function ended(run: Run, steps: Steps, begun: Job): Promise<Job> {
  let job = begun;
  while (job.state === "running" && !run.isHalted) {
    await steps.moment();
    job = await steps.job(job.id);
  }
  return job;
}

/** Why the run cannot go on after this job; null: it can. */
function obstacle({ kind, state, error, result }: Job, repair: boolean): string | null {
  if (state === "running") return `stopped here; the ${kind} goes on`;
  if (state !== "done") return `${kind} ${state}${error === null ? "" : `: ${error}`}`;
  if (result.rejected > 0) return `the shadow rejected ${result.rejected} of the ${kind}’s writes`;
  const left = result.differences - result.repaired;
  if (kind === "copy" || left === 0) return null;
  const after = repair ? " that it could not repair" : "; with repair, the run mends them and goes on";
  return `verify found ${plural(left, "difference")}${after}`;
}

/** Takes steps until the run is at its end, and returns why it stopped; null: it is where it should be. */
async function steps(run: Run, server: Steps, tell: (text: string) => void): Promise<string | null> {
  const tried = new Set<string>();
  let waited = 0;
  for (;;) {
    const { phase, next, job } = await server.migration(run.name);
    if (PHASES.indexOf(phase) >= PHASES.indexOf(run.until) || next === null) return null;
    if (run.isHalted) return "stopped before the next step";
    if (job) {
      tell(`waiting for the ${job.kind} that runs`);
      const why = obstacle(await ended(run, server, job), run.repair);
      if (why !== null) return why;
      continue;
    }
    const { gates } = await server.change(run.name, "switch", { to: next, dry_run: true });
    const closed = gates.find((gate) => !gate.passed);
    const kind = closed ? jobFor(closed) : undefined;
    if (kind && !tried.has(kind)) {
      tried.add(kind);
      tell(kind);
      const done = await ended(run, server, await server.start(run.name, kind, kind === "verify" ? { repair: run.repair } : {}));
      const why = obstacle(done, run.repair);
      if (why !== null) return why;
      tell(`${kind} done: ${plural(done.result.rows, "row")}`);
      continue;
    }
    if (closed && OPEN_BY_THEMSELVES.has(closed.gate) && waited < PATIENCE_SECONDS) {
      if (waited === 0) tell(`waiting: ${closed.detail}`);
      waited += await server.moment();
      continue;
    }
    // Also past a gate that stays closed: the server then refuses, says why, and keeps it in the audit log.
    const { to, wait_ms, held_requests } = await server.change(run.name, "switch", { to: next });
    tell(`${words(to)}: ${count(held_requests)} requests waited ${millis(wait_ms)}`);
    tried.clear();
    waited = 0;
  }
}

export async function drive(run: Run, server: Steps, changed: () => void): Promise<void> {
  const tell = (text: string): void => {
    run.said.push(text);
    changed();
  };
  let why: string | null;
  try {
    why = await steps(run, server, tell);
  } catch (error) {
    why = error instanceof Error ? error.message : String(error);
    if (error instanceof ApiError && error.remedy) why += `. What to do: ${error.remedy}`;
  }
  run.state = why === null ? "done" : "stopped";
  tell(why ?? `${run.name} is in ${words(run.until)}`);
}
