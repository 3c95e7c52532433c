// The modal dialog and its fields.

import type { ComponentChildren, InputHTMLAttributes, JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

import { ErrorBox } from "../components/basics.js";
import { asError } from "../lib/hooks.js";
import { useSession } from "../session.js";

export interface Submit {
  label: string;
  isEnabled: boolean;
  /** A sentence about the result closes the dialog. Null keeps it open. */
  command: () => Promise<string | null>;
}

/** Without `submit` the dialog can only be closed. A refusal of the command is shown inside it. */
export function Dialog({ title, submit, children }: { title: string; submit?: Submit | null; children: ComponentChildren }) {
  const { showDialog, succeeded, failed } = useSession();
  const element = useRef<HTMLDialogElement>(null);
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<Error | null>(null);

  useLayoutEffect(() => element.current?.showModal(), []);
  // The fields of most dialogs appear after a dry run.
  const hasSubmit = Boolean(submit);
  useLayoutEffect(() => element.current?.querySelector<HTMLElement>("input, textarea, select")?.focus(), [hasSubmit]);

  const run = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (!submit?.isEnabled || isBusy) return;
    setBusy(true);
    setError(null);
    try {
      const news = await submit.command();
      if (news === null) return;
      element.current?.close();
      succeeded(news);
    } catch (thrown) {
      if (element.current?.open) setError(asError(thrown));
      else failed(asError(thrown));
    } finally {
      setBusy(false);
    }
  };

  return (
    <dialog ref={element} aria-labelledby="dialog-title" onClose={() => showDialog(null)}>
      <form onSubmit={(event) => void run(event)}>
        <h2 id="dialog-title">{title}</h2>
        {children}
        {error && <ErrorBox error={error} />}
        <div class="buttons">
          <button type="button" onClick={() => element.current?.close()}>Close</button>
          {submit && <button type="submit" class="main" disabled={!submit.isEnabled} aria-disabled={isBusy || !submit.isEnabled}>{submit.label}</button>}
        </div>
      </form>
    </dialog>
  );
}

type FieldProps = { label: string; value: string; onValue: (value: string) => void } &
  Pick<InputHTMLAttributes, "min" | "max" | "step" | "placeholder" | "maxLength"> & ({ type?: "text" } | { type: "number" });

export function Field({ label, onValue, ...attributes }: FieldProps) {
  return (
    <label>{label}
      <input type="text" autocomplete="off" spellcheck={false} {...attributes} onInput={({ currentTarget }) => onValue(currentTarget.value)} />
    </label>
  );
}

export function Checkbox({ label, value, onValue }: { label: string; value: boolean; onValue: (value: boolean) => void }) {
  return <label class="check"><input type="checkbox" checked={value} onChange={({ currentTarget }) => onValue(currentTarget.checked)} />{label}</label>;
}

/** A field in which the operator must type `expected`, and whether that has happened. */
export function useTypedWord(label: string, expected: string): [JSX.Element, boolean] {
  const [typed, setTyped] = useState("");
  return [<Field label={label} value={typed} onValue={setTyped} />, typed.trim() === expected];
}

/** The operator confirms one migration by its name, and several by their number. */
export function useConfirmation(names: string[]): [JSX.Element, boolean] {
  const only = names.length === 1 ? names[0] : undefined;
  const label = only === undefined ? `Type ${names.length} to confirm the number of migrations` : "Type the migration’s name to confirm";
  return useTypedWord(label, only ?? String(names.length));
}

/** Asks for the migration's name before a command that cannot be undone. */
export function ConfirmDialog({ title, name, command, children }:
  { title: string; name: string; command: () => Promise<string>; children: ComponentChildren }) {
  const [confirmation, isConfirmed] = useConfirmation([name]);
  return <Dialog title={title} submit={{ label: title, isEnabled: isConfirmed, command }}><p>{children}</p>{confirmation}</Dialog>;
}

export function Waiting({ children }: { children: ComponentChildren }) {
  return <p role="status">{children}</p>;
}
