// Words and order for a snapshot. The server decides each migration's health and next step.

import { PHASES, type Job, type Migration, type Phase, type Side, type Snapshot, type Status } from "./api/api.js";
import { duration, plural, words } from "./lib/text.js";

export type Mood = "down" | "trouble" | "busy" | "calm" | "done";
export interface Standing { mood: Mood; text: string }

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
  if (job.progress.share !== undefined) return job.progress.share ?? 0;
  const share = rows_expected ? rows / rows_expected : total > 0 ? done / total : 0;
  return Math.min(1, Math.max(0, share));
}

export function copied(migration: Migration): string {
  const { state } = migration.copy;
  if (state === "done" || migration.phase === "target_only") return "100 %";
  if (migration.job?.kind === "copy" && migration.job.progress.share === null) return "running";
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

export function standing({ health }: Migration): Standing {
  if (!health) return { mood: "done", text: "–" };
  const { severity, summary, next_action } = health;
  return { mood: severity === "ok" ? "calm" : severity, text: summary || (next_action ? `next: ${words(next_action)}` : "–") };
}

export function syncState({ health }: Migration): string {
  return !health || health.sync === "none" ? "–" : words(health.sync);
}

export function rpo({ health }: Migration): string {
  const seconds = health?.rpo_seconds ?? null;
  if (seconds === null) return health?.sync === "unknown" ? "unknown" : "–";
  // "0 s" promises that the shadow has every write, so a small lag must not round to it.
  return seconds === 0 ? "0 s" : duration(Math.max(seconds, 0.1));
}

/** Whether the tenants and tables outside migrations have lost their cluster. A retired cluster raises no alarm. */
export function isRestDown({ rest_served, clusters, default_phase }: Status): boolean {
  return rest_served === false && clusters[primaryOf(default_phase)].state !== "retired";
}

/** What the whole page says first. */
export function headline({ status, migrations }: Snapshot): Standing {
  const moods = migrations.map((one) => standing(one).mood);
  const down = moods.filter((mood) => mood === "down").length;
  if (down > 0) return { mood: "down", text: `${plural(down, "migration has", "migrations have")} no database` };
  for (const side of ["source", "target"] as const) {
    const { state, nodes_up } = status.clusters[side];
    if (state === "replaced") return { mood: "trouble", text: `Another cluster answers as the ${side}` };
    if (state !== "retired" && nodes_up === 0) return { mood: "trouble", text: `The ${side} does not answer` };
  }
  const problem = status.fleet?.problems[0];
  if (problem) return { mood: "trouble", text: `Fleet: ${problem.summary}` };
  const troubled = moods.filter((mood) => mood === "trouble").length;
  if (troubled > 0) return { mood: "trouble", text: `${plural(troubled, "migration needs", "migrations need")} you` };
  const busy = moods.filter((mood) => mood === "busy").length;
  if (busy > 0) return { mood: "busy", text: `${plural(busy, "migration is", "migrations are")} at work` };
  return { mood: "calm", text: "All is well" };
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
    case "users_ready": return "`penumbra roles diff` names the differences, `penumbra roles copy` adds what is missing.";
    case "statements_ready": return "Change these statements in the application.";
    case "indexes_built": return "Wait until every node has built them.";
    case "tombstones_kept": return "Raise gc_grace_seconds on the target.";
    case "ttls_known": return "Choose a rule for each table in the setting collection-ttl.";
    case "reads_mergeable": return "Restrict these reads to one tenant, or set unmergeable-reads.";
    case "source_compared": return "Verify. Point every writer at Penumbra before you repair.";
    case "in_step": return "Copy or verify, as the gate says.";
    case "clusters_reachable": return "Bring a node back. If the primary is lost, fail over (`penumbra failover`) or pass the gate (`--force`).";
    case "target_reachable": return "Bring a node back; Penumbra reconnects by itself.";
    default: return "";
  }
}

const lower = (texts: string[]): string => texts.join(" ").toLowerCase();

/** Every word has to be somewhere in the name, the phase, a tenant, a table or what the row says of itself. */
export function matches(migration: Migration, filter: string): boolean {
  const wanted = lower([filter]).split(/\s+/).filter(Boolean);
  if (wanted.length === 0) return true;
  const { name, phase, tenants, tables } = migration;
  const text = lower([name, phase, words(phase), primaryOf(phase), standing(migration).text, syncState(migration), ...tables.allow, ...tenants]);
  return wanted.every((word) => text.includes(word));
}

/** The tenant to name in a migration's row: the one that was looked for, else the first. */
export function tenantShown(migration: Migration, filter: string): string | undefined {
  const wanted = lower([filter]).split(/\s+/).filter(Boolean);
  return migration.tenants.find((tenant) => wanted.some((word) => tenant.toLowerCase().includes(word))) ?? migration.tenants[0];
}

const RANK: Record<Mood, number> = { down: 0, trouble: 1, busy: 2, calm: 3, done: 4 };

/** What needs eyes comes first; the rest by name. */
export function inOrder({ migrations }: Snapshot, filter: string): { migration: Migration; standing: Standing }[] {
  return migrations
    .filter((migration) => matches(migration, filter))
    .map((migration) => ({ migration, standing: standing(migration) }))
    .sort((a, b) => RANK[a.standing.mood] - RANK[b.standing.mood] || a.migration.name.localeCompare(b.migration.name));
}
