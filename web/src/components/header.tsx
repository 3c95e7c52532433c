import type { Overview } from "../api/types.js";
import { problemsOf } from "../lib/findings.js";
import { links, type Route } from "../lib/route.js";
import { build, duration, plural } from "../lib/text.js";
import { Dot } from "./basics.js";

const CONNECTIONS = { connecting: "connecting", live: "live", locked: "locked", lost: "no response; retrying" };
export type Connection = keyof typeof CONNECTIONS;

export const STALE = "Penumbra does not respond. This is the last known state";

export function Header({ route, overview, connection }: { route: Route; overview: Overview | undefined; connection: Connection }) {
  const tab = (href: string, text: string, pages: Route["page"][]) =>
    <a href={href} aria-current={pages.includes(route.page) ? "page" : undefined}>{text}</a>;
  const status = overview?.status;
  return (
    <header>
      <span class="brand"><img src="/icon.svg" alt="" width={24} height={24} />Penumbra</span>
      <nav aria-label="Pages">
        {tab(links.overview(), "Overview", ["overview", "migration"])}
        {tab(links.rollouts, "Rollouts", ["rollouts", "rollout"])}
        {tab(links.check, "Check", ["check"])}
      </nav>
      <span class="quiet about">{status && `${build(status.version, status.commit)} · up ${duration(status.uptime_seconds)} · CQL on ${status.listen}`}</span>
      <span class="connection" data-state={connection} role="status">{CONNECTIONS[connection]}</span>
    </header>
  );
}

/** The worst problem of the whole system, on the pages that show one part of it. */
export function ProblemStrip({ overview, isLive }: { overview: Overview; isLive: boolean }) {
  if (!isLive) return <p class="alert error"><Dot severity="trouble" />{STALE}</p>;
  const [worst, ...others] = problemsOf(overview);
  if (!worst) return null;
  return (
    <p class="alert" data-severity={worst.severity}>
      <Dot severity={worst.severity} />{worst.text}{others.length > 0 && `, and ${plural(others.length, "more problem")}`}.{" "}
      <a href={links.overview()}>See the overview</a>
    </p>
  );
}
