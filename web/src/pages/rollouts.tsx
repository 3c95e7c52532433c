// The list of rollouts, and one rollout with its waves and events.

import { useRef } from "preact/hooks";

import { api } from "../api/client.js";
import type { Migration, Rollout, Severity } from "../api/types.js";
import { Dot, ErrorBox, MigrationLink, Section, ServerText, Table } from "../components/basics.js";
import { ProgressByTable } from "../components/jobs.js";
import { RolloutCard, severityOf } from "../components/rollout_card.js";
import { isActive } from "../lib/findings.js";
import { POLL_MS, useLoad } from "../lib/hooks.js";
import { links } from "../lib/route.js";
import { ago, capitalised, count, duration } from "../lib/text.js";
import { changed, NONE } from "../lib/wording.js";
import { useSession } from "../session.js";

type RolloutEvent = NonNullable<Rollout["events"]>[number];

const EVENTS_SHOWN = 50;
const WAVES_BEHIND = 5;
const WAVES_SHOWN = 30;
const NAMES_SHOWN = 20;

export function RolloutsPage({ migrations }: { migrations: Migration[] }) {
  const { data, error } = useLoad(api.rollouts, [useSession().revision], POLL_MS);
  const rollouts = data?.rollouts ?? [];
  return <>
    <div class="bar headline"><h1>Rollouts</h1></div>
    {error && <ErrorBox error={error} />}
    {rollouts.filter(isActive).map((one) => <RolloutCard key={one.id} rollout={one} migrations={migrations} isMain />)}
    {rollouts.length > 0 && (
      <Table label="Rollouts" columns={["Rollout", "State", "Goal", "#Migrations done", "Started", "By", "Summary"]}>
        {rollouts.map((one) => (
          <tr key={one.id}>
            <th scope="row"><a href={links.rollout(one.id)}>Rollout {one.id}</a></th>
            <td><Dot severity={severityOf(one)} />{one.state}</td>
            <td>{one.until}</td>
            <td class="number">{count(one.migrations_done)} of {count(one.migrations_total)}</td>
            <td>{ago(one.created_at)}</td><td>{one.by ?? NONE}</td><td class="text"><ServerText text={one.summary} /></td>
          </tr>
        ))}
      </Table>
    )}
    {data && rollouts.length === 0 && (
      <p class="empty">There are no rollouts yet. Select migrations in the <a href={links.overview()}>overview</a>, or use <code>penumbra run</code>.</p>
    )}
  </>;
}

function Waves({ rollout, waves }: { rollout: Rollout; waves: NonNullable<Rollout["waves"]> }) {
  const first = Math.max(0, Math.min(rollout.waves_done - WAVES_BEHIND, waves.length - WAVES_SHOWN));
  const shown = waves.slice(first, first + WAVES_SHOWN);
  const stateOf = (wave: number): [Severity, string] => {
    if (wave < rollout.waves_done) return ["ok", "done"];
    if (wave > rollout.waves_done) return ["done", isActive(rollout) ? "waiting" : "not started"];
    return [severityOf(rollout), rollout.state === "running" ? rollout.stage : rollout.state];
  };
  return (
    <Section title="Waves" note={shown.length < waves.length ? `${first + 1} to ${first + shown.length} of ${count(waves.length)}` : ""}>
      <Table label="Waves" columns={["Wave", "State", "Migrations"]}>
        {shown.map(({ migrations, prepares }, at) => {
          const [severity, state] = stateOf(first + at);
          return (
            <tr key={first + at}>
              <th scope="row">{first + at + 1}</th>
              <td><Dot severity={severity} />{state}</td>
              <td class="text names">
                {prepares && <span>Copy and verify only:</span>}
                {migrations.slice(0, NAMES_SHOWN).map((name) => <MigrationLink name={name} />)}
                {migrations.length > NAMES_SHOWN && <span>and {count(migrations.length - NAMES_SHOWN)} more</span>}
              </td>
            </tr>
          );
        })}
      </Table>
    </Section>
  );
}

/** The tables of one of the wave's jobs. The other migrations have theirs on their own pages. */
function JobOfWave({ id }: { id: number }) {
  const { data: job, error } = useLoad(() => api.job(id), [id], POLL_MS);
  if (error) return <ErrorBox error={error} />;
  return job ? <Section title={`${capitalised(job.kind)} of ${job.migration}`}><ProgressByTable job={job} /></Section> : null;
}

function textOf({ summary, change, job }: RolloutEvent): string {
  if (change) return changed(change);
  return job ? `${capitalised(job.kind)} of ${job.migration}: ${job.state}, ${count(job.result.rows)} rows.` : capitalised(summary);
}

/** Newest first. Each request fetches only the events that are new. */
function useRolloutWithEvents(id: number) {
  const events = useRef<RolloutEvent[]>([]);
  return useLoad(async () => {
    const rollout = await api.rolloutEvents(id, events.current[0]?.number ?? 0);
    const added = (rollout.events ?? []).filter(({ number }) => number > (events.current[0]?.number ?? 0));
    events.current = [...added.reverse(), ...events.current].slice(0, EVENTS_SHOWN);
    return { ...rollout, events: events.current };
  }, [useSession().revision], POLL_MS);
}

export function RolloutPage({ id, migrations }: { id: number; migrations: Migration[] }) {
  const { data: rollout, error } = useRolloutWithEvents(id);
  const plan = useLoad(() => api.rolloutPlan(id), [Boolean(rollout)]);
  const problem = error ?? plan.error;
  const job = rollout?.members.find((one) => one.job !== null)?.job;
  return <>
    <div class="bar headline"><h1>Rollout {id}</h1>{rollout && <a href={links.overview({ rollout: id })}>List its migrations</a>}</div>
    {problem && <ErrorBox error={problem} />}
    {rollout && <>
      <p class="quiet">
        Started {ago(rollout.created_at)}{rollout.by && ` by ${rollout.by}`}.
        {rollout.soak_ms > 0 && ` Each wave soaks for ${duration(rollout.soak_ms / 1000)}.`}
        {isActive(rollout) && " The rollout continues if you close this page."}
      </p>
      <RolloutCard rollout={rollout} migrations={migrations} isMain />
      {typeof job === "number" && <JobOfWave id={job} />}
      {plan.data?.waves && <Waves rollout={rollout} waves={plan.data.waves} />}
      {rollout.events.length > 0 && (
        <Section title="Latest events">
          <ol class="timeline">{rollout.events.map((event) => <li key={event.number} class="untimed"><ServerText text={textOf(event)} /></li>)}</ol>
        </Section>
      )}
    </>}
  </>;
}
