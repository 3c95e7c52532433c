// The first page: both clusters, the traffic, and where each migration stands.

import type { Cluster, Latency, Migration, Side, Snapshot } from "../api/api.js";
import { chart } from "../components/chart.js";
import { failoverButton } from "../components/failover.js";
import { fleetSection } from "../components/fleet.js";
import { rolloutsSection } from "../components/rollouts.js";
import { type Child, h, table } from "../lib/dom.js";
import type { History } from "../lib/history.js";
import { copied, headline, inOrder, isRestDown, primaryOf, rpo, shadowOf, type Standing, syncState, tenantShown, verified } from "../model.js";
import { count, duration, millis, plural, shorten, words } from "../lib/text.js";

const ROWS = 200;
const STALE: Standing = { mood: "trouble", text: "This is the last known state" };

function times(latency: Latency | null): Element {
  const term = (name: string, value?: number): Child => [h("dt", {}, name), h("dd", {}, value === undefined ? "–" : millis(value))];
  return h("dl", {}, term("p50", latency?.p50_ms), term("p99", latency?.p99_ms));
}

function clusterCard(side: Side, cluster: Cluster): Element {
  const { nodes, nodes_up, down, state } = cluster;
  const title = h("h2", {}, side === "source" ? "Source" : "Target");
  if (state === "retired")
    return h("section.card", { "data-mood": "done" }, title, h("p", {}, h("span.dot", { "aria-hidden": "true" }), "retired"));
  const mood = nodes_up === 0 ? "trouble" : nodes_up < nodes ? "busy" : "calm";
  const version = cluster.scylla_version ? `ScyllaDB ${cluster.scylla_version}` : `Cassandra ${cluster.release_version}`;
  return h("section.card", { "data-mood": mood },
    title,
    h("p", {}, h("span.dot", { "aria-hidden": "true" }),
      nodes_up === nodes ? `${plural(nodes, "node")} up` : `${count(nodes_up)} of ${plural(nodes, "node")} up`),
    state === "replaced" ? h("p", {}, "Another cluster answers at its address: ", h("code", {}, `penumbra cluster adopt ${side}`)) : null,
    times(cluster.latency),
    h("p.quiet", {}, `${cluster.name}, ${version}`),
    down.length > 0 ? h("ul.plain", {}, down.slice(0, 5).map(({ node, why }) => h("li", {}, `${node}: ${why}`))) : null);
}

export function pendingCard({ status: { journal, fleet } }: Snapshot): Element {
  const isUnknown = (fleet?.journals.length ?? 0) > 0;
  const known = journal.owed === 0 ? "none" : count(journal.owed);
  const mood = isUnknown || journal.set_aside > 0 ? "trouble" : journal.owed > 0 ? "busy" : "calm";
  return h("section.card", { "data-mood": mood },
    h("h2", {}, "Pending writes"),
    h("p", {}, h("span.dot", { "aria-hidden": "true" }), isUnknown ? `unknown: a journal is missing; the leader has ${known}` : known),
    journal.owed > 0 ? h("p", {}, `the oldest is ${duration(journal.oldest_owed_seconds)} old`) : null,
    journal.set_aside > 0
      ? h("p", {}, `${plural(journal.set_aside, "write was", "writes were")} rejected: `, h("code", {}, "penumbra rejected list")) : null);
}

function charts({ status: { clusters } }: Snapshot, { samples }: History): Element {
  const whole = (value: number): string => count(Math.round(value));
  return h("div.charts", { "data-key": "charts" },
    chart("Requests a second", samples, whole, [{ name: "", pick: (one) => one.requests }]),
    chart("Errors a second", samples, (value) => value.toFixed(value < 10 ? 1 : 0), [{ name: "", pick: (one) => one.errors }]),
    chart("Pending writes", samples, whole, [{ name: "", pick: (one) => one.pending }]),
    clusters.source.latency || clusters.target.latency
      ? chart("p99", samples, millis, [{ name: "source", pick: (one) => one.source }, { name: "target", pick: (one) => one.target }])
      : null);
}

const COLUMNS: [string, string][] = [["Migration", ""], ["Tenants", "wide"], ["Phase", ""], ["Primary", "wide"], ["Copied", "wide"],
  ["Verified", "wide"], ["Pending", "wide"], ["Rejected", "wide"], ["Sync", "wide"], ["RPO", "wide"], ["At risk", "wide"],
  ["Errors", "wide"], ["State", ""]];

function tenants(migration: Migration, filter: string): string {
  const shown = tenantShown(migration, filter);
  if (shown === undefined) return "all";
  const more = migration.tenants.length - 1;
  return shorten(shown, 16) + (more > 0 ? ` +${count(more)}` : "");
}

function row(migration: Migration, state: Standing, filter: string, now: number): Element {
  const cell = (text: string): Element => h("td.wide.number", {}, text);
  return h("tr", { "data-key": migration.name, "data-mood": state.mood },
    h("th", { scope: "row" },
      h("a", { href: `#/migrations/${encodeURIComponent(migration.name)}`, title: migration.name }, shorten(migration.name, 24))),
    cell(tenants(migration, filter)),
    h("td", {}, h("span.phase", { "data-phase": migration.phase }, words(migration.phase))),
    cell(primaryOf(migration.phase)),
    cell(copied(migration)),
    cell(verified(migration, now)),
    cell(count(migration.owed)),
    cell(migration.set_aside > 0 ? count(migration.set_aside) : "–"),
    cell(syncState(migration)),
    cell(rpo(migration)),
    cell(migration.health ? count(migration.health.at_risk) : "–"),
    cell(migration.health ? count(migration.health.client_errors) : "–"),
    h("td.state", {}, h("span.dot", { "aria-hidden": "true" }), state.text));
}

function list(snapshot: Snapshot, filter: string, now: number): Child {
  if (snapshot.migrations.length === 0) {
    return h("div.empty", { "data-key": "none" }, h("p", {}, "No tenant is being moved yet."),
      h("p", {}, h("a", { href: "#/check" }, "See whether a migration can begin"), ", then make one here or in a terminal:"),
      h("pre", {}, "penumbra migration create NAME --tenant TENANT --table 'KEYSPACE.*'"));
  }
  const found = inOrder(snapshot, filter);
  if (found.length === 0) return h("p.empty", { "data-key": "nothing" }, `Nothing matches “${filter}”.`);
  return [
    table("Migrations", COLUMNS.map(([title, kind]) => h(kind ? `th.${kind}` : "th", { scope: "col" }, title)),
      found.slice(0, ROWS).map(({ migration, standing }) => row(migration, standing, filter, now))),
    found.length > ROWS ? h("p.quiet", {}, `${count(found.length - ROWS)} more: filter to see them.`) : null,
  ];
}

/** One button for each cluster that is up and is the shadow of a migration. */
function failoverButtons({ role, status, migrations }: Snapshot): Child {
  return role === "operator" && (["target", "source"] as const).map((side) => {
    const shadowed = migrations.filter((one) => shadowOf(one.phase) === side);
    return shadowed.length > 0 && status.clusters[side].nodes_up > 0 &&
      failoverButton("Fail over all", side, shadowed.some((one) => one.health?.next_action === "failover"));
  });
}

export function overview(snapshot: Snapshot, history: History, filter: string, now: number, isLive: boolean): Child[] {
  const { clusters } = snapshot.status;
  const { mood, text } = isLive ? headline(snapshot) : STALE;
  return [
    h("div.bar", { "data-key": "headline" }, h("h1", { "data-mood": mood }, h("span.dot", { "aria-hidden": "true" }), text),
      failoverButtons(snapshot)),
    isRestDown(snapshot.status) && h("p.error", { "data-key": "rest-down" }, "Tenants and tables outside migrations have no database."),
    h("div.cards", { "data-key": "cards" },
      clusterCard("source", clusters.source), clusterCard("target", clusters.target), pendingCard(snapshot)),
    fleetSection(snapshot.status.fleet),
    rolloutsSection(snapshot),
    h("div.bar", { "data-key": "bar" },
      h("h2", {}, "Migrations ", h("span.quiet", {}, count(snapshot.migrations.length))),
      h("input", { type: "search", id: "filter", value: filter,
        placeholder: "Name, tenant, table, phase, state", "aria-label": "Filter migrations" }),
      snapshot.role === "operator" ? h("button", { type: "button", "data-act": "create" }, "New migration…") : null),
    list(snapshot, filter, now),
    h("p.quiet", { "data-key": "rest" }, `What no migration names is in ${words(snapshot.status.default_phase)}.`),
    charts(snapshot, history),
  ];
}
