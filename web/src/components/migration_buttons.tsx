// The commands for one migration. The main button is the next step that the server names, and the others are folded.

import type { ComponentChild } from "preact";

import { api, type ChangeCommand } from "../api/client.js";
import type { Gate, Migration } from "../api/types.js";
import { ChangeDialog } from "../dialogs/change.js";
import { ConfirmDialog } from "../dialogs/dialog.js";
import { FailoverDialog } from "../dialogs/failover.js";
import { RolloutDialog } from "../dialogs/rollout.js";
import { EditDialog } from "../dialogs/scope.js";
import { PHASES, primaryOf, shadowOf } from "../lib/phases.js";
import { links } from "../lib/route.js";
import { failoverVerdict, gatesVerdict, type Verdict, wayBackVerdict } from "../lib/verdicts.js";
import { useSession } from "../session.js";
import { Buttons, CommandButton, DialogButton } from "./basics.js";
import { Decision } from "./decision.js";

const JOBS = {
  copy: "It writes the primary’s rows to the shadow. Applications go on.",
  verify: "It compares both clusters, and changes nothing.",
  repair: "It writes only to the shadow, and saves what it removes for undo.",
};

export type MainStep = "failover" | "switch" | "reverse" | "complete" | "discard_newer" | keyof typeof JOBS;

/** Null for a move that has to wait, or whose next step is in a section of its own. */
export function mainStepOf({ purpose, phase, health: { next_action: due, failed_over_at, failover, served } }: Migration): MainStep | null {
  if (due === "failover" || due === "switch" || due === "reverse" || due === "complete") return due;
  if (due === "copy" || due === "verify" || due === "repair" || due === "discard_newer") return due;
  if (!failover || !served) return null;
  if (failed_over_at) return phase === "target_primary" ? "reverse" : "switch";
  return purpose === "standby" ? "failover" : null;
}

/** Whether the main button is in the section of `action`. The way back and a ready standby's failover come first. */
export function isMainSection(migration: Migration, action: "job_resume" | "rejected" | "at_risk"): boolean {
  const step = mainStepOf(migration);
  return migration.health.next_action === action && (step === null || (step === "failover" && !migration.health.failover?.ready));
}

function decisionOf({ health: { failover, failed_over_at, obstacles } }: Migration, step: MainStep, gates: Gate[] | undefined): [string, Verdict] {
  if (step === "failover" && failover) return ["A failover now", failoverVerdict(failover, obstacles)];
  if (step === "copy" || step === "verify" || step === "repair") return ["Next step", { severity: "busy", word: step, text: JOBS[step] }];
  if (step === "discard_newer")
    return ["Next step", { severity: "trouble", word: "find the cause first", text: "A client bypassed Penumbra, or the primary lost a write." }];
  if (step === "complete")
    return ["Last step", { severity: "busy", word: "complete", text: "It cannot be reversed. The dialog checks its gates first." }];
  const title = failed_over_at ? "The way back" : "Next step";
  if (failed_over_at && failover && !(failover.ready && gates)) return [title, wayBackVerdict(failover, obstacles)];
  return [title, gates ? gatesVerdict(gates) : { severity: "busy", word: step, text: "The dialog checks its gates first." }];
}

/** Every command that the migration's state allows, by its step if it can be the main one. */
function commandsOf(migration: Migration, main: MainStep | null, isShadowUp: boolean): Record<string, ComponentChild> {
  const { name, phase, next, purpose, job, copy, verify, health: { next_action: due, failover, served } } = migration;
  const shadow = shadowOf(phase);
  const previous = PHASES[PHASES.indexOf(phase) - 1];
  const canStartJob = shadow !== null && job === null;
  const forward: ChangeCommand | null = next && (next === "target_only" ? { verb: "complete" } : { verb: "switch", to: next });
  const staysShadowed = next === "target_only" && (purpose === "standby" || due === "rollout");
  const needsChoice = due === "discard_newer" || due === "failover";

  const change = (text: string, command: ChangeCommand) =>
    <DialogButton isMain={main === command.verb && (command.verb !== "switch" || command.to === next)}
      dialog={<ChangeDialog name={name} command={command} />}>{text}</DialogButton>;
  const start = (text: string, step: MainStep, request: () => Promise<unknown>) =>
    <CommandButton isMain={main === step} command={() => request().then(() => `Started a ${step} of ${name}.`)}>{text}</CommandButton>;
  const discard = () => api.verify(name, { repair: true, discard_newer: true, expect: { [name]: { phase } } })
    .then(() => `Started a repair of ${name}.`);
  const remove = async (): Promise<string> => {
    await api.remove(name);
    location.hash = links.overview();
    return `Deleted ${name}.`;
  };

  return {
    switch: main === "switch" && forward && change(`Switch to ${next ?? ""}`, forward),
    complete: main === "complete" && change("Complete", { verb: "complete" }),
    copy: canStartJob && start(main === "copy" || copy.state === "none" ? "Copy" : "Copy again", "copy", () => api.copy(name)),
    verify: canStartJob && start(main === "verify" || verify.state === "none" ? "Verify" : "Verify again", "verify", () => api.verify(name)),
    repair: canStartJob && (main === "repair" || verify.state === "differences") && !needsChoice &&
      start("Verify and repair", "repair", () => api.verify(name, { repair: true })),
    discard_newer: main === "discard_newer" && (
      <DialogButton isMain dialog={
        <ConfirmDialog title="Discard values that are newer on the shadow" name={name} command={discard}>
          The repair replaces these values with the primary’s, and saves them in the undo log.
        </ConfirmDialog>
      }>Discard the newer values</DialogButton>
    ),
    rollout: primaryOf(phase) === "source" && <DialogButton dialog={<RolloutDialog names={[name]} phase={phase} />}>Roll out</DialogButton>,
    force: forward && job === null && main !== "switch" && main !== "complete" && !staysShadowed &&
      change(purpose === "standby" && failover?.ready ? `Switch to ${next ?? ""}` : "Pass closed gates", forward),
    reverse: phase === "target_primary" ? change("Reverse", { verb: "reverse" })
      : shadow && previous && change(`Back to ${previous}`, { verb: "switch", to: previous }),
    failover: shadow && isShadowUp && (
      <DialogButton isMain={main === "failover" && (!served || due === "failover" || Boolean(failover?.ready))}
        dialog={<FailoverDialog names={[name]} to={shadow} />}>Fail over to the {shadow}</DialogButton>
    ),
    cancel: (phase === "shadow_sync" || phase === "target_primary") && change("Cancel the migration", { verb: "cancel" }),
    edit: phase === "source_only" && <DialogButton dialog={<EditDialog name={name} />}>Edit</DialogButton>,
    delete: phase === "source_only" && (
      <DialogButton dialog={
        <ConfirmDialog title={`Delete ${name}`} name={name} command={remove}>Penumbra deletes this migration. No row changes.</ConfirmDialog>
      }>Delete</DialogButton>
    ),
  };
}

/** `gates` are those of the main step, if they are known. */
export function MigrationButtons({ migration, isShadowUp, gates }: { migration: Migration; isShadowUp: boolean; gates: Gate[] | undefined }) {
  const main = mainStepOf(migration);
  const commands = commandsOf(migration, main, isShadowUp);
  const others = Object.entries(commands).filter(([step, button]) => step !== main && button);
  const decision = main && decisionOf(migration, main, gates);
  return <>
    {decision && <Decision title={decision[0]} verdict={decision[1]}>{commands[main]}</Decision>}
    {!useSession().isOperator ? <p class="quiet">You have a viewer’s token, which cannot change anything.</p> : others.length > 0 && (
      <details><summary>Other commands</summary><Buttons>{others.map(([step, button]) => <span key={step}>{button}</span>)}</Buttons></details>
    )}
  </>;
}
