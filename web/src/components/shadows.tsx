// The overview's panel for a cluster that is a shadow: the failover to it, the way back to it, or its readiness.

import { api } from "../api/client.js";
import type { Overview, Shadow, Side } from "../api/types.js";
import { BulkChangeDialog } from "../dialogs/bulk.js";
import { FailoverDialog } from "../dialogs/failover.js";
import { RolloutDialog } from "../dialogs/rollout.js";
import { asError } from "../lib/hooks.js";
import { otherOf } from "../lib/phases.js";
import { count, plural } from "../lib/text.js";
import { failoverVerdict, type Verdict, wayBackVerdict } from "../lib/verdicts.js";
import { useSession } from "../session.js";
import { DialogButton } from "./basics.js";
import { Decision, Readiness } from "./decision.js";

/** Null for moves in their ordinary course, which have no panel. */
export function situationOf({ status }: Overview, shadow: Shadow): "outage" | "failed_over" | "standby" | null {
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

export function ShadowPanel({ overview, shadow }: { overview: Overview; shadow: Shadow }) {
  const { failover } = shadow;
  const { to } = failover;
  const situation = situationOf(overview, shadow);
  if (situation === "failed_over")
    return <Decision title="The way back" verdict={withShare(wayBackVerdict(failover), shadow)}><WayBackButton to={to} /></Decision>;
  const decision = (
    <Decision title="A failover now" verdict={withShare(failoverVerdict(failover), shadow)}>
      {overview.status.clusters[to].state === "up" &&
        <DialogButton isMain={situation === "outage" || failover.ready} dialog={<FailoverDialog to={to} />}>Fail over all to the {to}</DialogButton>}
    </Decision>
  );
  if (situation !== "standby") return situation && decision;
  const automatic = overview.status.serving?.automatic_failover;
  return (
    <section class="card" aria-label={`Standby on the ${to}`}>
      <Readiness outlook={failover} note={automatic && `the automatic failover is ${automatic}`} />
      {decision}
    </section>
  );
}
