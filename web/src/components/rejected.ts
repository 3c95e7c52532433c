// Writes that a cluster refused for good, until an operator decides about them.

import type { Rejected } from "../api/api.js";
import { type Child, h, table } from "../lib/dom.js";
import { ago, count } from "../lib/text.js";

export interface RejectedList { total: number; set_aside: Rejected[] }

export function rejectedSection(name: string, { total, set_aside }: RejectedList, isOperator: boolean, now: number): Child {
  if (total === 0) return null;
  const button = (text: string, act: string): Element => h("button", { type: "button", "data-act": act }, text);
  return h("section", { "data-key": "rejected" },
    h("h2", {}, "Rejected writes ", h("span.quiet", {}, count(total))),
    table("Rejected writes", ["Entry", "For", "Written", "Where", "Reason"], set_aside.map((one) =>
      h("tr", { "data-key": one.entry, "data-mood": "trouble" }, h("th", { scope: "row" }, one.entry), h("td", {}, one.cluster),
        h("td", {}, ago(one.written_at, now)), h("td.value", {}, one.where ?? one.kind), h("td.value", {}, one.reason)))),
    isOperator ? h("div.buttons", {}, button("Retry all", "retry"), button("Resync all", "resync"), button("Drop all…", "drop")) : null,
    h("p.quiet", {}, "Retry once the cause is mended. Resync where the cluster will never take the statement: ",
      "its rows are then read from the primary. For single writes and their CQL:"),
    h("pre", {}, `penumbra rejected export ${name}`));
}
