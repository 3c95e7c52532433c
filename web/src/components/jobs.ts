// A migration's copy or verify: how far it is, what it found, and the orders that it takes while it runs.

import type { Difference, Job } from "../api/api.js";
import { type Child, h, table } from "../lib/dom.js";
import { shareOf } from "../model.js";
import { count, duration, plural, words } from "../lib/text.js";

function speed({ progress }: Job): string {
  const { rows, rows_expected, rows_per_second, bytes_per_second, seconds_left, waits } = progress;
  return [
    rows_expected ? `${count(rows)} of about ${plural(rows_expected, "row")}` : plural(rows, "row"),
    `${plural(Math.round(rows_per_second), "row")} a second`,
    bytes_per_second ? `${(bytes_per_second / 2 ** 20).toFixed(1)} MiB read a second` : "",
    seconds_left === null ? "" : `${duration(seconds_left)} left`,
    waits === null ? "" : `waits: ${waits}`,
  ].filter(Boolean).join(", ");
}

function order(text: string, verb: string, job: Job): Element {
  return h("button", { type: "button", "data-act": verb, "data-job": job.id }, text);
}

function field(label: string, name: string, value: number | null, most: number | null): Element {
  return h("label", {}, label,
    h("input", { name, type: "number", min: 0, max: most, step: 1, inputmode: "numeric", value, placeholder: "as the settings say" }));
}

function controls(job: Job): Child {
  return [
    h("div.buttons", {}, job.paused ? order("Resume", "resume", job) : order("Pause", "pause", job), order("Stop", "stop", job)),
    h("form.row", { id: "pace", "data-job": job.id },
      field("Rows a second (0: no bound)", "rows_per_second", job.pace.rows_per_second, null),
      field("Token ranges at once (0: no bound)", "parallelism", job.pace.parallelism, 64),
      h("button", { type: "submit" }, "Set the pace")),
  ];
}

function outcome({ kind, state, result, error }: Job): string {
  if (state === "failed") return `failed: ${error ?? "the log says more"}`;
  if (state === "cancelled")
    return kind === "copy" ? "stopped; the next copy goes on where it ended" : "stopped; the next verify begins anew";
  return [
    plural(result.rows, "row"),
    kind === "verify" ? plural(result.differences, "difference") : "",
    result.repaired > 0 ? `${count(result.repaired)} repaired` : "",
    result.newer_on_shadow > 0 ? `${count(result.newer_on_shadow)} newer on the shadow` : "",
    result.rejected > 0 ? `${plural(result.rejected, "write")} rejected` : "",
    result.unread > 0 ? plural(result.unread, "place could", "places could") + " not be read" : "",
  ].filter(Boolean).join(", ");
}

export function jobSection(job: Job | undefined, isOperator: boolean): Child {
  if (job === undefined) return null;
  const name = job.kind === "copy" ? "Copy" : "Verify";
  if (job.state !== "running") {
    const isGood = job.state === "done" && (job.kind === "copy" ? !job.result.rejected : job.result.differences === job.result.repaired);
    const keptNewer = isOperator && job.repair && !isGood && job.result.newer_on_shadow > 0;
    return h("section.card", { "data-key": "job", "data-mood": isGood ? "calm" : "trouble" },
      h("h2", {}, `Last job: ${job.kind}`), h("p", {}, h("span.dot", { "aria-hidden": "true" }), outcome(job)),
      keptNewer ? order("Discard the newer values", "discard", job) : null);
  }
  return h("section.card", { "data-key": "job", "data-mood": "busy" },
    h("h2", {}, `${name} ${job.paused ? "is paused" : "runs"}`),
    h("progress", { max: 100, value: Math.floor(shareOf(job) * 100), "aria-label": `${name}, percent` }),
    h("p", {}, speed(job)),
    isOperator ? controls(job) : null);
}

function cells(one: Difference): Element {
  return h("tr", {}, [one.table, one.key, one.column, words(one.kind), one.source, one.target].map((text) => h("td.value", {}, text)));
}

export function differences(job: Job | null): Child {
  const samples = job?.result.samples ?? [];
  if (job === null || samples.length === 0) return null;
  const { differences: all, repaired } = job.result;
  const shown = all > samples.length ? `; the first ${count(samples.length)}` : "";
  return h("section", { "data-key": "differences" },
    h("h2", {}, "Differences ", h("span.quiet", {}, `${count(all)}, ${count(repaired)} repaired${shown}`)),
    table("Differences", ["Table", "Key", "Column", "Kind", "Source", "Target"], samples.map(cells)));
}
