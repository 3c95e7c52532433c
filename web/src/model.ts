// What a snapshot means for a person: one place decides which row is calm, busy or in trouble, and what comes next.

import { PHASES, type Job, type Migration, type Phase, type Side, type Snapshot, type Status } from "./api/api.js";
import { duration, plural, words } from "./lib/text.js";

export type Mood = "trouble" | "busy" | "calm" | "done";
export interface Standing { mood: Mood; text: string }

/** As the server's log has it: what is pending for longer than this is behind, not under way. */
const LAG_SECONDS = 5;
const MANY_PENDING = 1000;

export function primaryOf(phase: Phase): Side {
  return phase === "target_primary" || phase === "target_only" ? "target" : "source";
}

/** The side that gets a migration's writes second, while one does. */
export function shadowOf(phase: Phase): Side | null {
  if (phase === "source_only" || phase === "target_only") return null;
  return phase === "target_primary" ? "source" : "target";
}

/** From 0 to 1, by rows: ranges of tokens differ too much in size. */
export function shareOf(job: Job): number {
  const { rows, rows_expected, done, total } = job.progress;
  const share = rows_expected ? rows / rows_expected : total > 0 ? done / total : 0;
  return Math.min(1, Math.max(0, share));
}

export function copied(migration: Migration): string {
  const { state } = migration.copy;
  if (state === "done" || migration.phase === "target_only") return "100 %";
  if (migration.job?.kind === "copy") return `${Math.floor(shareOf(migration.job) * 100)} %`;
  return state === "none" ? "–" : state;
}

/** How old the last clean verify is, or why there is none. */
export function verified(migration: Migration, now: number): string {
  const { state, differences, finished_at, outdated } = migration.verify;
  if (state === "none") return "–";
  if (state === "differences") return plural(differences, "difference");
  if (state !== "clean" || finished_at === null) return state;
  return outdated === null ? duration(Math.max(0, (now - Date.parse(finished_at)) / 1000)) : "outdated";
}

function aboutJob(job: Job): string {
  if (job.paused) return `${job.kind} is paused`;
  const { waits, seconds_left } = job.progress;
  if (waits !== null) return `${job.kind} waits: ${waits}`;
  return seconds_left === null ? `${job.kind} runs` : `${job.kind}, ${duration(seconds_left)} left`;
}

/** Why a migration is where it is, the worst first. `penumbra top` says the same. */
export function standing(migration: Migration, status: Status): Standing {
  const { phase, job, copy, verify, owed } = migration;
  if (migration.set_aside > 0) return { mood: "trouble", text: `${plural(migration.set_aside, "write")} rejected` };
  if (job) return { mood: "busy", text: aboutJob(job) };
  for (const [kind, { state, error }] of [["copy", copy], ["verify", verify]] as const)
    if (state === "failed") return { mood: "trouble", text: `${kind} failed${error ? `: ${error}` : ""}` };
  if (verify.state === "differences") return { mood: "trouble", text: plural(verify.differences, "difference") };
  const shadow = shadowOf(phase);
  if (shadow && owed > 0) {
    if (status.clusters[shadow].nodes_up === 0) return { mood: "trouble", text: `the ${shadow} does not answer` };
    if (migration.oldest_owed_seconds > LAG_SECONDS) return { mood: "busy", text: `the ${shadow} is behind` };
  }
  if (owed > MANY_PENDING) return { mood: "busy", text: "writes are being replayed" };
  if (phase === "target_only") return { mood: "done", text: "moved" };
  for (const [kind, { outdated }] of [["copy", copy], ["verify", verify]] as const)
    if (outdated) return { mood: "busy", text: `${kind} again: ${outdated}` };
  return { mood: "calm", text: `next: ${nextStep(migration).text}` };
}

/** What the whole page says first. */
export function headline({ status, migrations }: Snapshot): Standing {
  const silent = (["source", "target"] as const).filter((side) => status.clusters[side].nodes_up === 0);
  if (silent.length > 0) return { mood: "trouble", text: `The ${silent.join(" and the ")} does not answer` };
  const moods = migrations.map((one) => standing(one, status).mood);
  const troubled = moods.filter((mood) => mood === "trouble").length;
  if (troubled > 0) return { mood: "trouble", text: `${plural(troubled, "migration needs", "migrations need")} you` };
  if (status.journal.oldest_owed_seconds > LAG_SECONDS) return { mood: "busy", text: "One cluster is behind" };
  const busy = moods.filter((mood) => mood === "busy").length;
  if (busy > 0) return { mood: "busy", text: `${plural(busy, "migration is", "migrations are")} at work` };
  return { mood: "calm", text: "All is well" };
}

export type Verb = "resume" | "watch" | "rejected" | "copy" | "verify" | "repair" | "switch" | "complete" | null;
export interface Step { verb: Verb; to?: Phase; text: string }

/** The step that is possible now and leads on, as `penumbra migration show` names it. */
export function nextStep(migration: Migration): Step {
  const { phase, job, next, copy, verify } = migration;
  if (job) return job.paused ? { verb: "resume", text: `resume the ${job.kind}` } : { verb: "watch", text: `wait for the ${job.kind}` };
  if (next === null) return { verb: null, text: "nothing is left to do" };
  const isShadowed = shadowOf(phase) !== null;
  if (isShadowed && migration.set_aside > 0) return { verb: "rejected", text: "decide about the rejected writes" };
  if (isShadowed && phase !== "target_primary" && (copy.state !== "done" || copy.outdated !== null))
    return { verb: "copy", text: "copy" };
  if (isShadowed && phase !== "shadow_async" && (verify.state !== "clean" || verify.outdated !== null))
    return verify.state === "differences" ? { verb: "repair", text: "verify and repair" } : { verb: "verify", text: "verify" };
  if (next === "target_only") return { verb: "complete", to: next, text: "complete, or reverse" };
  return { verb: "switch", to: next, text: `switch to ${words(next)}` };
}

/** The step back, which stays open until target_only. */
export function stepBack(phase: Phase): Phase | null {
  return phase === "target_only" ? null : (PHASES[PHASES.indexOf(phase) - 1] ?? null);
}

/** What a person can do about a closed gate. */
export function opener(gate: string): string {
  switch (gate) {
    case "copied": return "Copy, or wait for the copy that runs.";
    case "verified": return "Verify. Where rows differ, find out why, then verify and repair.";
    case "no_job_running": return "Wait for the job, or stop it.";
    case "nothing_set_aside": return "Decide about the rejected writes below.";
    case "journal_drained": return "Wait until the pending writes are replayed.";
    case "schemas_agree": return "`penumbra schema diff` names the differences, `penumbra schema copy` makes what is missing.";
    case "clocks_agree": return "Synchronise the clocks (chrony, NTP).";
    case "lifetimes_over": return "Wait until the last copied row with a lifetime has ended.";
    case "tombstones_kept": return "Raise gc_grace_seconds on the target.";
    case "ttls_known": return "Choose a rule for each table in the setting collection-ttl.";
    case "reads_mergeable": return "Restrict these reads to one tenant, or set unmergeable-reads.";
    case "source_compared": return "Verify. Point every writer at Penumbra before you repair.";
    case "clusters_reachable":
    case "target_reachable": return "Bring a node back; Penumbra reconnects by itself.";
    default: return "";
  }
}

const lower = (texts: string[]): string => texts.join(" ").toLowerCase();

/** Every word has to be somewhere in the name, the phase, a tenant, a table or what the row says of itself. */
export function matches(migration: Migration, status: Status, filter: string): boolean {
  const wanted = lower([filter]).split(/\s+/).filter(Boolean);
  if (wanted.length === 0) return true;
  const { name, phase, tenants, tables } = migration;
  const text = lower([name, phase, words(phase), primaryOf(phase), standing(migration, status).text, ...tables.allow, ...tenants]);
  return wanted.every((word) => text.includes(word));
}

/** The tenant to name in a migration's row: the one that was looked for, else the first. */
export function tenantShown(migration: Migration, filter: string): string | undefined {
  const wanted = lower([filter]).split(/\s+/).filter(Boolean);
  return migration.tenants.find((tenant) => wanted.some((word) => tenant.toLowerCase().includes(word))) ?? migration.tenants[0];
}

const RANK: Record<Mood, number> = { trouble: 0, busy: 1, calm: 2, done: 3 };

/** What needs eyes comes first; the rest by name. */
export function inOrder({ status, migrations }: Snapshot, filter: string): { migration: Migration; standing: Standing }[] {
  return migrations
    .filter((migration) => matches(migration, status, filter))
    .map((migration) => ({ migration, standing: standing(migration, status) }))
    .sort((a, b) => RANK[a.standing.mood] - RANK[b.standing.mood] || a.migration.name.localeCompare(b.migration.name));
}
