// One migration: where it stands, what stands in its way, what was done to it, and the buttons that do what the verbs do.

import { PHASES, type AtRisk, type AuditEntry, type Change, type Gate, type Job, type Migration, type Phase, type Snapshot } from "../api/api.js";
import { chart } from "../components/chart.js";
import { failoverButton } from "../components/failover.js";
import { atRiskSection, healthSection } from "../components/health.js";
import { type Child, h } from "../lib/dom.js";
import type { History } from "../lib/history.js";
import { differences, jobSection } from "../components/jobs.js";
import { opener, primaryOf, shadowOf, standing, stepBack } from "../model.js";
import { readsSection } from "../components/reads.js";
import { rejectedSection, type RejectedList } from "../components/rejected.js";
import { rolloutOf } from "../components/rollouts.js";
import { ago, count, duration, millis, plural, words } from "../lib/text.js";

/** What is asked for when the page opens and after each change; the snapshot has the rest. */
export interface Details { name: string; audit: AuditEntry[]; rejected: RejectedList; ahead: Change | null; job: Job | null; atRisk: AtRisk[] }

export function gates(all: Gate[]): Element {
  return h("ul.gates", {}, all.map((gate) => h("li", { "data-open": String(gate.passed) },
    h("strong", {}, words(gate.gate)), h("span", {}, gate.passed ? "open" : "closed"),
    h("span.quiet", {}, gate.detail, gate.passed ? null : h("span.todo", {}, ` ${opener(gate.gate)}`)))));
}

function stepper(phase: Phase): Element {
  const at = PHASES.indexOf(phase);
  return h("ol.steps", { "aria-label": "Phases" }, PHASES.map((one, i) =>
    h("li", { "data-at": i < at ? "past" : i === at ? "now" : "ahead", "aria-current": i === at ? "step" : null }, words(one))));
}

function button(text: string, act: string, to: Phase | null = null, kind = ""): Element {
  return h(`button${kind}`, { type: "button", "data-act": act, "data-to": to }, text);
}

function mainButton({ health, next: to }: Migration): Child {
  switch (health?.next_action) {
    case "copy": return button("Copy", "copy", null, ".main");
    case "verify": return button("Verify", "verify", null, ".main");
    case "repair": return button("Verify and repair", "repair", null, ".main");
    case "switch": return button(`Switch to ${words(to ?? "")}…`, "switch", to, ".main");
    case "complete": return button("Complete…", "complete", to);
    default: return null;  // the other actions have buttons of their own, or a command in the health section
  }
}

/** The change of phase while another step is due: its dialog shows the closed gates and wants a reason. */
function forcedButton({ next, job, health }: Migration): Child {
  const verb = health?.next_action;
  if (next === null || job !== null || verb === "switch" || verb === "complete") return null;
  return button("Pass closed gates…", next === "target_only" ? "complete" : "switch", next);
}

function buttons(migration: Migration): Child {
  const { phase } = migration;
  const verb = migration.health?.next_action;
  const shadow = shadowOf(phase);
  const back = stepBack(phase);
  const canStart = shadow !== null && migration.job === null;
  const isAhead = PHASES.indexOf(phase) < PHASES.indexOf("target_primary");
  return h("div.buttons", { "data-key": "buttons" },
    mainButton(migration),
    shadow && failoverButton("Fail over", shadow, verb === "failover"),
    isAhead ? button("Run the whole way…", "run") : null,
    canStart && verb !== "copy" ? button("Copy again", "copy") : null,
    canStart && verb !== "verify" ? button("Verify again", "verify") : null,
    canStart && verb !== "repair" && migration.verify.state === "differences" ? button("Verify and repair", "repair") : null,
    forcedButton(migration),
    phase === "source_only" ? [button("Edit…", "edit"), button("Delete…", "delete")] : null,
    phase === "target_primary" ? button("Reverse…", "reverse", back) : back ? button(`Back to ${words(back)}…`, "switch", back) : null,
    phase === "shadow_sync" || phase === "target_primary" ? button("Cancel the migration…", "cancel", "source_only") : null);
}

/** At most five by name: a migration may move thousands. */
function scope({ phase, tenants, tables, health }: Migration): string {
  const some = tenants.length === 0 ? "All tenants." :
    `Tenants: ${tenants.slice(0, 5).join(", ")}${tenants.length > 5 ? ` and ${count(tenants.length - 5)} more` : ""}.`;
  const without = tables.deny.length > 0 ? ` without ${tables.deny.join(", ")}` : "";
  return `The ${primaryOf(phase)} ${health?.served === false ? "is the primary" : "answers"}. ${some} Tables: ${tables.allow.join(", ")}${without}.`;
}

function timeline(audit: AuditEntry[], now: number): Element {
  const moods: Record<string, string> = { done: "calm", started: "busy" };
  return h("section", { "data-key": "timeline" }, h("h2", {}, "What was done"),
    audit.length === 0 ? h("p.quiet", {}, "Nothing yet.") :
    h("ol.timeline", {}, audit.map((entry) => h("li", { "data-mood": moods[entry.outcome] ?? "trouble" },
      h("time", { datetime: entry.at, title: entry.at }, ago(entry.at, now)),
      h("div", {}, h("strong", {}, entry.command),
        entry.to && entry.from ? ` ${words(entry.from)} → ${words(entry.to)}` : "", `: ${entry.outcome}`,
        h("span.quiet", {}, entry.by ? ` by ${entry.by}` : "",
          entry.wait_ms !== null && entry.held_requests > 0 ? `; ${plural(entry.held_requests, "request")} waited ${millis(entry.wait_ms)}` : "",
          entry.forced ? "; forced" : "", entry.reason ? `; ${entry.reason}` : ""),
        entry.error ? h("p", {}, entry.error) : null)))));
}

function pending({ owed, oldest_owed_seconds, phase }: Migration): string {
  const shadow = shadowOf(phase);
  if (shadow === null) return "";
  if (owed === 0) return ` No write is pending for the ${shadow}.`;
  return ` ${plural(owed, "write")} for the ${shadow} pending, the oldest for ${duration(oldest_owed_seconds)}.`;
}

function charts({ name, phase, job }: Migration, { samples }: History): Child {
  if (shadowOf(phase) === null) return null;
  const whole = (value: number): string => count(Math.round(value));
  return h("div.charts", { "data-key": "charts" },
    chart("Pending writes", samples, whole, [{ name: "", pick: (one) => one.owed.get(name) ?? 0 }]),
    job ? chart("Rows a second", samples, whole, [{ name: "", pick: (one) => one.rows.get(name) ?? null }]) : null);
}

export function migrationPage(
  snapshot: Snapshot, name: string, details: Details | null, history: History, now: number,
): Child[] {
  const back = h("nav", { "aria-label": "Way back", "data-key": "back" }, h("a", { href: "#/" }, "← All migrations"));
  const migration = snapshot.migrations.find((one) => one.name === name);
  if (!migration) {
    return [back, h("div.empty", {}, h("h1", {}, `There is no migration “${name}”`),
      h("p", {}, "It was deleted, or its name is misspelt."))];
  }
  const isOperator = snapshot.role === "operator";
  const state = standing(migration);
  const job = migration.job ?? snapshot.jobs.find((one) => one.migration === name);
  const ahead = details?.ahead;
  return [
    back,
    h("div.bar", { "data-key": "headline" }, h("h1", {}, migration.name),
      h("p", { "data-mood": state.mood }, h("span.dot", { "aria-hidden": "true" }), state.text)),
    stepper(migration.phase),
    h("p", { "data-key": "scope" }, scope(migration) + pending(migration)),
    isOperator ? buttons(migration) :
      h("p.quiet", { "data-key": "buttons" }, "Your token is a viewer’s: it shows everything and changes nothing."),
    healthSection(migration, now),
    details && atRiskSection(migration, details.atRisk, isOperator, now),
    rolloutOf(snapshot, name),
    jobSection(job, isOperator),
    ahead && ahead.gates.length > 0
      ? h("section", { "data-key": "gates" }, h("h2", {}, `Gates to ${words(ahead.to)}`), gates(ahead.gates)) : null,
    details && differences(details.job),
    details && rejectedSection(name, details.rejected, isOperator, now),
    readsSection(migration),
    charts(migration, history),
    timeline(details?.audit ?? [], now),
  ];
}
