// The first page: problems, both clusters, rollouts, traffic, and the migrations.

import type { Overview } from "../api/types.js";
import { Dot } from "../components/basics.js";
import { ClusterCard, PendingCard, PhasesCard } from "../components/cards.js";
import { Charts } from "../components/charts.js";
import { ErrorsByMigration } from "../components/errors.js";
import { FleetSection } from "../components/fleet.js";
import { STALE } from "../components/header.js";
import { type ListProps, MigrationList } from "../components/migration_list.js";
import { RolloutCard } from "../components/rollout_card.js";
import { FoldedFailovers, hasPanel, NextMove, ShadowPanel } from "../components/shadows.js";
import { countOf, currentRollouts, type Finding, hasJustFailedOver, headlineOf, problemsOf } from "../lib/findings.js";
import { primaryOf, shadowOf, SIDES } from "../lib/phases.js";

function Headline({ overview, isLive }: { overview: Overview; isLive: boolean }) {
  const first: Finding = isLive ? headlineOf(overview) : { severity: "down", text: STALE };
  const others = problemsOf(overview).filter(({ text }) => text !== first.text);
  const { serving, clusters } = overview.status;
  const isAllMoved = countOf(overview) > 0 && countOf(overview, ({ phase }) => phase !== "target_only") === 0;
  const line = ({ severity, text, link }: Finding) => <><Dot severity={severity} />{link ? <a href={link}>{text}</a> : text}</>;
  return (
    <div class="headline">
      <h1 data-severity={first.severity}>{line(first)}</h1>
      {isLive && serving && serving.summary !== first.text && <p class="figure">{serving.summary}</p>}
      {isAllMoved && clusters.source.state !== "retired" && <p>Every migration is complete. Next: <code>penumbra finish</code></p>}
      {others.length > 0 && <ul class="findings">{others.map((one) => <li>{line(one)}</li>)}</ul>}
    </div>
  );
}

export function OverviewPage({ isLive, ...list }: ListProps & { isLive: boolean }) {
  const { overview } = list;
  const { status } = overview;
  const hasFleetProblems = Boolean(status.fleet?.problems.length);
  const areErrorsExplained = hasJustFailedOver(overview) || countOf(overview, ({ severity }) => severity === "down") > 0;
  // A selection and a shadow's panel have their own main buttons.
  const isMain = list.selection.size === 0 && !hasPanel(overview);
  const rest = status.default_phase;
  const restIs = status.rest_migration ? `are in the migration ${status.rest_migration}`
    : shadowOf(rest) ? `are in ${rest}` : `use only the ${primaryOf(rest)}`;
  return <>
    <Headline overview={overview} isLive={isLive} />
    {isLive && status.serving?.shadows?.map((one) => <ShadowPanel key={one.failover.to} overview={overview} shadow={one} />)}
    {isLive && <NextMove overview={overview} isMain={isMain} />}
    {isLive && <FoldedFailovers overview={overview} />}
    <div class="cards">
      {SIDES.map((side) => <ClusterCard side={side} cluster={status.clusters[side]} />)}
      <PendingCard status={status} />
      {countOf(overview) > 1 && <PhasesCard overview={overview} />}
    </div>
    {hasFleetProblems && <FleetSection fleet={status.fleet} />}
    {currentRollouts(overview).map((one) => <RolloutCard key={one.id} rollout={one} migrations={overview.migrations} isMain={isMain} />)}
    <Charts titles={["Requests per second", "Errors per second", "Pending writes", "p99, ms"]} />
    {!areErrorsExplained && <ErrorsByMigration errors={overview.errors} />}
    <MigrationList {...list} />
    {areErrorsExplained && <ErrorsByMigration errors={overview.errors} />}
    <p class="quiet">{countOf(overview) > 0 ? "All other tenants" : "All tenants"} and tables {restIs}.</p>
    {!hasFleetProblems && <FleetSection fleet={status.fleet} />}
  </>;
}
