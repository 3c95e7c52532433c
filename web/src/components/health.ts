// A migration's health as the server reports it, and the writes that failovers left at risk.

import type { AtRisk, Migration } from "../api/api.js";
import { type Child, h, table } from "../lib/dom.js";
import { ago, count } from "../lib/text.js";
import { rpo, syncState } from "../model.js";

const ROWS = 50;

export function healthSection(migration: Migration, now: number): Child {
  const { health } = migration;
  if (!health) return null;
  const term = (name: string, value: string): Element => h("div", {}, h("dt", {}, name), h("dd", {}, value));
  return h("section.card", { "data-key": "health", "aria-label": "Health" },
    h("dl.health", {}, term("Sync", syncState(migration)), term("RPO", rpo(migration)), term("At risk", count(health.at_risk)),
      term("Client errors, last minute", count(health.client_errors))),
    health.unknown_reason ? h("p", {}, "The sync state became unknown",
      health.unknown_since ? ` ${ago(health.unknown_since, now)}` : "", `: ${health.unknown_reason}`) : null,
    health.failed_over_at ? h("p", {}, `The migration failed over ${ago(health.failed_over_at, now)}.`) : null,
    health.next_command ? h("p", {}, "Next: ", h("code", {}, health.next_command)) : null);
}

export function atRiskSection({ name, health }: Migration, entries: AtRisk[], isOperator: boolean, now: number): Child {
  if (entries.length === 0) return null;
  return h("section", { "data-key": "at-risk" },
    h("h2", {}, "Writes at risk ", h("span.quiet", {}, count(health?.at_risk_listed ?? entries.length))),
    h("p", {}, "A failover could not apply these writes exactly. Check their rows, then clear the list."),
    table("Writes at risk", ["Entry", "Cluster", "When", "Table", "Key", "Reason"], entries.slice(0, ROWS).map((one) =>
      h("tr", { "data-key": one.entry }, h("th", { scope: "row" }, one.entry), h("td", {}, one.cluster), h("td", {}, ago(one.at, now)),
        h("td.value", {}, one.table), h("td.value", {}, one.key || "all rows"), h("td.value", {}, one.reason)))),
    isOperator ? h("div.buttons", {}, h("button", { type: "button", "data-act": "drop-at-risk" }, "Clear the list…")) : null,
    h("p.quiet", {}, `The table has at most ${ROWS} entries. This command prints all, with their CQL:`),
    h("pre", {}, `penumbra at-risk list ${name}`));
}
