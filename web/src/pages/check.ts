// Whether a migration can begin: what `penumbra check` prints.

import type { Check } from "../api/api.js";
import { type Child, h, table } from "../lib/dom.js";
import { words } from "../lib/text.js";

const MOODS: Record<string, string> = { good: "calm", advice: "busy", problem: "trouble" };

export function checkPage(check: Check | null): Child[] {
  return [
    h("nav", { "aria-label": "Way back" }, h("a", { href: "#/" }, "← All migrations")),
    h("h1", {}, check === null ? "Looking at both clusters…" : check.can_begin ? "A migration can begin" : "Solve the problems first"),
    check && table("Checks", ["Check", "Verdict", "Detail"], check.checks.map((one) =>
      h("tr", { "data-mood": MOODS[one.verdict] ?? "trouble" }, h("th", { scope: "row" }, words(one.check)),
        h("td", {}, h("span.dot", { "aria-hidden": "true" }), one.verdict), h("td.state", {}, one.detail)))),
    check && h("p", {}, h("button", { type: "button", "data-act": "check" }, "Check again")),
  ];
}
