// The last minutes of what changes, kept in the page: enough for a line that goes up or down.

import type { Snapshot } from "../api/api.js";

export interface Sample {
  at: number; requests: number; errors: number; pending: number; source: number | null; target: number | null;
  /** Of each migration that has any. */
  owed: Map<string, number>;
  rows: Map<string, number>;
}

const KEPT_MS = 300_000;

export class History {
  readonly samples: Sample[] = [];
  private last: { at: number; total: number; errors: number } | null = null;

  add({ status, migrations }: Snapshot, at: number): void {
    const { requests, journal, clusters } = status;
    const before = this.last;
    this.last = { at, total: requests.total, errors: requests.errors };
    if (before === null || at <= before.at) return;
    const seconds = (at - before.at) / 1000;
    this.samples.push({
      at,
      // A restart begins at 0 again.
      requests: Math.max(0, requests.total - before.total) / seconds,
      errors: Math.max(0, requests.errors - before.errors) / seconds,
      pending: journal.owed,
      source: clusters.source.latency?.p99_ms ?? null,
      target: clusters.target.latency?.p99_ms ?? null,
      owed: new Map(migrations.filter((one) => one.owed > 0).map((one) => [one.name, one.owed])),
      rows: new Map(migrations.flatMap((one) => (one.job ? [[one.name, one.job.progress.rows_per_second]] : []))),
    });
    while (this.samples[0] && at - this.samples[0].at > KEPT_MS) this.samples.shift();
  }
}
