// The words on a main button: what would happen if the operator pressed it.

import type { Gate, Obstacles, Outlook, Severity } from "../api/types.js";
import { capitalised, listed, plural, words } from "./text.js";

export interface Verdict { severity: Severity; word: string; text: string; obstacles?: Obstacles }

/** Worst first. None is red, because a verdict is not the cause of an outage. */
export const SEVERITY_OF = { not_copied: "trouble", unknown: "trouble", at_risk: "trouble", pending: "ok", safe: "ok", already: "done" } as const;

const CONSEQUENCES: Partial<Record<Outlook["verdict"], string>> = {
  safe: "No acknowledged write is lost.",
  pending: "No acknowledged write is lost. Requests wait until the pending writes are applied.",
  at_risk: "Some pending writes cannot be applied exactly. The failover lists them.",
};

/** The server's `detail` may end with the closed gates, which are easier to read as a list. */
function reasonsOf(detail: string, obstacles: Obstacles = []): Pick<Verdict, "text" | "obstacles"> {
  const [, lead] = /^(.*? is not ready:) /s.exec(detail) ?? [];
  return lead && obstacles.length > 0 ? { text: capitalised(lead), obstacles } : { text: `${capitalised(detail)}.` };
}

export function failoverVerdict({ verdict, detail }: Outlook, obstacles?: Obstacles): Verdict {
  // "A failover now: pending" would read as if one had begun.
  const word = verdict === "pending" ? "safe, with pending writes" : words(verdict);
  const text = CONSEQUENCES[verdict];
  return { severity: SEVERITY_OF[verdict], word, ...(text ? { text } : reasonsOf(detail, obstacles)) };
}

/** Of the planned switch that undoes a failover. Its dialog checks the gates. */
export function wayBackVerdict({ ready, detail, to }: Outlook, obstacles?: Obstacles): Verdict {
  return ready ? { severity: "ok", word: "ready", text: `The ${to} is back and verified.` }
    : { severity: "trouble", word: "not yet", ...reasonsOf(detail, obstacles) };
}

export function gatesVerdict(gates: Gate[]): Verdict {
  const closed = gates.filter(({ passed }) => !passed).map(({ gate }) => gate);
  return closed.length === 0 ? { severity: "ok", word: "all gates are open", text: "" }
    : { severity: "trouble", word: `${plural(closed.length, "gate is", "gates are")} closed`, text: listed(closed, 4) };
}
