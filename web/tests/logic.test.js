import assert from "node:assert/strict";
import test from "node:test";

import { headlineOf, problemsOf } from "../src/lib/findings.ts";
import { markText, outagesOf, samplesOf } from "../src/lib/history.ts";
import { links, routeOf } from "../src/lib/route.ts";
import { cellOf, duration, shorten } from "../src/lib/text.ts";
import { changed, copied, rpoOf, stateOf, verified } from "../src/lib/wording.ts";
import { away, copyDone, health, job, migration, overview, rollout, status, troubledFleet, verifyClean } from "./snapshots.js";

const rated = (severity) => migration({ health: health({ severity }) });
const headline = (migrations, more) => headlineOf(overview(migrations, more)).text;

test("a row shows the server's health", () => {
  assert.equal(stateOf(migration({ set_aside: 2 })), "next: copy");
  assert.equal(stateOf(migration({ health: health({ severity: "down", summary: "no database" }) })), "no database");
  assert.deepEqual([null, 0, 0.01].map((rpo_seconds) => rpoOf({ health: health({ rpo_seconds }) })), ["–", "0 s", "0.1 s"]);
});

test("the headline names the worst problem", () => {
  assert.equal(headline([]), "No problems");
  assert.equal(headline([rated("busy")]), "1 migration is in progress");
  assert.equal(headline([rated("trouble"), rated("trouble")]), "2 migrations need attention");
  assert.equal(headline([rated("trouble")], { status: away("target") }), "The target is down");
  assert.equal(headline([rated("down")], { status: away("target") }), "The target is down: 1 migration has no database");
  assert.equal(headline([], { status: status({ fleet: troubledFleet }) }), "Fleet: the journal of 10.0.0.2:9042 is missing");
  assert.equal(headline([], { status: status({ fleet: { ...troubledFleet, problems: [] } }) }), "No problems");
});

test("failed requests are a problem, also outside migrations and during a rollout", () => {
  const errors = (total, migrations) => ({ errors: { total, migrations, worst: [] }, rollouts: [rollout()] });
  assert.equal(headline([rated("ok")], { ...errors(null, 0), rollouts: [] }), "Counting errors…");
  assert.equal(headline([rated("ok")], errors(0, 0)), "Rollout 4 is running");
  assert.equal(headline([rated("ok")], errors(3, 0)), "Clients got 3 errors in the last minute");
  assert.equal(headline([rated("trouble")], errors(3, 1)), "Clients of 1 migration got errors in the last minute");
});

test("states and problems have readable times", () => {
  const text = "rows expire until 2026-11-22T16:00:00Z";
  for (const shown of [stateOf(migration({ health: health({ summary: text }) })), headline([], { status: status({ serving: { would_break: [text] } }) })])
    assert.match(shown, /until 2026-11-22 16:00:00 UTC$/);
});

test("errors are red only while they go on", () => {
  const severity = (ongoing) => headlineOf(overview([], { errors: { total: 161, migrations: 1, ongoing, worst: [] } })).severity;
  assert.deepEqual([true, false].map(severity), ["down", "trouble"]);
});

test("a stopped rollout is a problem until the next one starts", () => {
  const stopped = rollout({ state: "stopped" });
  assert.equal(headline([], { rollouts: [stopped] }), "Rollout 4 has stopped");
  assert.equal(headline([], { rollouts: [rollout({ id: 5, state: "done" }), stopped] }), "No problems");
});

test("after a failover the headline says who serves, and nothing is red", () => {
  const serving = { summary: "Failed over at 21:18 UTC; all tenants are served by the target",
    exposure: "1 migration on one cluster only", failed_over_at: "2026-11-22T21:18:00Z" };
  const after = overview([rated("trouble")], { errors: { total: 9, migrations: 1, worst: [] },
    status: { ...away("source"), rest_served: false, rest_migration: "acme", serving } });
  assert.deepEqual(headlineOf(after), { severity: "ok", text: serving.summary });
  assert.deepEqual(problemsOf(after).map(({ severity }) => severity), ["trouble", "trouble", "trouble"]);
  after.errors.ongoing = true;
  assert.equal(headlineOf(after).severity, "down", "errors that go on are not explained by the failover");
});

test("a retired cluster raises no alarm", () => {
  const lost = { ...away("source"), rest_served: false };
  assert.deepEqual(problemsOf(overview([], { status: lost })).map(({ text }) => text),
    ["The source is down", "Tenants and tables outside migrations have no database"]);
  lost.clusters.source.state = "retired";
  assert.equal(headline([rated("done")], { status: lost }), "No problems");
});

test("a copy is not complete before its last row", () => {
  assert.equal(copied(migration({ job: job() })), "50 %");
  assert.equal(copied(migration({ copy: copyDone, job: job({ progress: { share: 0.9999 } }) })), "99 %");
  assert.equal(copied(migration({ copy: copyDone })), "100 %");
  assert.equal(copied(migration({ copy: { ...copyDone, state: "failed" } })), "failed");
  const now = Date.parse("2026-11-22T18:03:00Z");
  assert.equal(verified(migration({ verify: verifyClean }), now), "60 min ago");
  assert.equal(verified(migration({ verify: { ...verifyClean, outdated: "killed" } }), now), "outdated");
});

test("a switch mentions only requests that waited", () => {
  assert.deepEqual([0, 3].map((held_requests) => changed({ name: "acme", to: "shadow_sync", held_requests, wait_ms: 2.5 })),
    ["acme is in shadow_sync.", "acme is in shadow_sync. 3 requests waited up to 2.5 ms."]);
});

test("an address keeps its filter, and ignores what it does not know", () => {
  const filter = { q: "Acme, Inc. & #1", phase: "shadow_sync", severity: "trouble", rollout: 4, sort: "errors", offset: 50 };
  assert.deepEqual(routeOf(links.overview(filter)), { page: "overview", filter });
  assert.equal(links.overview(routeOf("#/?phase=x&offset=-1&sort=size").filter), "#/");
  assert.deepEqual(routeOf("#/migrations/50%"), { page: "migration", name: "50%" });
});

test("a chart has a gap where samples are missing, and a band for each outage", () => {
  const at = (seconds) => new Date(1000 * seconds).toISOString();
  const mark = (seconds, kind, cluster = "source") => ({ at: at(seconds), kind, cluster, migrations: 2 });
  const history = { now: at(99), step_seconds: 5, samples: [5, 10, 60].map((seconds) => ({ at: at(seconds), pending: 1 })),
    marks: [mark(3, "down"), mark(7, "failover", "target"), mark(8, "down", "target"), mark(20, "up"), mark(70, "down")] };
  assert.deepEqual(samplesOf(history), [{ at: 5, pending: 1 }, { at: 10, pending: 1 }, { at: 11 }, { at: 60, pending: 1 }]);
  assert.deepEqual(outagesOf(history), [[3, 20], [8, 99], [70, 99]]);
  assert.equal(markText(history.marks[1]), "2 migrations failed over to the target");
});

test("a difference has dates, and its value stays whole", () => {
  assert.deepEqual(cellOf("'a written 7' written 1795363200000042 expires 1795363260"),
    ["'a written 7'", "written 2026-11-22 16:00:00.000042 UTC", "expires 2026-11-22 16:01:00 UTC"]);
  assert.deepEqual(["the row", "1 written 9223372036854775807"].map(cellOf), [["the row"], ["1 written 9223372036854775807"]]);
});

test("times and names fit their columns", () => {
  assert.deepEqual([0.04, 12.4, 130, 7200, 1e6].map(duration), ["0.0 s", "12 s", "2 min", "2 h 0 min", "12 days"]);
  assert.equal(shorten("orders-of-the-european-customers-2026", 20), "orders-of-th…rs-2026");
});
