import { rendered, textsOf } from "./document.js";

import assert from "node:assert/strict";
import test from "node:test";

import { BulkChangeDialog } from "../src/dialogs/bulk.tsx";
import { ChangeDialog } from "../src/dialogs/change.tsx";
import { FailoverDialog } from "../src/dialogs/failover.tsx";
import { RolloutDialog } from "../src/dialogs/rollout.tsx";
import { rollout } from "./snapshots.js";

const window = document.defaultView;
window.HTMLDialogElement.prototype.showModal = function showModal() { this.open = true; };
globalThis.sessionStorage = { getItem: () => null };

/** Resolves when the dialog has an element that matches. */
const appears = (dialog, selector) => new Promise((resolve) => {
  const look = () => dialog.querySelector(selector) && resolve(dialog.querySelector(selector));
  new window.MutationObserver(look).observe(dialog, { subtree: true, childList: true, attributes: true });
  look();
});

/** Confirms a dialog whose dry run returns `plan`, and whose command is refused. Returns the body of that command. */
async function confirmed(t, component, props, plan, word) {
  let sent;
  t.mock.method(globalThis, "fetch", async (request) => {
    const body = await request.json();
    if (body.dry_run) return Response.json(plan);
    sent = body;
    return Response.json({ error: { code: "conflict", message: "the confirmation does not hold" } }, { status: 409 });
  });
  const dialog = rendered(component, props);
  await appears(dialog, "button[type=submit]");
  const field = [...dialog.querySelectorAll("label")].find(({ textContent }) => textContent.startsWith("Type")).querySelector("input");
  field.value = word;
  field.dispatchEvent(new window.Event("input"));
  const label = (await appears(dialog, "button[type=submit]:not([disabled])")).textContent;
  dialog.querySelector("form").dispatchEvent(new window.Event("submit"));
  await appears(dialog, "[role=alert], [aria-label=Result] tbody tr");
  assert.match(textsOf(dialog, "form")[0], /the confirmation does not hold/);
  return { ...sent, label };
}

const expect = { acme: { phase: "shadow_async", closed_gates: [] } };
const change = { name: "acme", from: "shadow_async", to: "shadow_sync", gates: [], expect };

test("a change of phase sends what its dry run has shown", async (t) => {
  assert.deepEqual((await confirmed(t, ChangeDialog, { name: "acme", command: { verb: "switch", to: "shadow_sync" } }, change, "acme")).expect, expect);
  assert.deepEqual((await confirmed(t, BulkChangeDialog, { names: ["acme"], verb: "cancel" }, change, "acme")).expect, expect);
});

test("a rollout sends the phases that it was planned for", async (t) => {
  assert.deepEqual((await confirmed(t, RolloutDialog, { names: ["acme"] }, rollout({ expect }), "acme")).expect, expect);
});

test("a failover is forced only if the dialog has shown a verdict that requires it", async (t) => {
  for (const [verdict, force, label] of [["safe", false, "Fail over"], ["pending", false, "Fail over"], ["unknown", true, "Fail over by force"]]) {
    const plan = { to: "target", notes: [], expect: { acme: { verdict } }, migrations: [{ name: "acme", verdict, pending: 0, at_risk: 0, detail: "" }] };
    assert.deepEqual(await confirmed(t, FailoverDialog, { to: "target" }, plan, "target"),
      { to: "target", all: true, force, expect: plan.expect, reason: "", label });
  }
});
