// The overview's panel for a cluster that is a shadow: the failover to it, the way back to it, its readiness, or the next move.

import { api } from "../api/client.js";
import type { Overview, Shadow, Side } from "../api/types.js";
import { BulkChangeDialog } from "../dialogs/bulk.js";
import { FailoverDialog } from "../dialogs/failover.js";
import { RolloutDialog } from "../dialogs/rollout.js";
import { isActive } from "../lib/findings.js";
import { asError } from "../lib/hooks.js";
import { otherOf } from "../lib/phases.js";
import { links } from "../lib/route.js";
import { count, plural, shorten, words } from "../lib/text.js";
import { failoverVerdict, type Verdict, wayBackVerdict } from "../lib/verdicts.js";
import { useSession } from "../session.js";
import { DialogButton } from "./basics.js";
import { Decision, Readiness } from "./decision.js";

/** Null for moves in their ordinary course, which have no panel. */
function situationOf({ status }: Overview, shadow: Shadow): "outage" | "failed_over" | "standby" | null {
  if (status.clusters[otherOf(shadow.failover.to)].state !== "up") return "outage";
  if (shadow.failed_over > 0) return "failed_over";
  return shadow.standbys > 0 ? "standby" : null;
}

/** The server gives the worst verdict, which may be that of a few. */
function withShare(verdict: Verdict, { migration, migrations, not_ready }: Shadow): Verdict {
  if (not_ready === 0 || migrations === 1) return verdict;
  return { ...verdict, text: `${count(not_ready)} of ${plural(migrations, "migration")} not ready. ${migration}: ${verdict.text}` };
}

function WayBackButton({ to }: { to: Side }) {
  const { showDialog, failed } = useSession();
  const open = async (): Promise<void> => {
    const phase = to === "source" ? "target_primary" : "shadow_sync";
    const { names = [] } = await api.overview({ failed_over: true, phase, names: true, limit: 1 });
    showDialog(to === "source" ? <BulkChangeDialog names={names} verb="reverse" /> : <RolloutDialog names={names} phase={phase} />);
  };
  return (
    <button type="button" class="main" onClick={() => void open().catch((thrown: unknown) => failed(asError(thrown)))}>
      {to === "source" ? "Reverse to the source…" : "Switch back to the target…"}
    </button>
  );
}

function NeedsButton({ name, isMain }: { name: string; isMain: boolean }) {
  return <button type="button" class={isMain ? "main" : undefined} onClick={() => location.assign(links.migration(name))}>See what {shorten(name)} needs</button>;
}

export const hasPanel = (overview: Overview): boolean => overview.status.serving?.shadows?.some((one) => situationOf(overview, one)) ?? false;

/** Leads to the first listed migration that waits for an operator. A shadow's panel and an active rollout come first. */
export function NextMove({ overview, isMain }: { overview: Overview; isMain: boolean }) {
  const due = overview.migrations.find(({ health }) => !["wait", "job_watch", "rollout"].includes(health.next_action ?? "wait"));
  if (!due || hasPanel(overview) || overview.rollouts.some(isActive)) return null;
  const verdict: Verdict = { severity: "busy", word: words(due.health.next_action ?? ""), text: `\`${due.health.next_command ?? ""}\`` };
  return <Decision title="Next step" verdict={verdict}><NeedsButton name={due.name} isMain={isMain} /></Decision>;
}

/** The main button of a standby that is not ready leads to its remedy, and not to a failover. */
function FailoverDecision({ overview, shadow }: { overview: Overview; shadow: Shadow }) {
  const { failover, failover: { to, ready }, migration } = shadow;
  const situation = situationOf(overview, shadow);
  return (
    <Decision title="A failover now" verdict={withShare(failoverVerdict(failover, shadow.obstacles), shadow)}>
      {overview.status.clusters[to].state === "up" && <>
        {situation === "standby" && !ready && <NeedsButton name={migration} isMain />}
        <DialogButton isMain={situation === "outage" || (situation === "standby" && ready)} dialog={<FailoverDialog to={to} />}>
          Fail over all to the {to}
        </DialogButton>
      </>}
    </Decision>
  );
}

/** For the shadows that have no panel. A failover is no step of a move. */
export function FoldedFailovers({ overview }: { overview: Overview }) {
  const shadows = (overview.status.serving?.shadows ?? []).filter((one) => situationOf(overview, one) === null);
  if (!useSession().isOperator || shadows.length === 0) return null;
  return <details><summary>Other commands</summary>{shadows.map((one) => <FailoverDecision overview={overview} shadow={one} />)}</details>;
}

export function ShadowPanel({ overview, shadow }: { overview: Overview; shadow: Shadow }) {
  const { failover } = shadow;
  const { to } = failover;
  const situation = situationOf(overview, shadow);
  if (situation === "failed_over")
    return <Decision title="The way back" verdict={withShare(wayBackVerdict(failover, shadow.obstacles), shadow)}><WayBackButton to={to} /></Decision>;
  const decision = <FailoverDecision overview={overview} shadow={shadow} />;
  if (situation !== "standby") return situation && decision;
  const automatic = overview.status.serving?.automatic_failover;
  return (
    <section class="card" aria-label={`Standby on the ${to}`}>
      <Readiness outlook={failover} note={automatic && `the automatic failover is ${automatic}`} />
      {decision}
    </section>
  );
}
