// One rollout. The server takes its steps; the page shows them and can pause or cancel it.

import { api } from "../api/client.js";
import type { Migration, Rollout, Severity } from "../api/types.js";
import { Dialog } from "../dialogs/dialog.js";
import { isActive } from "../lib/findings.js";
import { links } from "../lib/route.js";
import { capitalised, count, duration, plural } from "../lib/text.js";
import { percentOf } from "../lib/wording.js";
import { Buttons, CommandButton, DialogButton, Dot, MigrationLink, ServerText } from "./basics.js";

type Member = Rollout["members"][number];

const MEMBERS_SHOWN = 12;
const STATES: Record<Rollout["state"], Severity> = { running: "busy", paused: "busy", done: "ok", stopped: "trouble", cancelled: "done" };
/** Worst first. */
const MEMBER_STATES: Record<Member["state"], Severity> = { failed: "trouble", returning: "trouble", moving: "busy", arrived: "ok" };

const rankOf = ({ state }: Member): number => Object.keys(MEMBER_STATES).indexOf(state);

export function severityOf(rollout: Rollout): Severity {
  return isActive(rollout) && rollout.stage === "reversing" ? "trouble" : STATES[rollout.state];
}

function soakLeft(rollout: Rollout): string {
  if (!isActive(rollout) || rollout.stage !== "soaking") return "";
  return `. The soak ends in ${duration(Math.max(0, Date.parse(rollout.stage_began_at) + rollout.soak_ms - Date.now()) / 1000)}`;
}

/** How far a moving migration is, from 0 to 1. Its copy and its verify count half each. */
function shareOf({ job, copy, verify }: Migration): number {
  const running = job?.progress.share ?? 0;
  if (job?.kind === "copy") return running / 2;
  if (job?.kind === "verify") return 0.5 + running / 2;
  return verify.state === "clean" ? 1 : copy.state === "done" ? 0.5 : 0;
}

function jobText({ job }: Migration): string | undefined {
  if (!job) return undefined;
  const percent = percentOf(job);
  const left = job.progress.seconds_left;
  return `${job.kind}${percent === null ? "" : ` ${percent} %`}${job.paused ? ", paused" : left === null ? "" : `, ${duration(left)} left`}`;
}

function Members({ members, moving }: { members: Member[]; moving: Migration[] }) {
  const jobs = new Map(moving.map((one) => [one.name, jobText(one)]));
  if (members.length === 0) return null;
  return (
    <ul class="members" aria-label="Migrations of the wave">
      {[...members].sort((a, b) => rankOf(a) - rankOf(b)).slice(0, MEMBERS_SHOWN).map(({ name, state, why, refusal }) => (
        <li key={name} class={why ? "explained" : undefined}>
          <Dot severity={MEMBER_STATES[state]} /><MigrationLink name={name} /> <span class="quiet">{jobs.get(name) ?? state}</span>
          {why && <>: <ServerText text={why} /></>}
          {refusal?.remedy && <span class="remedy">What to do: <ServerText text={refusal.remedy} /></span>}
        </li>
      ))}
      {members.length > MEMBERS_SHOWN && <li class="quiet">and {count(members.length - MEMBERS_SHOWN)} more</li>}
    </ul>
  );
}

function Controls({ rollout: { id, state }, isMain }: { rollout: Rollout; isMain: boolean }) {
  const command = (verb: "pause" | "resume" | "cancel") => async () => `Rollout ${id} is ${(await api.commandRollout(id, verb)).state}.`;
  const verb = state === "paused" ? "resume" : "pause";
  return (
    <Buttons>
      <CommandButton isMain={isMain && verb === "resume"} command={command(verb)}>{capitalised(verb)} the rollout</CommandButton>
      <DialogButton dialog={
        <Dialog title={`Cancel rollout ${id}`} submit={{ label: `Cancel rollout ${id}`, isEnabled: true, command: command("cancel") }}>
          <p>No further step begins. Its migrations stay in their phases, and running jobs continue.</p>
        </Dialog>
      }>Cancel the rollout</DialogButton>
    </Buttons>
  );
}

/** `migrations` are those that the page has loaded. The bar counts the others when they have arrived. `isMain` is for Resume. */
export function RolloutCard({ rollout, migrations, isMain = false }: { rollout: Rollout; migrations: Migration[]; isMain?: boolean }) {
  const { id, state, until, summary, members, migrations_done, migrations_total, waves_done, waves_total } = rollout;
  const severity = severityOf(rollout);
  const moving = isActive(rollout) ? migrations.filter(({ name }) => members.some((one) => one.name === name && one.state === "moving")) : [];
  const arrived = isActive(rollout) ? members.filter((one) => one.state === "arrived").length : 0;
  const done = moving.reduce((sum, one) => sum + shareOf(one), migrations_done + arrived);
  return (
    <section class="card" data-severity={severity} aria-label={`Rollout ${id}`}>
      <div class="bar">
        <h2><Dot severity={severity} /><a href={links.rollout(id)}>Rollout {id}</a> to {until}: {state}</h2>
        {isActive(rollout) && <Controls rollout={rollout} isMain={isMain} />}
      </div>
      <progress max={Math.max(migrations_total, 1)} value={done} aria-label={`Rollout ${id}, migrations done`} />
      <p class="split">
        <span><ServerText text={capitalised(summary)} />{soakLeft(rollout)}</span>
        <span class="quiet">{count(migrations_done)} of {plural(migrations_total, "migration")}, {count(waves_done)} of {plural(waves_total, "wave")} done</span>
      </p>
      {state !== "done" && <Members members={members} moving={moving} />}
    </section>
  );
}
