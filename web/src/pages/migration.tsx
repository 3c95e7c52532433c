// One migration: its phase, health, job, gates, findings and audit log.

import { api, ApiError } from "../api/client.js";
import type { Gate, Migration, Overview, Phase } from "../api/types.js";
import { AuditLog } from "../components/audit.js";
import { Dot, ErrorBox, PhaseBadge, Section } from "../components/basics.js";
import { Charts } from "../components/charts.js";
import { Readiness } from "../components/decision.js";
import { Gates } from "../components/gates.js";
import { AtRiskSection, HealthCard } from "../components/health.js";
import { Differences, JobCard } from "../components/jobs.js";
import { isMainSection, mainStepOf, MigrationButtons } from "../components/migration_buttons.js";
import { ShadowReads } from "../components/reads.js";
import { RejectedSection } from "../components/rejected.js";
import { RolloutCard } from "../components/rollout_card.js";
import { POLL_MS, useLoad } from "../lib/hooks.js";
import { otherOf, PHASES, primaryOf } from "../lib/phases.js";
import { listed, quoted } from "../lib/text.js";
import { stateOf } from "../lib/wording.js";
import { useSession } from "../session.js";

function Steps({ phase }: { phase: Phase }) {
  const now = PHASES.indexOf(phase);
  return (
    <ol class="steps" aria-label="Phases">
      {PHASES.map((one, at) => <li class={at < now ? "past" : undefined} aria-current={at === now ? "step" : undefined}>{one}</li>)}
    </ol>
  );
}

export function Scope({ migration: { phase, purpose, tenants, tenants_total, tables } }: { migration: Migration }) {
  return (
    <p class="scope">
      {purpose === "standby" && <span>Standby in <PhaseBadge phase={phase} /></span>}
      <span>The {primaryOf(phase)} is the primary.</span>
      <span>Tenants: {tenants.length === 0 ? "all" : listed(tenants.map(quoted), 5, tenants_total)}</span>
      <span>Tables: {tables.allow.join(", ")}{tables.deny.length > 0 && ` except ${tables.deny.join(", ")}`}</span>
    </p>
  );
}

/** The phase whose gates the page shows. The gates before `complete` read the source, so only its dialog asks for them. */
function goalOf(migration: Migration): Phase | null {
  const { next, purpose, health: { served, failed_over_at, failover } } = migration;
  const step = mainStepOf(migration);
  if (!served || (failed_over_at && !failover?.ready)) return null;
  if (step === "reverse") return "shadow_sync";
  return next === "target_only" || (purpose === "standby" && step !== "switch") ? null : next;
}

async function gatesTo(name: string, to: Phase): Promise<{ to: Phase; gates: Gate[] }> {
  try {
    return await api.change(name, { verb: "switch", to }, { dry_run: true });
  } catch (error) {
    if (error instanceof ApiError && error.problem.gates) return { to, gates: error.problem.gates };
    throw error;
  }
}

/** Changes whenever the audit log, the gates or the lists of writes may have changed. */
function versionOf({ epoch, phase, copy, verify, job, set_aside, health }: Migration): unknown[] {
  return [epoch, phase, copy.state, verify.state, verify.outdated, verify.finished_at, job?.id, job?.paused, set_aside,
    health.served, health.sync, health.at_risk_listed, health.failover?.ready];
}

/** The latest rollout whose current wave has this migration. A move shows a finished one while its result holds. */
function rolloutOf({ rollouts }: Overview, { name, phase, purpose }: Migration) {
  const found = rollouts.find(({ members }) => members.some((one) => one.name === name));
  return found?.state === "done" && (phase !== found.until || purpose === "standby") ? undefined : found;
}

function Details({ overview, migration }: { overview: Overview; migration: Migration }) {
  const { isOperator, revision } = useSession();
  const { name, health } = migration;
  const version = [revision, ...versionOf(migration)];
  const lists = useLoad(() => Promise.all([api.audit(name), api.rejected(name), health.at_risk_listed > 0 ? api.atRisk(name) : null]), version);
  const goal = isOperator ? goalOf(migration) : null;
  const ahead = useLoad(async () => goal && gatesTo(name, goal), [goal, ...version]);
  const gates = ahead.isCurrent && ahead.data?.to === goal ? ahead.data.gates : undefined;
  const lastJob = useLoad(async () => {
    const id = migration.job?.id ?? (await api.jobsOf(name)).jobs[0]?.id;
    return id === undefined ? null : api.job(id);
  }, version, migration.job ? POLL_MS : null);
  const [audit, rejected, atRisk] = lists.data ?? [];
  const rollout = rolloutOf(overview, migration);
  const error = lists.error ?? lastJob.error ?? ahead.error;
  const isShadowUp = overview.status.clusters[otherOf(primaryOf(migration.phase))].state === "up";
  const isIncident = !health.served || health.failed_over_at !== null;
  const charts = <Charts titles={["Errors per second", "Pending writes", "Rows copied or verified per second"]} />;
  return <>
    <div class="bar headline"><h1>{name}</h1><p class="figure" data-severity={health.severity}><Dot severity={health.severity} />{stateOf(migration)}</p></div>
    <Scope migration={migration} />
    {migration.purpose !== "standby" ? <Steps phase={migration.phase} /> : health.failover && !health.failed_over_at && (
      <Readiness outlook={health.failover}
        note={health.served ? `the automatic failover is ${health.armed ? "armed" : `not armed: ${health.why_not_armed ?? ""}`}` : null} />
    )}
    <MigrationButtons migration={migration} isShadowUp={isShadowUp} gates={gates} />
    {error && <ErrorBox error={error} />}
    <HealthCard migration={migration} />
    <AtRiskSection migration={migration} entries={atRisk?.at_risk ?? []} />
    <RejectedSection name={name} total={rejected?.total ?? 0} entries={rejected?.set_aside ?? []} isMain={isMainSection(migration, "rejected")} />
    {isIncident && charts}
    {lastJob.data && <Differences job={lastJob.data} />}
    {rollout && <RolloutCard rollout={rollout} migrations={[migration]} />}
    {lastJob.data && <JobCard job={lastJob.data} isMain={isMainSection(migration, "job_resume")} />}
    {gates && <Section title={`Gates to ${goal ?? ""}`}><Gates gates={gates} /></Section>}
    {!isIncident && charts}
    <ShadowReads migration={migration} />
    {audit && <AuditLog entries={audit.audit} />}
  </>;
}

export function MigrationPage({ overview, name, wayBack }: { overview: Overview; name: string; wayBack: string }) {
  const [migration] = overview.migrations;
  return <>
    <p><a href={wayBack}>← All migrations</a></p>
    {migration
      ? <Details overview={overview} migration={migration} />
      : <div class="empty"><h1>There is no migration “{name}”</h1><p>It was deleted, or its name is misspelt.</p></div>}
  </>;
}
