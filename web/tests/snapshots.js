// Answers of the admin API for tests: typical documents, with what a test says differently.

export const job = (more = {}) => ({
  id: 3, kind: "copy", migration: "acme", state: "running",
  progress: { done: 10, total: 64, rows: 700, rows_per_second: 950, seconds_left: 4.2, waits: null, rows_expected: 1400, share: 0.5 },
  repair: false, paused: false, pace: { rows_per_second: null, parallelism: null },
  result: { rows: 700, differences: 0, repaired: 0, unread: 0, samples: [] }, error: null, ...more,
});

export const health = (more = {}) => ({
  served: true, sync: "not_copied", unknown_reason: null, unknown_since: null, rpo_seconds: null, at_risk: 0, at_risk_listed: 0,
  client_errors: 0, failed_over_at: null, severity: "ok", summary: "", next_action: "copy", next_command: "penumbra copy acme", ...more,
});

export const migration = (more = {}) => ({
  name: "acme", tenants: ["5f0c2a52"], tenants_total: 1, tables: { allow: ["shop.*"], deny: [] }, phase: "shadow_async", next: "shadow_sync",
  created_at: "2026-11-22T17:00:00Z", owed: 0, oldest_owed_seconds: 0, set_aside: 0, job: null, reads: null, health: health(),
  copy: { state: "none", rows: 0, finished_at: null, outdated: null, error: null },
  verify: { state: "none", rows: 0, differences: 0, finished_at: null, outdated: null, error: null }, ...more,
});

export const copyDone = { state: "done", rows: 1200, finished_at: "2026-11-22T17:02:00Z", outdated: null, error: null };
export const verifyClean = { state: "clean", rows: 1200, differences: 0, finished_at: "2026-11-22T17:03:00Z", outdated: null, error: null };

const cluster = { name: "Test Cluster", state: "up", release_version: "4.1.9", scylla_version: null, nodes: 1, nodes_up: 1, down: [], latency: { p50_ms: 0.6, p99_ms: 2.2 } };
export const status = (more = {}) => ({
  version: "0.2.0", commit: "8aa4295", uptime_seconds: 12, listen: "127.0.0.9:9042", default_phase: "source_only", rest_served: true,
  clusters: { source: cluster, target: { ...cluster, latency: null } }, clients: { connections: 3 },
  requests: { total: 1000, errors: 0 }, journal: { owed: 0, oldest_owed_seconds: 0, set_aside: 0 }, ...more,
});
export const away = (side) => status({ clusters: { ...status().clusters, [side]: { ...cluster, state: "down", nodes_up: 0, down: [{ node: "10.0.0.2:9042", why: "Connection refused" }] } } });

export const rollout = (more = {}) => ({
  id: 4, state: "running", stage: "moving", until: "target_primary", summary: "wave 2 of 3 is moving", members: [],
  waves_done: 1, waves_total: 3, migrations_done: 5, migrations_total: 12, ...more,
});

export const overview = (migrations, more = {}) => ({
  status: status(), role: "operator", rollouts: [], errors: { total: 0, migrations: 0, worst: [] }, total: migrations.length, migrations,
  counts: migrations.map(({ phase, health }) => ({ phase, severity: health.severity, migrations: 1 })), ...more,
});

export const troubledFleet = {
  term: 7, leader: "10.0.0.1:9042", etcd: { state: "ok", address: "etcd:2379", error: null, bytes: 3 * 2 ** 20 },
  proxies: [
    { address: "10.0.0.1:9042", admin: "10.0.0.1:8080", version: "0.2.0", commit: "8aa4295", datacenter: "dc1", role: "leader", clusters_down: [] },
    { address: "10.0.0.2:9042", admin: null, version: null, commit: null, datacenter: null, role: "lost", clusters_down: [] }],
  journals: [{ proxy: "10.0.0.2:9042", term: 6, state: "missing", migrations: [..."abcdefg"] }],
  problems: [{ summary: "the journal of 10.0.0.2:9042 is missing", remedy: "start that proxy on its own disk" }],
};
