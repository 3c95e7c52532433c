import assert from "node:assert/strict";
import test from "node:test";

import { outcome } from "../src/components/failover.ts";
import { copied, headline, inOrder, isRestDown, matches, rpo, standing, syncState, tenantShown, verified } from "../src/model.ts";
import { away, copyDone, health, job, migration, snapshot, verifyClean } from "./snapshots.js";

const rated = (severity, name = "acme") => migration({ name, health: health({ severity }) });

test("a row shows the server's health", () => {
  assert.deepEqual(standing(migration({ set_aside: 2 })), { mood: "calm", text: "next: copy" });
  assert.deepEqual(standing(migration({ health: health({ severity: "down", summary: "no database" }) })), { mood: "down", text: "no database" });
  assert.deepEqual([null, 0, 0.01].map((rpo_seconds) => rpo({ health: health({ rpo_seconds }) })), ["–", "0 s", "0.1 s"]);
});

test("a migration of an older server shows dashes", () => {
  const old = migration({ health: undefined });
  assert.deepEqual([standing(old).text, rpo(old), syncState(old)], ["–", "–", "–"]);
});

test("the headline is about what needs a person", () => {
  const say = (migrations, more) => headline(snapshot(migrations, more)).text;
  assert.equal(say([]), "All is well");
  assert.equal(say([rated("busy")]), "1 migration is at work");
  assert.equal(say([rated("trouble"), rated("trouble")]), "2 migrations need you");
  assert.equal(say([rated("trouble")], { status: away("target") }), "The target does not answer");
  assert.equal(say([rated("down")], { status: away("target") }), "1 migration has no database");
});

test("a retired cluster raises no alarm", () => {
  const status = { ...away("source"), rest_served: false };
  assert.ok(isRestDown(status));
  status.clusters.source.state = "retired";
  assert.ok(!isRestDown(status));
  assert.equal(headline(snapshot([rated("done")], { status })).text, "All is well");
});

test("a failover reports what it left", () => {
  const migrations = [{ verdict: "not_copied", moved: false }, { verdict: "at_risk", moved: true, served: true, at_risk: 3 }];
  assert.equal(outcome({ to: "target", took_ms: 12, migrations }),
    "1 migration failed over to the target in 12 ms; 1 not copied and not moved; 1 with writes at risk");
});

test("progress goes by rows, and a copy is not complete before its last row", () => {
  assert.equal(copied(migration({ job: job() })), "50 %");
  assert.equal(copied(migration({ job: job({ progress: { ...job().progress, rows: 1399 } }) })), "99 %");
  assert.equal(copied(migration({ copy: copyDone })), "100 %");
  assert.equal(copied(migration({ copy: { ...copyDone, state: "failed" } })), "failed");
  const now = Date.parse("2026-11-22T18:03:00Z");
  assert.equal(verified(migration({ verify: verifyClean }), now), "60 min");
  assert.equal(verified(migration({ verify: { ...verifyClean, outdated: "killed" } }), now), "outdated");
});

test("a filter finds names, tenants, tables, phases and states", () => {
  const one = migration({ tenants: ["Alpha", "Beta"] });
  for (const filter of ["", "ACME", "beta", "shadow async", "shadow_async", "shop", "copy", "acme source"])
    assert.ok(matches(one, filter), filter);
  assert.ok(!matches(one, "acme gamma"));
  assert.equal(tenantShown(one, "acme beta"), "Beta");
  assert.equal(tenantShown(one, ""), "Alpha");
  const order = inOrder(snapshot([migration({ name: "b" }), migration({ name: "a" }), rated("trouble", "y"), rated("down", "z")]), "");
  assert.deepEqual(order.map((row) => row.migration.name), ["z", "y", "a", "b"]);
});
