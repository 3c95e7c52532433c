// The cards at the top of the overview.

import type { Cluster, Overview, Side, Status } from "../api/types.js";
import { countOf } from "../lib/findings.js";
import { PHASES } from "../lib/phases.js";
import { links } from "../lib/route.js";
import { capitalised, count, duration, millis, plural } from "../lib/text.js";
import { Dot } from "./basics.js";

const NODES_SHOWN = 5;

export function ClusterCard({ side, cluster }: { side: Side; cluster: Cluster }) {
  const { name, nodes, nodes_up, down, state, latency, scylla_version, release_version } = cluster;
  if (state === "retired") return <section class="card"><h2>{capitalised(side)}</h2><p><Dot severity="done" />retired</p></section>;
  const severity = state !== "up" ? "down" : nodes_up < nodes ? "trouble" : "ok";
  const figure = state !== "up" ? state : `${nodes_up < nodes ? `${count(nodes_up)} of ` : ""}${plural(nodes, "node")} up`;
  return (
    <section class="card" data-severity={severity}>
      <h2>{capitalised(side)}</h2>
      <p class="figure" data-severity={severity}><Dot severity={severity} />{figure}</p>
      {state === "replaced" && <p>A different cluster has its address. To use that one: <code>penumbra cluster adopt {side}</code></p>}
      {state === "up" && <p>{latency ? `p50 ${millis(latency.p50_ms)}, p99 ${millis(latency.p99_ms)}` : "No recent requests"}</p>}
      <p class="quiet">{name}, {scylla_version ? `ScyllaDB ${scylla_version}` : `Cassandra ${release_version}`}</p>
      {down.slice(0, NODES_SHOWN).map(({ node, why }) => <p key={node}>{why.includes(node) ? why : `${node}: ${why}`}</p>)}
    </section>
  );
}

export function PendingCard({ status: { journal, fleet } }: { status: Status }) {
  const isUnknown = (fleet?.journals.length ?? 0) > 0;
  const known = journal.owed === 0 ? "none" : count(journal.owed);
  const severity = isUnknown || journal.set_aside > 0 ? "trouble" : journal.owed > 0 ? "busy" : "ok";
  return (
    <section class="card" data-severity={severity}>
      <h2>Pending writes</h2>
      <p class="figure"><Dot severity={severity} />{isUnknown ? "unknown" : known}</p>
      {isUnknown && <p>A journal is missing. The leader has {known}.</p>}
      {journal.owed > 0 && <p>The oldest is {duration(journal.oldest_owed_seconds)} old.</p>}
      {journal.set_aside > 0 && <p>{count(journal.set_aside)} rejected: <code>penumbra rejected list</code></p>}
      {journal.owed > 0 && <p class="quiet">In the journal, to be replayed</p>}
    </section>
  );
}

export function PhasesCard({ overview }: { overview: Overview }) {
  const all = countOf(overview);
  return (
    <section class="card">
      <h2>Migrations by phase</h2>
      <ul class="bars">{PHASES.map((phase) => {
        const found = countOf(overview, (group) => group.phase === phase);
        return (
          <li key={phase}>
            <a href={links.overview({ phase })}>{phase}</a>
            <span class="track"><span data-phase={phase} style={{ width: `${100 * found / Math.max(all, 1)}%` }} /></span>
            <span class="number">{count(found)}</span>
          </li>
        );
      })}</ul>
    </section>
  );
}
