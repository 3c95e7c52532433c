// The admin API as docs/admin-api.md has it: its objects, and a call for each request that the page makes.

export const PHASES = ["source_only", "shadow_async", "shadow_sync", "target_primary", "target_only"] as const;
export type Phase = (typeof PHASES)[number];
export type Side = "source" | "target";

export interface Latency { p50_ms: number; p99_ms: number }
export interface Cluster {
  name: string; release_version: string; scylla_version: string | null; nodes: number; nodes_up: number;
  down: { node: string; why: string }[]; latency: Latency | null; state?: "up" | "down" | "replaced" | "retired";
}
export interface FleetProxy {
  address: string; admin: string | null; version: string | null; datacenter: string | null;
  role: "leader" | "follower" | "lost"; clusters_down: Side[];
}
export interface Fleet {
  term: number; leader: string | null; proxies: FleetProxy[];
  journals: { proxy: string; term: number; state: "missing" | "lost"; migrations: string[] }[];
  etcd: { state: "ok" | "down" | "full" | "older"; address: string | null; error: string | null; bytes: number | null } | null;
  problems: { summary: string; remedy: string }[];
}
export interface Status {
  version: string; uptime_seconds: number; listen: string; default_phase: Phase; rest_served?: boolean;
  clusters: Record<Side, Cluster>; fleet?: Fleet | null;
  clients: { connections: number };
  requests: { total: number; errors: number };
  journal: { owed: number; oldest_owed_seconds: number; set_aside: number };
}

export interface Difference {
  table: string; key: string; column: string; kind: string; source: string; target: string;
}
export type JobKind = "copy" | "verify";
/** Rows a second and token ranges at once; 0: no bound, null: what the settings say. */
export interface Pace { rows_per_second: number | null; parallelism: number | null }
export interface Job {
  id: number; kind: JobKind; migration: string; state: "running" | "done" | "failed" | "cancelled";
  progress: {
    done: number; total: number; rows: number; rows_per_second: number; seconds_left: number | null;
    waits: string | null; rows_expected: number | null; share?: number | null; bytes_per_second?: number;
  };
  repair: boolean; paused: boolean; pace: Pace;
  result: { rows: number; differences: number; repaired: number; unread: number; rejected: number; newer_on_shadow: number; samples?: Difference[] };
  error: string | null;
}

export interface ReadTimes { latency: Latency | null; pauses: number; longest_pause_ms: number }
export interface Reads {
  compared: number; equal: number; late: number; different: number; unlike: number; refused: number;
  unanswered: number; undecided: number; source: ReadTimes; target: ReadTimes;
}
export type Action = "failover" | "switch" | "copy" | "verify" | "repair" | "complete" | "reverse" | "job_watch" | "job_resume" |
  "rejected" | "at_risk" | "adopt";
export interface Health {
  served: boolean; sync: "none" | "not_copied" | "in_step" | "behind" | "unknown";
  unknown_reason: string | null; unknown_since: string | null; rpo_seconds: number | null;
  at_risk: number; at_risk_listed: number; client_errors: number; failed_over_at: string | null;
  severity: "down" | "trouble" | "busy" | "ok" | "done"; summary: string; next_action: Action | null; next_command: string | null;
}
export interface Scope { tenants: string[]; tables: { allow: string[]; deny: string[] } }
export interface Migration extends Scope {
  name: string; phase: Phase; next: Phase | null; created_at: string;
  copy: {
    state: "none" | "running" | "done" | "failed"; rows: number; finished_at: string | null; outdated: string | null;
    error: string | null;
  };
  verify: {
    state: "none" | "running" | "clean" | "differences" | "failed"; rows: number; differences: number;
    finished_at: string | null; outdated: string | null; error: string | null;
  };
  owed: number; oldest_owed_seconds: number; set_aside: number; job: Job | null; reads?: Reads | null; health?: Health;
}
/** What a new or an edited scope takes along, and what it leaves where it is. */
export interface Draft extends Migration { moves: string[]; leaves: { table: string; why: string }[] }

export interface Gate { gate: string; passed: boolean; detail: string }
export interface Change {
  name: string; from: Phase; to: Phase; wait_ms: number; held_requests: number; gates: Gate[];
  left_on_source?: { table: string | null; why: string }[];
}
export interface AuditEntry {
  at: string; command: string; from: Phase | null; to: Phase | null; outcome: string; error: string; forced: boolean;
  reason: string; by: string | null; wait_ms: number | null; held_requests: number; gates: Gate[];
}
export interface Rejected {
  entry: number; cluster: Side; written_at: string; reason: string; where?: string; kind: string;
}
export interface RejectedReport { done: number[]; failed: { entry: number; error: string }[]; left: number }
export interface FailoverRow {
  name: string; verdict: "safe" | "pending" | "at_risk" | "unknown" | "not_copied" | "already";
  pending: number; at_risk: number; moved: boolean; served: boolean; detail: string;
}
export interface Failover { to: Side; took_ms: number; notes: string[]; migrations: FailoverRow[] }
export interface AtRisk { entry: number; cluster: Side; at: string; table: string; key: string; reason: string }
export interface Check { can_begin: boolean; checks: { check: string; verdict: string; detail: string }[] }
export interface RolloutOrder { migrations: string[]; until: Phase; repair: boolean }
export interface Rollout {
  id: number; state: "running" | "paused" | "done" | "stopped" | "cancelled"; until: Phase; summary: string;
  members: { name: string; state: string; why: string | null; refusal: { remedy: string } | null }[];
}
export interface Snapshot { status: Status; migrations: Migration[]; jobs: Job[]; rollouts?: Rollout[]; role: "viewer" | "operator" }

interface Problem extends Partial<Change> { error?: { message: string }; remedy?: string; fleet?: Fleet }

/** An answer that is no success. `change` has the gates of a refused change of phase. `fleet` is set if no proxy leads. */
export class ApiError extends Error {
  constructor(readonly status: number, message: string, readonly remedy = "", readonly change: Change | null = null,
    readonly fleet: Fleet | null = null) {
    super(message);
  }
}

const TOKEN = "penumbra.token";
export const token = {
  get: (): string | null => sessionStorage.getItem(TOKEN),
  set: (value: string): void => sessionStorage.setItem(TOKEN, value),
};

export function authorization(): Record<string, string> {
  const value = token.get();
  return value ? { Authorization: `Bearer ${value}` } : {};
}

export async function failure(response: Response): Promise<ApiError> {
  const text = await response.text();
  try {
    const problem = JSON.parse(text) as Problem;
    const change = problem.gates ? (problem as Change) : null;
    return new ApiError(response.status, problem.error?.message ?? text, problem.remedy, change, problem.fleet);
  } catch {
    return new ApiError(response.status, text || `the server answered with status ${response.status}`);
  }
}

async function call<T>(method: string, path: string, body?: object): Promise<T> {
  const response = await fetch(`/v1/${path}`, {
    method,
    headers: { ...authorization(), ...(body ? { "Content-Type": "application/json" } : {}) },
    body: body ? JSON.stringify(body) : null,
  });
  if (!response.ok) throw await failure(response);
  return (await response.json()) as T;
}

const of = (name: string): string => `migrations/${encodeURIComponent(name)}`;
export type ScopeOrder = Partial<Scope> & { dry_run: boolean };

export const api = {
  startRollout: (order: RolloutOrder) => call<Rollout>("POST", "rollouts", order),
  orderRollout: (id: number, verb: string) => call<Rollout>("POST", `rollouts/${id}/${verb}`),
  audit: (name: string) => call<{ audit: AuditEntry[] }>("GET", `${of(name)}/audit?limit=50`),
  rejected: (name: string) => call<{ total: number; set_aside: Rejected[] }>("GET", `${of(name)}/set-aside?limit=50`),
  failover: (body: object) => call<Failover>("POST", "failover", body),
  atRisk: (name: string) => call<{ at_risk: AtRisk[] }>("GET", `at-risk?migration=${encodeURIComponent(name)}`),
  dropAtRisk: (name: string) => call<{ done: number }>("POST", "at-risk/drop", { migration: name }),
  check: () => call<Check>("GET", "check"),
  create: (name: string, order: ScopeOrder) => call<Draft>("POST", "migrations", { name, ...order }),
  edit: (name: string, order: ScopeOrder) => call<Draft>("POST", `${of(name)}/edit`, order),
  remove: (name: string) => call<Migration>("DELETE", of(name)),
  change: (name: string, verb: string, order: object) => call<Change>("POST", `${of(name)}/${verb}`, order),
  start: (name: string, kind: JobKind, order: Partial<Pace> & { repair?: boolean; discard_newer?: boolean }) =>
    call<Job>("POST", `${of(name)}/${kind}`, order),
  job: (id: number) => call<Job>("GET", `jobs/${id}`),
  orderJob: (id: number, verb: "pause" | "resume" | "stop") => call<Job>("POST", `jobs/${id}/${verb}`),
  pace: (id: number, pace: Partial<Pace>) => call<Job>("POST", `jobs/${id}/pace`, pace),
  settle: (name: string, verb: "retry" | "resync" | "drop", order: object) =>
    call<RejectedReport>("POST", `${of(name)}/set-aside/${verb}`, order),
};
