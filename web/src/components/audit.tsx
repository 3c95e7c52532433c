import type { AuditEntry, Severity } from "../api/types.js";
import { ago, dateOf, millis, plural } from "../lib/text.js";
import { Section, ServerText } from "./basics.js";

const SEVERITIES: Record<AuditEntry["outcome"], Severity> =
  { done: "ok", started: "busy", pending: "busy", stopped: "busy", refused: "trouble", failed: "trouble", interrupted: "trouble" };

function Entry({ entry }: { entry: AuditEntry }) {
  const { at, command, from, to, outcome, by, wait_ms, held_requests, forced, reason, error } = entry;
  const notes = [by && `by ${by}`, wait_ms !== null && held_requests > 0 && `${plural(held_requests, "request")} waited up to ${millis(wait_ms)}`,
    forced && "forced", reason].filter(Boolean);
  return (
    <li data-severity={SEVERITIES[outcome]}>
      <time dateTime={at} title={ago(at)}>{dateOf(at)}</time>
      <div>
        <strong>{command}</strong>{from && to && ` ${from} → ${to}`}: {outcome}{" "}
        <span class="quiet">{notes.join("; ")}</span>
        {error && <p><ServerText text={error} /></p>}
      </div>
    </li>
  );
}

export function AuditLog({ entries }: { entries: AuditEntry[] }) {
  return <Section title="Audit log"><ol class="timeline">{entries.map((entry) => <Entry entry={entry} />)}</ol></Section>;
}
