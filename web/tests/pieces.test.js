import assert from "node:assert/strict";
import test from "node:test";

import { pathOf } from "../src/components/chart.ts";
import { eventsOf } from "../src/api/stream.ts";
import { scopeOf, split } from "../src/components/scope.ts";
import { duration, shorten } from "../src/lib/text.ts";

test("events arrive in pieces", () => {
  assert.deepEqual(eventsOf('data: {"a":1}\n\n:\n\ndata: {"a"'), { data: ['{"a":1}'], rest: 'data: {"a"' });
  assert.deepEqual(eventsOf(""), { data: [], rest: "" });
});

test("a line has gaps where nothing was measured", () => {
  const samples = [1, 2, null, 4].map((value, at) => ({ at: at * 1000, value }));
  assert.equal(pathOf(samples, (one) => one.value, 4), "M0.0 29.0L66.7 20.0M200.0 2.0");
  assert.equal(pathOf([], (one) => one.value, 1), "");
});

test("lists are taken as people paste them", () => {
  assert.deepEqual(split(" a\r\nb, c,\n\n"), ["a", "b", "c"]);
  assert.deepEqual(scopeOf({ tenants: "Acme, Inc.\r\n globex\n" }).tenants, ["Acme, Inc.", "globex"]);
});

test("times and names fit their columns", () => {
  assert.deepEqual([0.04, 12.4, 130, 7200, 1e6].map(duration), ["0.0 s", "12 s", "2 min", "2 h 0 min", "12 days"]);
  assert.equal(shorten("orders-of-the-european-customers-2026", 20), "orders-of-th…rs-2026");
});
