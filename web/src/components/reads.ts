// What shadow reads found: both clusters' latency on the applications' own reads, and whether they answer alike.

import type { Migration, Reads, Side } from "../api/api.js";
import { type Child, h, table } from "../lib/dom.js";
import { shadowOf } from "../model.js";
import { count, millis } from "../lib/text.js";

const RESULTS: [Exclude<keyof Reads, Side | "compared">, string][] = [
  ["equal", "equal"], ["late", "equal once pending writes had arrived"], ["different", "with rows that differed and are resynced"],
  ["unlike", "answered differently from equal rows"], ["refused", "refused by one cluster"], ["unanswered", "not answered in time"],
  ["undecided", "undecided"],
];

/** One sentence for the decision: which cluster is quicker for 99 of 100 reads. */
export function verdict({ source, target }: Reads): string {
  if (!source.latency || !target.latency) return "";
  const before = source.latency.p99_ms, after = target.latency.p99_ms;
  if (Math.abs(before - after) < 0.1 * Math.max(before, after)) return "Both clusters are equally quick.";
  const [quicker, less, more] = after < before ? ["target", after, before] as const : ["source", before, after] as const;
  return `The ${quicker} is quicker: 99 % of reads in ${millis(less)}, not ${millis(more)}.`;
}

export function readsSection({ phase, reads }: Migration): Child {
  if (!reads) {
    if (shadowOf(phase) === null) return null;
    return h("section", { "data-key": "reads" }, h("h2", {}, "Latency of both clusters"),
      h("p.quiet", {}, "No read was compared yet. The setting shadow-reads, for example 1%, asks both clusters a share of your own reads."));
  }
  const results = RESULTS.filter(([name]) => reads[name] > 0).map(([name, text]) => `${count(reads[name])} ${text}`);
  return h("section", { "data-key": "reads" }, h("h2", {}, "Latency of both clusters"),
    h("p", {}, verdict(reads)),
    table("Latency of both clusters", ["Cluster", "p50", "p99", "Pauses over 100 ms", "Longest pause"],
      (["source", "target"] as const).map((side) => {
        const { latency, pauses, longest_pause_ms } = reads[side];
        return h("tr", {}, h("th", { scope: "row" }, side), h("td.number", {}, latency ? millis(latency.p50_ms) : "–"),
          h("td.number", {}, latency ? millis(latency.p99_ms) : "–"), h("td.number", {}, count(pauses)),
          h("td.number", {}, pauses > 0 ? millis(longest_pause_ms) : "–"));
      })),
    h("p.quiet", {}, `Reads of applications that both clusters answered: ${results.join(", ")}.`));
}
