// The failover dialog. It shows the server's dry run before it asks for confirmation.

import { api, type Failover, type FailoverRow, type Side } from "../api/api.js";
import { type Child, h, table } from "../lib/dom.js";
import { count, millis, plural, shorten, words } from "../lib/text.js";
import type { Mood } from "../model.js";
import { ask, busy, input } from "./dialog.js";

const ROWS = 200;
/** Worst first. */
const VERDICTS: Record<FailoverRow["verdict"], Mood> =
  { not_copied: "down", unknown: "trouble", at_risk: "trouble", pending: "busy", safe: "calm", already: "done" };

const rank = ({ verdict }: FailoverRow): number => Object.keys(VERDICTS).indexOf(verdict);
const moves = ({ verdict }: FailoverRow): boolean => verdict !== "not_copied" && verdict !== "already";

export function failoverButton(text: string, to: Side, isUrgent: boolean): Element {
  return h(isUrgent ? "button.main" : "button", { type: "button", "data-act": "failover", "data-to": to }, `${text} to the ${to}…`);
}

function plan({ to, notes, migrations }: Failover): Child {
  const lacking = migrations.filter((one) => one.verdict === "not_copied").length;
  return [
    h("p", {}, `${count(migrations.filter(moves).length)} of ${plural(migrations.length, "migration")} would fail over. Nothing has changed yet.`),
    lacking > 0 ? h("p.error", {}, `The ${to} has no whole copy of ${plural(lacking, "migration")}. `,
      "Those clients get errors while their primary is down.") : null,
    table("Dry run", ["Migration", "Verdict", "Pending", "At risk", "Detail"],
      [...migrations].sort((a, b) => rank(a) - rank(b)).slice(0, ROWS).map((one) => h("tr", { "data-mood": VERDICTS[one.verdict] },
        h("th", { scope: "row", title: one.name }, shorten(one.name, 24)),
        h("td", {}, h("span.dot", { "aria-hidden": "true" }), one.verdict === "already" ? "already there" : words(one.verdict)),
        h("td.number", {}, count(one.pending)), h("td.number", {}, count(one.at_risk)), h("td.value", {}, one.detail)))),
    migrations.length > ROWS ? h("p.quiet", {}, `The table has the worst ${ROWS}.`) : null,
    notes.map((note) => h("p", {}, note)),
  ];
}

export function outcome({ to, took_ms, migrations }: Failover): string {
  const moved = migrations.filter((one) => one.moved);
  const counts: [number, string][] = [
    [migrations.filter((one) => one.verdict === "not_copied").length, "not copied and not moved"],
    [moved.filter((one) => !one.served).length, "still applying pending writes"],
    [moved.filter((one) => one.at_risk > 0).length, "with writes at risk"],
  ];
  return [`${plural(moved.length, "migration")} failed over to the ${to} in ${millis(took_ms)}`,
    ...counts.filter(([found]) => found > 0).map(([found, text]) => `${count(found)} ${text}`)].join("; ");
}

/** Fails over one migration, or all if `name` is null. Resolves with null if the operator leaves the dialog. */
export async function failOver(dialog: HTMLDialogElement, name: string | null, to: Side): Promise<string | null> {
  const title = `Fail over ${name ?? "all migrations"} to the ${to}`;
  const selection = name === null ? { to, all: true } : { to, migrations: [name] };
  busy(dialog, title, "The dry run is under way…");
  const dryRun = await api.failover({ ...selection, dry_run: true });
  if (!dialog.open) return null;
  const canMove = dryRun.migrations.some(moves);
  const answer = await ask(dialog, {
    title,
    body: [plan(dryRun), canMove ? [input(`Type “${to}” to confirm`, "typed"), input("Reason for the audit log (optional)", "reason")] : null],
    yes: canMove ? ({ typed }) => ({ text: "Fail over", isAllowed: typed === to }) : null,
  });
  if (answer === null) return null;
  const { reason } = answer;
  return outcome(await api.failover({ ...selection, dry_run: false, ...(reason ? { reason } : {}) }));
}
