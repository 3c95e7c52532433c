// Words for a migration's members. The server decides its health and its next step.

import type { Change, Job, Migration } from "../api/types.js";
import { count, duration, millis, plural, withReadableTimes, words } from "./text.js";

export const NONE = "–";

export const countOrNone = (value: number): string => (value > 0 ? count(value) : NONE);

/** Null while the server has no estimate. */
export function percentOf({ progress: { share } }: Job): number | null {
  return share === null || share === undefined ? null : Math.floor(share * 100);
}

function running(job: Job): string {
  const percent = percentOf(job);
  return percent === null ? "running" : `${percent} %`;
}

export function copied({ copy, job, phase }: Migration): string {
  if (job?.kind === "copy") return running(job);
  if (copy.state === "done" || phase === "target_only") return "100 %";
  return copy.state === "none" ? NONE : copy.state;
}

/** The age of the last clean verify, or why there is none. */
export function verified({ verify: { state, differences, finished_at, outdated }, job }: Migration, now = Date.now()): string {
  if (job?.kind === "verify") return running(job);
  if (state === "none") return NONE;
  if (state === "differences") return plural(differences, "difference");
  if (state !== "clean" || finished_at === null) return state;
  return outdated === null ? `${duration(Math.max(0, (now - Date.parse(finished_at)) / 1000))} ago` : "outdated";
}

export function stateOf({ health: { summary, next_action } }: Migration): string {
  return withReadableTimes(summary) || (next_action ? `next: ${words(next_action)}` : NONE);
}

export function syncOf({ health: { sync } }: Migration): string {
  return sync === "none" ? NONE : words(sync);
}

export function rpoOf({ health: { rpo_seconds, sync } }: Migration): string {
  if (rpo_seconds === null) return sync === "unknown" ? "unknown" : NONE;
  // "0 s" promises that the shadow has every write, so a small lag must not round to it.
  return rpo_seconds === 0 ? "0 s" : duration(Math.max(rpo_seconds, 0.1));
}

export function changed({ name, to, held_requests, wait_ms }: Change): string {
  const waited = held_requests > 0 ? ` ${plural(held_requests, "request")} waited up to ${millis(wait_ms)}.` : "";
  return `${name} is in ${to}.${waited}`;
}
