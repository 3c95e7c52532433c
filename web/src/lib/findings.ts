// What the page says first: every problem that the server reports, the worst on top.

import type { Overview, Rollout, Severity } from "../api/types.js";
import { primaryOf, SIDES } from "./phases.js";
import { links } from "./route.js";
import { capitalised, count, plural, withReadableTimes } from "./text.js";

export interface Finding { severity: Severity; text: string; link?: string }
type Group = Overview["counts"][number];

export function countOf({ counts }: Overview, wanted: (group: Group) => boolean = () => true): number {
  return counts.filter(wanted).reduce((sum, group) => sum + group.migrations, 0);
}

export const isActive = ({ state }: Rollout): boolean => state === "running" || state === "paused";

/** The active rollouts, and the latest one if it has stopped. */
export function currentRollouts({ rollouts }: Overview): Rollout[] {
  return rollouts.filter((one, at) => isActive(one) || (at === 0 && one.state === "stopped"));
}

/** The server counts errors for about a minute. */
export function hasJustFailedOver({ status: { serving } }: Overview): boolean {
  return serving?.failed_over_at ? Date.now() - Date.parse(serving.failed_over_at) < 75_000 : false;
}

/** `down` is shown in red, and means that someone must act now. */
export function problemsOf(overview: Overview): Finding[] {
  const { status: { clusters, default_phase, rest_served, rest_migration, serving, fleet, journal }, errors } = overview;
  const found: Finding[] = [];
  const add = (severity: Severity, text: string, link?: string): void => {
    found.push(link ? { severity, text, link } : { severity, text });
  };

  const { record } = overview.status;
  for (const problem of record?.problems ?? []) add(record?.stopped ? "down" : "trouble", capitalised(problem));
  // No failover helps here.
  if (record?.stopped) return found;

  const lost = SIDES.filter((side) => clusters[side].state === "down");
  const cause = lost.length === 2 ? "Both clusters are down" : lost.map((side) => `The ${side} is down`).join();
  const down = countOf(overview, ({ severity }) => severity === "down");
  const isRestDown = !rest_served && !rest_migration && clusters[primaryOf(default_phase)].state !== "retired";
  if (down > 0)
    add("down", `${cause && `${cause}: `}${plural(down, "migration has", "migrations have")} no database`, links.overview({ severity: "down" }));
  else if (cause) add(isRestDown ? "down" : "trouble", cause);
  if (isRestDown) add("down", "Tenants and tables outside migrations have no database");
  // An outage is the cause of its errors, and errors that have ended require no action.
  const severity = errors.ongoing && down === 0 ? "down" : "trouble";
  if (errors.migrations > 0)
    add(severity, `Clients of ${plural(errors.migrations, "migration")} got errors in the last minute`, links.overview({ sort: "errors" }));
  else if (errors.total) add(severity, `Clients got ${plural(errors.total, "error")} in the last minute`);
  for (const side of SIDES) {
    if (clusters[side].state === "replaced") add("trouble", `A different cluster has the ${side}’s address`);
  }
  // The panel of a standby has its reasons, and so has that of an outage.
  const shadows = serving?.shadows ?? [];
  const unready = shadows.some(({ standbys, failed_over, failover }) => standbys > 0 && failed_over === 0 && !failover.ready);
  if (unready && down === 0 && !overview.rollouts.some(isActive)) add("trouble", "The standby is not ready");
  if (serving?.exposure) add("trouble", capitalised(serving.exposure));
  if (down === 0 && lost.length === 0 && !unready)
    for (const line of serving?.would_break ?? []) add("trouble", `If the primary died now: ${withReadableTimes(line)}`);
  for (const { summary } of fleet?.problems ?? []) add("trouble", `Fleet: ${summary}`);
  for (const { id, state, stage } of currentRollouts(overview)) {
    if (state === "stopped") add("trouble", `Rollout ${id} has stopped`, links.rollout(id));
    else if (stage === "reversing") add("trouble", `Rollout ${id} is reversing a wave`, links.rollout(id));
  }
  const troubled = countOf(overview, ({ severity }) => severity === "trouble");
  // An outage puts every shadowed migration into trouble, and the exposure has counted them.
  if (troubled > 0 && lost.length === 0)
    add("trouble", `${plural(troubled, "migration needs", "migrations need")} attention`, links.overview({ severity: "trouble" }));
  if (journal.set_aside > 0) add("trouble", `${plural(journal.set_aside, "write was", "writes were")} rejected`);
  for (const side of SIDES) {
    const { state, nodes, nodes_up } = clusters[side];
    if (state === "up" && nodes_up < nodes) add("trouble", `Nodes of the ${side} are down: ${count(nodes - nodes_up)} of ${count(nodes)}`);
  }
  return found.sort((a, b) => Number(b.severity === "down") - Number(a.severity === "down"));
}

export function headlineOf(overview: Overview): Finding {
  const worst = problemsOf(overview)[0];
  const { serving } = overview.status;
  if (serving?.failed_over_at && worst?.severity !== "down") return { severity: "ok", text: serving.summary };
  if (worst) return worst;
  const rollout = overview.rollouts.find(isActive);
  if (rollout) return { severity: "busy", text: `Rollout ${rollout.id} is ${rollout.state}` };
  const busy = countOf(overview, ({ severity }) => severity === "busy");
  if (busy > 0) return { severity: "busy", text: `${plural(busy, "migration is", "migrations are")} in progress` };
  if (overview.errors.total === null) return { severity: "done", text: "Counting errors…" };
  return { severity: "ok", text: "No problems" };
}
