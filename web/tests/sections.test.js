import assert from "node:assert/strict";
import test from "node:test";

import { failure } from "../src/api/api.ts";
import { fleetSection } from "../src/components/fleet.ts";
import { atRiskSection } from "../src/components/health.ts";
import { headline } from "../src/model.ts";
import { pendingCard } from "../src/pages/overview.ts";
import { rowsOf } from "./document.js";
import { health, migration, snapshot, status, troubledFleet } from "./snapshots.js";

const NOW = Date.parse("2026-11-22T17:00:30Z");
const entry = (number, key = "7") =>
  ({ entry: number, cluster: "target", at: "2026-11-22T17:00:00Z", table: "shop.visits", key, reason: "outcome unknown" });
const listed = (at_risk_listed) => migration({ health: health({ at_risk_listed }) });

test("the at-risk list names each row, or the whole table", () => {
  assert.equal(atRiskSection(listed(0), [], true, NOW), null);
  assert.deepEqual(rowsOf(atRiskSection(listed(2), [entry(1), entry(2, "")], true, NOW)), [
    ["1", "target", "30 s ago", "shop.visits", "7", "outcome unknown"],
    ["2", "target", "30 s ago", "shop.visits", "all rows", "outcome unknown"]]);
});

test("a long at-risk list shows its full count and the command for the rest", () => {
  const section = atRiskSection(listed(1200), Array.from({ length: 60 }, (_, i) => entry(i)), true, NOW);
  assert.equal(rowsOf(section).length, 50);
  assert.match(String(section), /^Writes at risk 1,200.*penumbra at-risk list acme$/);
});

test("only an operator can clear the at-risk list", () => {
  const actions = (isOperator) => atRiskSection(listed(1), [entry(1)], isOperator, NOW).all("button").map((one) => one.attributes["data-act"]);
  assert.deepEqual([true, false].map(actions), [["drop-at-risk"], []]);
});

test("the fleet panel shows proxies, journals, remedies and etcd", () => {
  assert.equal(fleetSection(null), null);
  const section = fleetSection(troubledFleet);
  assert.deepEqual(rowsOf(section), [
    ["10.0.0.1:9042", "leader", "0.1.0", "dc1", "10.0.0.1:8080", "–"],
    ["10.0.0.2:9042", "lost", "–", "–", "–", "–"],
    ["10.0.0.2:9042", "6", "missing", "a, b, c, d, e and 2 more"]]);
  assert.deepEqual(section.all("p").map(String),
    ["the journal of 10.0.0.2:9042 is missing: start that proxy on its own disk", "etcd is ok at etcd:2379, 3.0 MiB"]);
});

test("a problem of the fleet is the headline", () => {
  const of = (fleet) => headline(snapshot([], { status: status({ fleet }) }));
  assert.deepEqual(of(troubledFleet), { mood: "trouble", text: "Fleet: the journal of 10.0.0.2:9042 is missing" });
  assert.equal(of({ ...troubledFleet, problems: [] }).text, "All is well");
});

test("pending writes are unknown while a journal is missing", () => {
  const of = (fleet) => String(pendingCard(snapshot([], { status: status({ fleet }) })).all("p")[0]);
  assert.deepEqual([null, troubledFleet].map(of), ["none", "unknown: a journal is missing; the leader has none"]);
});

test("a refusal for lack of a leader carries the fleet", async () => {
  const error = await failure(new Response(JSON.stringify({ fleet: troubledFleet }), { status: 503 }));
  assert.deepEqual(error.fleet, troubledFleet);
});
