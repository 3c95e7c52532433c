import assert from "node:assert/strict";
import test from "node:test";

import { ApiError, PHASES } from "../src/api/api.ts";
import { drive } from "../src/run.ts";
import { job, migration } from "./snapshots.js";

/** A server with one migration, whose gates are what a test says. */
class Server {
  phase = "source_only";
  asked = [];
  copied = false;
  verified = false;
  owed = 0;
  differences = 0;
  now = 0;

  gates() {
    const gate = (name, passed) => ({ gate: name, passed, detail: `${name} is ${passed ? "open" : "closed"}` });
    if (this.phase === "source_only") return [gate("schemas_agree", true)];
    return [gate("copied", this.copied), gate("journal_drained", this.owed === 0), ...(this.phase === "shadow_sync" ? [gate("verified", this.verified)] : [])];
  }
  async migration() {
    return migration({ phase: this.phase, next: PHASES[PHASES.indexOf(this.phase) + 1] ?? null });
  }
  async change(name, verb, { to, dry_run }) {
    const gates = this.gates();
    const closed = gates.find((gate) => !gate.passed);
    if (!dry_run) {
      this.asked.push(to);
      if (closed) throw new ApiError(409, closed.detail, "wait");
      this.phase = to;
    }
    return { name, from: this.phase, to, wait_ms: 1, held_requests: 0, gates };
  }
  async start(name, kind, order) {
    this.asked.push(order.repair ? "repair" : kind);
    if (kind === "copy") this.copied = true;
    else this.verified = this.differences === 0 || order.repair;
    return job({ kind, repair: !!order.repair });
  }
  async job() {
    const repaired = this.asked.at(-1) === "repair" ? this.differences : 0;
    return job({ kind: this.asked.at(-1) === "copy" ? "copy" : "verify", state: "done", result: { rows: 5, differences: this.differences, repaired, unread: 0 } });
  }
  async moment() {
    this.now += 1;
    if (this.owed > 0) --this.owed;
    return 1;
  }
}

async function ran(server, more = {}) {
  const run = { name: "acme", until: "target_primary", repair: false, state: "runs", said: [], isHalted: false, ...more };
  await drive(run, server, () => {});
  return run;
}

test("a run takes every step in its order", async () => {
  const server = new Server();
  assert.equal((await ran(server)).state, "done");
  assert.deepEqual(server.asked, ["shadow_async", "copy", "shadow_sync", "verify", "target_primary"]);
});

test("a run opens in_step by the job that its detail names", async () => {
  const server = Object.assign(new Server(), { phase: "shadow_sync" });
  server.gates = () => [{ gate: "in_step", passed: server.verified, detail: `penumbra ${server.copied ? "verify" : "copy"}` }];
  assert.equal((await ran(server)).state, "done");
  assert.deepEqual(server.asked, ["copy", "verify", "target_primary"]);
});

test("a run ends where it was told to", async () => {
  const server = new Server();
  await ran(server, { until: "shadow_async" });
  assert.equal(server.phase, "shadow_async");
});

test("a run waits for a journal that is replayed, and not for ever", async () => {
  const slow = Object.assign(new Server(), { phase: "shadow_async", copied: true, owed: 30 });
  assert.equal((await ran(slow, { until: "shadow_sync" })).state, "done");
  const stuck = Object.assign(new Server(), { phase: "shadow_async", copied: true, owed: 1e6 });
  const run = await ran(stuck);
  assert.equal(run.state, "stopped");
  assert.match(run.said.at(-1), /journal_drained is closed. What to do: wait/);
  assert.deepEqual(stuck.asked, ["shadow_sync"], "the refusal is the server's own, and in its audit log");
});

test("a run stops at differences, and mends them where that was asked for", async () => {
  const differs = () => Object.assign(new Server(), { phase: "shadow_sync", copied: true, differences: 2 });
  const run = await ran(differs());
  assert.equal(run.state, "stopped");
  assert.match(run.said.at(-1), /2 differences; with repair/);
  assert.equal((await ran(differs(), { repair: true })).state, "done");
});

test("a halted run leaves the job alone and takes no further step", async () => {
  const server = Object.assign(new Server(), { phase: "shadow_async" });
  const run = { name: "acme", until: "target_primary", repair: false, state: "runs", said: [], isHalted: false };
  server.moment = async () => { run.isHalted = true; return 1; };
  server.job = async () => job();
  await drive(run, server, () => {});
  assert.equal(run.said.at(-1), "stopped here; the copy goes on");
  assert.deepEqual(server.asked, ["copy"]);
});

test("a server that goes away ends the run with its reason", async () => {
  const run = await ran({ migration: async () => { throw new TypeError("fetch failed"); } });
  assert.deepEqual([run.state, run.said], ["stopped", ["fetch failed"]]);
});

