// Rollouts: the server takes their steps, and the page only shows and orders them.

import type { Rollout, Snapshot } from "../api/api.js";
import { type Child, h } from "../lib/dom.js";
import { words } from "../lib/text.js";

const MOODS = { running: "busy", paused: "busy", done: "calm", stopped: "trouble", cancelled: "calm" };
const MEMBERS_SHOWN = 10;

const isActive = ({ state }: Rollout): boolean => state === "running" || state === "paused";

function card(rollout: Rollout, isOperator: boolean, name?: string): Element {
  const { id, state, until, summary, members } = rollout;
  const button = (text: string, verb: string): Element =>
    h("button", { type: "button", "data-act": `rollout-${verb}`, "data-rollout": id }, text);
  const shown = members.filter((one) => name === undefined || one.name === name).slice(0, MEMBERS_SHOWN);
  return h("section.card", { "data-key": `rollout-${id}`, "data-mood": MOODS[state] },
    h("h2", {}, `Rollout ${id} to ${words(until)}: ${state}`),
    h("p", {}, summary),
    h("ul.plain", {}, shown.map((one) => h("li", {},
      one.state === "arrived" && state === "done" ? `${one.name} is in ${words(until)}` : `${one.name}: ${one.why ?? one.state}`,
      one.refusal?.remedy ? `. What to do: ${one.refusal.remedy}` : ""))),
    isActive(rollout) && h("p.quiet", {}, "The server takes the steps, also when this page is closed."),
    isActive(rollout) && isOperator && h("div.buttons", {},
      state === "paused" ? button("Resume the rollout", "resume") : button("Pause the rollout", "pause"),
      button("End the rollout", "cancel")));
}

/** The latest rollout whose current wave has this migration. A finished one is shown while its result holds. */
export function rolloutOf({ rollouts = [], migrations, role }: Snapshot, name: string): Child {
  const found = rollouts.find(({ members }) => members.some((one) => one.name === name));
  const phase = migrations.find((one) => one.name === name)?.phase;
  if (!found || (found.state === "done" && phase !== found.until)) return null;
  return card(found, role === "operator", name);
}

/** The active rollouts, and the latest one if it has stopped. */
export function rolloutsSection({ rollouts = [], role }: Snapshot): Child {
  return rollouts.filter((one, at) => isActive(one) || (at === 0 && one.state === "stopped"))
    .map((one) => card(one, role === "operator"));
}
