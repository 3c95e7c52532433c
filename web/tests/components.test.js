import { rendered, rowsOf, textsOf } from "./document.js";

import assert from "node:assert/strict";
import test from "node:test";

import { api } from "../src/api/client.ts";
import { AuditLog } from "../src/components/audit.tsx";
import { ClusterCard, PendingCard } from "../src/components/cards.tsx";
import { FleetSection } from "../src/components/fleet.tsx";
import { Gates } from "../src/components/gates.tsx";
import { AtRiskSection, HealthCard } from "../src/components/health.tsx";
import { JobCard, ProgressByTable } from "../src/components/jobs.tsx";
import { isMainSection, MigrationButtons } from "../src/components/migration_buttons.tsx";
import { MigrationList } from "../src/components/migration_list.tsx";
import { fasterCluster } from "../src/components/reads.tsx";
import { RejectedSection } from "../src/components/rejected.tsx";
import { RolloutCard } from "../src/components/rollout_card.tsx";
import { FoldedFailovers, NextMove, ShadowPanel } from "../src/components/shadows.tsx";
import { outcomeOf } from "../src/dialogs/failover.tsx";
import { requestOf } from "../src/dialogs/rollout.tsx";
import { scopeOf } from "../src/dialogs/scope.tsx";
import { Scope } from "../src/pages/migration.tsx";
import { away, health, job, migration, overview, rollout, status, troubledFleet } from "./snapshots.js";

const entry = (number, key = "7") =>
  ({ entry: number, cluster: "target", at: new Date(Date.now() - 300_000).toISOString(), table: "shop.visits", key, reason: "outcome unknown" });
const atRisk = (at_risk_listed, entries, session) =>
  rendered(AtRiskSection, { migration: migration({ health: health({ at_risk_listed }) }), entries }, session);

const outlook = (more = {}) => ({ to: "target", verdict: "safe", detail: "", ready: true, since: "2026-11-22T16:00:00Z", ...more });
const sourceDown = outlook({ to: "source", verdict: "unknown", detail: "the source is down", ready: false });
const panel = (shadow, state = status()) => rendered(ShadowPanel, { overview: overview([], { status: state }),
  shadow: { failover: outlook(), migration: "acme", migrations: 1, not_ready: 0, standbys: 0, failed_over: 0, ...shadow } });
const decision = (element) => [...textsOf(element, "button.main"), ...textsOf(element, ".verdict")];

test("each state of the overview has one main button, with its verdict", () => {
  assert.equal(panel({}).textContent, "");
  assert.deepEqual(decision(panel({}, away("source"))), ["Fail over all to the target…", "safe"]);
  assert.deepEqual(decision(panel({ failed_over: 1, failover: sourceDown }, away("source"))), ["Reverse to the source…", "not yet"]);
  assert.deepEqual(decision(panel({ failed_over: 1 })), ["Switch back to the target…", "ready"]);
  assert.deepEqual(decision(panel({ failed_over: 1, failover: outlook({ to: "source" }) }, away("target"))), ["Fail over all to the source…", "safe"]);
});

test("a standby says whether it is ready, why not, and since when", () => {
  assert.match(panel({ standbys: 1 }).textContent, /^The target is ready to take over since 2026-11-22 16:00:00 UTC/);
  const failover = outlook({ verdict: "unknown", detail: "billing cannot log in", ready: false });
  const unready = panel({ standbys: 3, migrations: 3, not_ready: 1, failover });
  assert.match(unready.textContent, /not ready to take over.*unknown1 of 3 migrations not ready. acme: Billing cannot log in/);
  assert.deepEqual(textsOf(unready, "button.main"), ["See what acme needs"]);
});

test("each closed gate of a standby has its own line", () => {
  const obstacles = [{ gate: "schemas_agree", detail: "a column is missing" }, { gate: "users_ready", detail: "billing cannot log in" }];
  const lines = obstacles.map(({ gate, detail }) => `${gate}: ${detail}`);
  const cells = obstacles.flatMap(({ gate, detail }) => [gate, "closed", detail]);
  const failover = outlook({ verdict: "unknown", detail: `the target is not ready: ${lines.join(". ")}`, ready: false });
  const standby = migration({ phase: "shadow_sync", purpose: "standby", health: health({ next_action: null, failover, obstacles }) });
  for (const element of [panel({ standbys: 1, failover, obstacles }), rendered(MigrationButtons, { migration: standby, isShadowUp: true })]) {
    assert.match(textsOf(element, ".decision p")[0], /The target is not ready:$/);
    assert.deepEqual(textsOf(element, ".decision .gates li > *"), cells);
  }
  const repairable = { ...standby, health: { ...standby.health, sync: "unknown", next_action: "repair" } };
  assert.deepEqual(textsOf(rendered(HealthCard, { migration: repairable }), ".gates li > *"), cells);
});

test("the overview of moves leads to the first one that waits for an operator", () => {
  const moves = [migration({ name: "busy", health: health({ next_action: "job_watch" }) }), migration()];
  const next = (...given) => decision(rendered(NextMove, { overview: overview(...given), isMain: true }));
  assert.deepEqual(next(moves), ["See what acme needs", "copy"]);
  const standby = status({ serving: { shadows: [{ failover: outlook(), standbys: 1, failed_over: 0 }] } });
  assert.deepEqual([next([moves[0]]), next(moves, { rollouts: [rollout()] }), next(moves, { status: standby })], [[], [], []]);
});

test("a section has the main button if its step is due, and no other button is the main one", () => {
  const due = (failover, more) => migration({ purpose: "standby", health: health({ next_action: "at_risk", failover, ...more }) });
  assert.deepEqual([due(null), due(sourceDown), due(outlook()), due(sourceDown, { failed_over_at: "x" }), migration()]
    .map((one) => isMainSection(one, "at_risk")), [true, true, false, false, false]);
  assert.deepEqual(decision(rendered(AtRiskSection, { migration: due(null), entries: [entry(1)] })), ["Clear the list…", "check these rows first"]);
  assert.deepEqual(decision(rendered(RejectedSection, { name: "acme", total: 1, entries: [], isMain: true })), ["Retry all", "fix the cause first"]);
});

test("Resume can be the main button, and Pause cannot", () => {
  assert.deepEqual([true, false].map((paused) => decision(rendered(JobCard, { job: job({ paused }), isMain: true }))), [["Resume"], []]);
  assert.deepEqual(["paused", "running"].map((state) => decision(rendered(RolloutCard, { rollout: rollout({ state }), migrations: [], isMain: true }))),
    [["Resume the rollout"], []]);
});

test("tenants are quoted, and stay text", () => {
  const odd = migration({ tenants: ["a, b", "", "O'Neill", "<b>"], tenants_total: 4 });
  assert.equal(textsOf(rendered(Scope, { migration: odd }), "span")[1], "Tenants: 'a, b', '', 'O''Neill', '<b>'");
  const list = rendered(MigrationList, { overview: overview([odd, migration({ name: "b", tenants: [""] })]), filter: {}, selection: new Set() });
  assert.deepEqual(textsOf(list, "tbody small"), ["'a, b' +3", "''"]);
});

test("a gate's times are readable, but values and commands stay as they are", () => {
  const iso = "2026-11-22T16:00:00Z";
  const detail = `the source's copy ended at ${iso}, not for 'O''Neill ${iso}', at=${iso} or \`show ${iso}\``;
  assert.deepEqual(textsOf(rendered(Gates, { gates: [{ gate: "copied", passed: false, detail }] }), ".quiet"),
    [`the source's copy ended at 2026-11-22 16:00:00 UTC, not for 'O''Neill ${iso}', at=${iso} or show ${iso}`]);
  const entries = [{ at: iso, command: "switch", outcome: "refused", error: `rows expire until ${iso}` }];
  assert.deepEqual(textsOf(rendered(AuditLog, { entries }), "p"), ["rows expire until 2026-11-22 16:00:00 UTC"]);
});

test("the failover of a move is folded, and has its verdict", () => {
  const shadows = [{ failover: outlook({ verdict: "not_copied", ready: false }), migrations: 1, not_ready: 1, standbys: 0, failed_over: 0 }];
  const folded = rendered(FoldedFailovers, { overview: overview([], { status: status({ serving: { shadows } }) }) });
  assert.deepEqual([...textsOf(folded, "details button"), ...decision(folded)], ["Fail over all to the target…", "not copied"]);
});

test("a migration offers no failover to a cluster that is down", () => {
  const standby = migration({ phase: "target_primary", purpose: "standby", health: health({ next_action: null, failover: sourceDown }) });
  assert.doesNotMatch(rendered(MigrationButtons, { migration: standby, isShadowUp: false }).textContent, /Fail over/);
});

test("a count of errors is not red, because it is no cause", () => {
  const card = rendered(HealthCard, { migration: migration({ health: health({ client_errors: 161 }) }) });
  assert.deepEqual([textsOf(card, ".error"), textsOf(card, ".warning")], [[], ["161"]]);
});

test("the audit log has times that one can compare with the marks", () => {
  const entries = [{ at: "2026-11-22T16:00:00Z", command: "failover", outcome: "done" }];
  assert.deepEqual(textsOf(rendered(AuditLog, { entries }), "time"), ["2026-11-22 16:00:00 UTC"]);
});

test("a migration has one main button, and the others are folded", () => {
  const buttons = (more, state, gates) => rendered(MigrationButtons, { migration: migration({ ...more, health: health(state) }), isShadowUp: true, gates });
  const synced = { phase: "shadow_sync", next: "target_primary" };
  const closed = [{ gate: "copied", passed: true }, { gate: "users_ready", passed: false }];
  for (const [element, expected] of [
    [buttons({}, {}), ["Copy", "copy"]],
    [buttons(synced, { next_action: "discard_newer" }), ["Discard the newer values…", "find the cause first"]],
    [buttons(synced, { next_action: "switch" }, closed), ["Switch to target_primary…", "1 gate is closed"]],
    [buttons({ ...synced, purpose: "standby" }, { next_action: null, failover: outlook() }), ["Fail over to the target…", "safe"]],
    [buttons({ phase: "target_primary", next: "target_only" }, { next_action: null, failed_over_at: "x", failover: sourceDown }), ["Reverse…", "not yet"]],
  ]) {
    assert.deepEqual(decision(element), expected);
    assert.equal(textsOf(element, "button").length - textsOf(element, "details button").length, 1);
  }
});

test("a cluster that is down is red, and says so", () => {
  assert.deepEqual(textsOf(rendered(ClusterCard, { side: "source", cluster: away("source").clusters.source }), "p[data-severity=down]"), ["down"]);
});

test("the bar of a rollout moves with the job of its only migration", () => {
  const one = rollout({ migrations_done: 0, migrations_total: 1, members: [{ name: "acme", state: "moving" }] });
  const card = rendered(RolloutCard, { rollout: one, migrations: [migration({ job: job() })] });
  assert.equal(card.querySelector("progress").value, 0.25);
  assert.deepEqual(textsOf(card, "li"), ["acme copy 50 %, 4.2 s left"]);
});

test("the at-risk list names each row, or the whole table", () => {
  assert.equal(atRisk(0, []).textContent, "");
  assert.deepEqual(rowsOf(atRisk(2, [entry(1), entry(2, "")])), [
    ["1", "target", "5 min ago", "shop.visits", "7", "outcome unknown"],
    ["2", "target", "5 min ago", "shop.visits", "all rows", "outcome unknown"]]);
});

test("a long at-risk list shows its full count and the command for the rest", () => {
  const section = atRisk(1200, Array.from({ length: 60 }, (_, i) => entry(i)));
  assert.equal(rowsOf(section).length, 50);
  assert.match(section.textContent, /^Writes at risk 1,200.*penumbra at-risk list acme$/);
});

test("an unsafe failover is shown, also if no key is known", () => {
  const unsafe = migration({ health: health({ unsafe_failover: { at: "2026-11-22T16:00:00Z", why: "its verdict was unknown" } }) });
  const section = rendered(AtRiskSection, { migration: unsafe, entries: [] });
  assert.match(section.textContent, /The failover at 2026-11-22 16:00:00 UTC may have lost writes: its verdict was unknown/);
  assert.deepEqual([textsOf(section, "button"), textsOf(section, "table")], [["Clear the list…"], []]);
});

test("only an operator can clear the at-risk list", () => {
  assert.deepEqual([true, false].map((isOperator) => textsOf(atRisk(1, [entry(1)], { isOperator }), "button")), [["Clear the list…"], []]);
});

test("the fleet panel shows proxies, journals, remedies and etcd", () => {
  assert.equal(rendered(FleetSection, { fleet: null }).textContent, "");
  const section = rendered(FleetSection, { fleet: troubledFleet });
  assert.deepEqual(rowsOf(section), [
    ["10.0.0.1:9042", "leader", "0.2.0 (8aa4295)", "dc1", "10.0.0.1:8080", "–"],
    ["10.0.0.2:9042", "lost", "–", "–", "–", "–"],
    ["10.0.0.2:9042", "6", "missing", "a, b, c, d, e and 2 more"]]);
  assert.deepEqual(textsOf(section, "p"),
    ["the journal of 10.0.0.2:9042 is missing: start that proxy on its own disk", "etcd is ok at etcd:2379, 3.0 MiB"]);
});

test("pending writes are unknown while a journal is missing", () => {
  assert.deepEqual([null, troubledFleet].map((fleet) => textsOf(rendered(PendingCard, { status: status({ fleet }) }), "p")[0]), ["none", "unknown"]);
});

test("tables in progress come first, and none is complete before it has finished", () => {
  const tables = [
    { table: "shop.carts", finished: true, rows: 5, ranges: [] },
    { table: "shop.items", finished: false, rows: 0, ranges: [] },
    { table: "shop.orders", finished: false, rows: 1200, rows_expected: 1200, ranges: ["(1, 2]"] }];
  assert.deepEqual(rowsOf(rendered(ProgressByTable, { job: job({ tables }) })).map((row) => row.slice(0, 3)),
    [["shop.orders", " 99 %", "1,200"], ["shop.items", "waiting", "0"], ["shop.carts", "done", "5"]]);
});

test("a few reads do not decide which cluster is faster", () => {
  const reads = { source: { latency: { p99_ms: 9 } }, target: { latency: { p99_ms: 2 } } };
  assert.doesNotMatch(fasterCluster({ ...reads, compared: 1 }), /faster/);
  assert.equal(fasterCluster({ ...reads, compared: 100 }), "The target is faster: its p99 is 2.0 ms, against 9.0 ms.");
});

test("a failover reports what it left", () => {
  const migrations = [{ verdict: "not_copied", moved: false }, { verdict: "at_risk", moved: true, served: true, at_risk: 3 }];
  assert.equal(outcomeOf({ to: "target", took_ms: 12, migrations }),
    "1 migration failed over to the target in 12 ms; 1 not copied and not moved; 1 with writes at risk");
});

test("a comma separates tables, but not tenants", () => {
  assert.deepEqual(scopeOf({ tenants: "Acme, Inc.\r\n globex\n", allow: " a\r\nb, c,\n\n", deny: "" }),
    { tenants: ["Acme, Inc.", "globex"], tables: { allow: ["a", "b", "c"], deny: [] } });
});

test("a rollout's empty fields are left to the server", () => {
  const options = { wave: "2", copyBatch: "", soakMinutes: "1.5", allowedErrors: "0", maxP99: "", windows: "22:00-06:00, 12:00-13:00" };
  const { wave, copy_batch, soak_ms, allowed_errors, windows } = requestOf(["a"], options);
  assert.deepEqual([wave, copy_batch, soak_ms, allowed_errors, windows], [2, null, 90_000, 0, ["22:00-06:00", "12:00-13:00"]]);
});

test("a refusal for lack of a leader carries the fleet", async (t) => {
  globalThis.sessionStorage = { getItem: () => null };
  t.mock.method(globalThis, "fetch", async () => Response.json({ fleet: troubledFleet }, { status: 503 }));
  await assert.rejects(api.overview({}), { status: 503, problem: { fleet: troubledFleet } });
});
