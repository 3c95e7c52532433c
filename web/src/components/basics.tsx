import type { ComponentChild, ComponentChildren } from "preact";
import { useState } from "preact/hooks";

import { ApiError } from "../api/client.js";
import type { Phase, Severity } from "../api/types.js";
import { asError } from "../lib/hooks.js";
import { links } from "../lib/route.js";
import { shorten, withReadableTimes } from "../lib/text.js";
import { useSession } from "../session.js";

/** The text beside a dot must say the same as its colour. */
export function Dot({ severity }: { severity: Severity }) {
  return <span class="dot" data-severity={severity} aria-hidden="true" />;
}

export function PhaseBadge({ phase }: { phase: Phase }) {
  return <span class="phase" data-phase={phase}>{phase}</span>;
}

export function MigrationLink({ name }: { name: string }) {
  return <a href={links.migration(name)} title={name}>{shorten(name)}</a>;
}

/** The server puts commands between backticks. */
export function ServerText({ text }: { text: string }) {
  return <>{withReadableTimes(text).split("`").map((part, at) => (at % 2 === 1 ? <code>{part}</code> : part))}</>;
}

export function ErrorBox({ error }: { error: Error }) {
  const remedy = error instanceof ApiError ? error.problem.remedy : "Check the connection to Penumbra. A command may have been executed.";
  return (
    <div class="alert" role="alert">
      <p class="error"><ServerText text={error.message} /></p>
      {remedy && <p>What to do: <ServerText text={remedy} /></p>}
    </div>
  );
}

export function Section({ title, note, children }: { title: string; note?: string; children: ComponentChildren }) {
  return <section><h2>{title}{note && <> <span class="quiet">{note}</span></>}</h2>{children}</section>;
}

/** A title that begins with # is the title of a column of numbers. */
export function Table({ label, columns, children }: { label: string; columns: ComponentChild[]; children: ComponentChildren }) {
  const head = (column: ComponentChild): ComponentChild => {
    if (typeof column !== "string") return column;
    return column.startsWith("#") ? <th scope="col" class="number">{column.slice(1)}</th> : <th scope="col">{column}</th>;
  };
  // The region takes the focus, so the keyboard can scroll a wide table.
  return (
    <div class="scroll" tabIndex={0} role="region" aria-label={label}>
      <table><thead><tr>{columns.map(head)}</tr></thead><tbody>{children}</tbody></table>
    </div>
  );
}

interface ButtonProps { isMain?: boolean; children: ComponentChildren }

/** Runs a command that needs no confirmation. It ignores clicks until the command has ended. */
export function useCommand(): [boolean, (command: () => Promise<string>) => void] {
  const { succeeded, failed } = useSession();
  const [isBusy, setBusy] = useState(false);
  return [isBusy, (command) => {
    if (isBusy) return;
    setBusy(true);
    void command().then(succeeded, (thrown: unknown) => failed(asError(thrown))).finally(() => setBusy(false));
  }];
}

/** `command` resolves with a sentence about its result. */
export function CommandButton({ command, isMain, children }: ButtonProps & { command: () => Promise<string> }) {
  const [isBusy, run] = useCommand();
  return <button type="button" class={isMain ? "main" : undefined} aria-disabled={isBusy} onClick={() => run(command)}>{children}</button>;
}

export function DialogButton({ dialog, isMain, children }: ButtonProps & { dialog: ComponentChild }) {
  const { showDialog } = useSession();
  return <button type="button" class={isMain ? "main" : undefined} onClick={() => showDialog(dialog)}>{children}…</button>;
}

/** A viewer sees none of them. */
export function Buttons({ children }: { children: ComponentChildren }) {
  return useSession().isOperator ? <div class="buttons">{children}</div> : null;
}
