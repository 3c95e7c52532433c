// The server's history, as the charts draw it. Times are in seconds since 1970.

import type { History, Mark } from "../api/types.js";
import { plural } from "./text.js";

export type Series = Exclude<keyof History["samples"][number], "at">;
/** A missing value is a gap in its line. */
export type Sample = { at: number } & { [Name in Series]?: number | null };

export const secondsOf = (iso: string): number => Date.parse(iso) / 1000;

/** A process that stood still has taken no samples, and no line may cross that time. */
export function samplesOf({ samples, step_seconds }: History): Sample[] {
  return samples.flatMap((sample, index) => {
    const at = secondsOf(sample.at);
    const before = secondsOf(samples[index - 1]?.at ?? sample.at);
    return at - before > 3 * step_seconds ? [{ at: before + 1 }, { ...sample, at }] : [{ ...sample, at }];
  });
}

/** The start and end of each outage. One that lasts ends now. */
export function outagesOf({ marks, now }: History): [number, number][] {
  return marks.flatMap(({ kind, cluster, at }, index) => {
    if (kind !== "down") return [];
    const end = marks.slice(index).find((later) => later.kind === "up" && later.cluster === cluster);
    return [[secondsOf(at), secondsOf(end?.at ?? now)] as [number, number]];
  });
}

export function markText({ kind, cluster, migrations }: Mark): string {
  if (kind === "down") return `the ${cluster} went down`;
  if (kind === "up") return `the ${cluster} came back`;
  return `${plural(migrations, "migration")} ${kind === "switch" ? "switched" : "failed over"} to the ${cluster}`;
}
