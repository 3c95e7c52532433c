// The first page: problems, both clusters, rollouts, traffic, and the migrations.

import type { Overview } from "../api/types.js";
import { Buttons, DialogButton, Dot } from "../components/basics.js";
import { ClusterCard, PendingCard, PhasesCard } from "../components/cards.js";
import { Chart } from "../components/chart.js";
import { ErrorsByMigration } from "../components/errors.js";
import { FleetSection } from "../components/fleet.js";
import { STALE } from "../components/header.js";
import { type ListProps, MigrationList } from "../components/migration_list.js";
import { RolloutCard } from "../components/rollout_card.js";
import { FailoverDialog } from "../dialogs/failover.js";
import { countOf, currentRollouts, type Finding, hasJustFailedOver, headlineOf, problemsOf } from "../lib/findings.js";
import type { TrafficSample } from "../lib/history.js";
import { primaryOf, shadowOf, SIDES } from "../lib/phases.js";
import { words } from "../lib/text.js";

/** One button for each cluster that is up and is the shadow of a migration. */
function FailoverButtons({ overview }: { overview: Overview }) {
  return (
    <Buttons>{SIDES.map((side) => {
      const shadowed = overview.counts.filter(({ phase }) => shadowOf(phase) === side);
      const { clusters } = overview.status;
      return shadowed.length > 0 && clusters[side].state === "up" && (
        <DialogButton isMain={shadowed.some(({ phase }) => clusters[primaryOf(phase)].state !== "up")} dialog={<FailoverDialog to={side} />}>
          Fail over all to the {side}
        </DialogButton>
      );
    })}</Buttons>
  );
}

function Headline({ overview, isLive }: { overview: Overview; isLive: boolean }) {
  const first: Finding = isLive ? headlineOf(overview) : { severity: "down", text: STALE };
  const others = problemsOf(overview).filter(({ text }) => text !== first.text);
  const { serving, clusters } = overview.status;
  const isAllMoved = countOf(overview) > 0 && countOf(overview, ({ phase }) => phase !== "target_only") === 0;
  const line = ({ severity, text, link }: Finding) => <><Dot severity={severity} />{link ? <a href={link}>{text}</a> : text}</>;
  return (
    <div class="bar headline">
      <div>
        <h1 data-severity={first.severity}>{line(first)}</h1>
        {isLive && serving && serving.summary !== first.text && <p class="figure">{serving.summary}</p>}
        {isAllMoved && clusters.source.state !== "retired" && <p>Every migration is complete. Next: <code>penumbra finish</code></p>}
        {others.length > 0 && <ul class="findings">{others.map((one) => <li>{line(one)}</li>)}</ul>}
      </div>
      <FailoverButtons overview={overview} />
    </div>
  );
}

function TrafficCharts({ samples }: { samples: TrafficSample[] }) {
  return (
    <div class="cards">
      <Chart title="Requests per second" samples={samples} lines={[{ of: "requests", colour: "accent" }]} />
      <Chart title="Errors per second" samples={samples} lines={[{ of: "errors", colour: "trouble" }]} />
      <Chart title="Pending writes" samples={samples} lines={[{ of: "pending", colour: "accent" }]} />
      <Chart title="p99, ms" samples={samples}
        lines={[{ of: "source", colour: "second", label: "source" }, { of: "target", colour: "accent", label: "target" }]} />
    </div>
  );
}

export function OverviewPage({ traffic, isLive, ...list }: ListProps & { traffic: TrafficSample[]; isLive: boolean }) {
  const { overview } = list;
  const { status } = overview;
  const hasFleetProblems = Boolean(status.fleet?.problems.length);
  const isAfterFailover = hasJustFailedOver(overview);
  const rest = status.default_phase;
  const restIs = status.rest_migration ? `are in the migration ${status.rest_migration}`
    : shadowOf(rest) ? `are in ${words(rest)}` : `use only the ${primaryOf(rest)}`;
  return <>
    <Headline overview={overview} isLive={isLive} />
    <div class="cards">
      {SIDES.map((side) => <ClusterCard side={side} cluster={status.clusters[side]} />)}
      <PendingCard status={status} />
      <PhasesCard overview={overview} />
    </div>
    {hasFleetProblems && <FleetSection fleet={status.fleet} />}
    {!isAfterFailover && <ErrorsByMigration errors={overview.errors} />}
    {currentRollouts(overview).map((one) => <RolloutCard key={one.id} rollout={one} />)}
    <TrafficCharts samples={traffic} />
    {status.fleet && (
      <p class="quiet">Requests and errors are the leader’s. It serves every tenant that has a shadow; each proxy’s metrics have the rest.</p>
    )}
    <MigrationList {...list} />
    {isAfterFailover && <ErrorsByMigration errors={overview.errors} />}
    <p class="quiet">{countOf(overview) > 0 ? "All other tenants" : "All tenants"} and tables {restIs}.</p>
    {!hasFleetProblems && <FleetSection fleet={status.fleet} />}
  </>;
}
