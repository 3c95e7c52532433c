// The main button of a state, beside its verdict.

import type { ComponentChildren } from "preact";

import type { Outlook } from "../api/types.js";
import { ago, capitalised, dateOf } from "../lib/text.js";
import type { Verdict } from "../lib/verdicts.js";
import { Buttons, Dot, ServerText } from "./basics.js";
import { ObstacleList } from "./gates.js";

/** A viewer sees the verdict alone, so `title` says what it is about. */
export function Decision({ title, verdict, children }: { title: string; verdict: Verdict; children: ComponentChildren }) {
  return (
    <div class="decision" data-severity={verdict.severity} role="group" aria-label={title}>
      <Buttons>{children}</Buttons>
      <p><strong>{title}: <span class="verdict">{verdict.word}</span></strong><ServerText text={verdict.text} /></p>
      {verdict.obstacles && <ObstacleList obstacles={verdict.obstacles} />}
    </div>
  );
}

export function Readiness({ outlook: { to, ready, since }, note }: { outlook: Outlook; note?: string | null | undefined }) {
  return <>
    <p class="figure">
      <Dot severity={ready ? "ok" : "trouble"} />The {to} is {ready ? "ready" : "not ready"} to take over{" "}
      <span class="quiet">since {dateOf(since)}, {ago(since)}</span>
    </p>
    {note && <p class="quiet">{capitalised(note)}.</p>}
  </>;
}
