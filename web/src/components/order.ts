// The dialogs before a change of phase: a dry run first, its gates, and the migration's name typed to confirm.

import { api, ApiError, type Change, type Phase, PHASES, type RolloutOrder } from "../api/api.js";
import { ask, busy, input, typedName } from "./dialog.js";
import { type Child, h } from "../lib/dom.js";
import { gates } from "../pages/migration.js";
import { millis, plural, words } from "../lib/text.js";

export interface Order { name: string; verb: string; to: string }

const WAIT = "Requests of its tenants wait for some milliseconds; none fails.";
const TITLES: Record<string, string> = { switch: "Switch", reverse: "Reverse", complete: "Complete", cancel: "Cancel" };

function body({ verb, to }: Order, dryRun: boolean, force = false, reason = ""): object {
  return { ...(verb === "switch" ? { to } : {}), dry_run: dryRun, ...(force ? { force, reason } : {}) };
}

async function dryRun(order: Order): Promise<{ change: Change | null; refusal: string | null }> {
  try {
    return { change: await api.change(order.name, order.verb, body(order, true)), refusal: null };
  } catch (error) {
    if (error instanceof ApiError) return { change: error.change, refusal: error.message };
    throw error;
  }
}

function left(change: Change | null): Child {
  const rows = change?.left_on_source ?? [];
  if (rows.length === 0) return null;
  return [h("p", {}, `${plural(rows.length, "place")} on the source with rows that do not move:`),
    h("ul.plain", {}, rows.slice(0, 20).map(({ table, why }) => h("li", {}, `${table ?? "all tables"}: ${why}`)))];
}

/** Resolves with what was done, in words, or null where the person thought better of it. */
export async function confirm(dialog: HTMLDialogElement, order: Order): Promise<string | null> {
  const title = `${TITLES[order.verb] ?? order.verb} ${order.name}`;
  busy(dialog, title, "Looking at the gates…");
  const { change, refusal } = await dryRun(order);
  if (!dialog.open) return null;
  const isOpen = refusal === null && (change?.gates.every((gate) => gate.passed) ?? true);
  const canForce = !isOpen && refusal === null;
  const answer = await ask(dialog, {
    title,
    body: [
      change ? h("p", {}, `From ${words(change.from)} to ${words(change.to)}. `, WAIT) : null,
      order.verb === "complete" ? h("p.error", {}, "There is no way back: the source gets no write any more.") : null,
      change ? gates(change.gates) : null,
      left(change),
      refusal ? h("p.error", { role: "alert" }, refusal) : null,
      canForce ? input("Reason to pass the closed gates, for the audit log", "reason") : null,
      refusal ? null : typedName(),
    ],
    yes: refusal ? null : ({ typed, reason }) =>
      ({ text: canForce ? `${title} by force` : title, isAllowed: typed === order.name && (!canForce || !!reason) }),
  });
  if (answer === null) return null;
  const done = await api.change(order.name, order.verb, body(order, false, canForce, answer["reason"]));
  return `${done.name} is in ${words(done.to)}: ${plural(done.held_requests, "request")} waited ${millis(done.wait_ms)}`;
}

/** Asks how far a run shall go. */
export async function planRun(dialog: HTMLDialogElement, name: string, phase: Phase): Promise<RolloutOrder | null> {
  const title = `Run ${name}`;
  const ends = PHASES.slice(PHASES.indexOf(phase) + 1, PHASES.indexOf("target_only"));
  busy(dialog, title, "Looking at the gates…");
  const { change, refusal } = await dryRun({ name, verb: "switch", to: ends[0] ?? "" });
  if (!dialog.open) return null;
  const answer = await ask(dialog, {
    title,
    body: [
      h("p", {}, "Switches, copies and verifies in their order, and stops at the first gate that stays closed."),
      h("label", {}, "Up to", h("select", { name: "until" },
        ends.map((one) => h("option", { value: one, selected: one === ends.at(-1) }, words(one))))),
      h("label.check", {}, h("input", { type: "checkbox", name: "repair" }), "Repair what differs"),
      change ? [h("h3", {}, `Gates to ${words(change.to)}`), gates(change.gates)] : null,
      refusal ? h("p.error", { role: "alert" }, refusal) : typedName(),
    ],
    yes: refusal ? null : ({ until, typed }) => ({ text: `Run to ${words(until ?? "")}`, isAllowed: typed === name }),
  });
  if (answer === null) return null;
  return { migrations: [name], until: answer["until"] as Phase, repair: answer["repair"] !== undefined };
}

/** Asks for the name before something that cannot be undone. */
export async function sure(dialog: HTMLDialogElement, name: string, title: string, text: string): Promise<boolean> {
  const answer = await ask(dialog, {
    title, body: [h("p", {}, text), typedName()], yes: ({ typed }) => ({ text: title, isAllowed: typed === name }),
  });
  return answer !== null;
}
