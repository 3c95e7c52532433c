// A question in the page's one dialog. It stays open after the answer, so that what follows can be said there.

import { type Child, h } from "../lib/dom.js";

export type Fields = Record<string, string>;
export interface Yes { text: string; isAllowed: boolean }
export interface Question {
  title: string;
  body: Child;
  /** The button that goes on, by what the fields hold. Null: there is nothing to agree to. */
  yes: ((fields: Fields) => Yes) | null;
}

function fieldsOf(form: HTMLFormElement): Fields {
  return Object.fromEntries(Array.from(new FormData(form)).map(([name, value]) => [name, typeof value === "string" ? value.trim() : ""]));
}

/** Says what is under way while there is nothing to answer yet. */
export function busy(dialog: HTMLDialogElement, title: string, text: string): void {
  dialog.replaceChildren(h("h2", { id: "dialog-title" }, title), h("p", { role: "status" }, text));
  if (!dialog.open) dialog.showModal();
}

/** The fields once they are submitted; null where the dialog was left. */
export async function ask(dialog: HTMLDialogElement, { title, body, yes }: Question): Promise<Fields | null> {
  const go = h("button.main", { type: "submit" }) as HTMLButtonElement;
  const leave = h("button", { type: "button" }, yes === null ? "Close" : "Leave it") as HTMLButtonElement;
  const form = h("form", {}, h("h2", { id: "dialog-title" }, title), body,
    h("div.buttons", {}, leave, yes === null ? null : go)) as HTMLFormElement;
  const look = (): void => {
    if (yes === null) return;
    const { text, isAllowed } = yes(fieldsOf(form));
    go.textContent = text;
    go.disabled = !isAllowed;
  };
  look();
  form.addEventListener("input", look);
  dialog.replaceChildren(form);
  if (!dialog.open) dialog.showModal();
  (form.querySelector<HTMLElement>("input, textarea, select") ?? leave).focus();
  return new Promise((resolve) => {
    dialog.addEventListener("close", () => resolve(null), { once: true });
    leave.addEventListener("click", () => dialog.close());
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      if (go.disabled) return;
      go.disabled = true;
      resolve(fieldsOf(form));
    });
  });
}

/** Runs what asks in the dialog, and closes it behind that, unless the person has left it before. */
export async function asking<T>(dialog: HTMLDialogElement, questions: () => Promise<T>): Promise<T> {
  const left = new AbortController();
  dialog.addEventListener("close", () => left.abort(), { once: true });
  try {
    return await questions();
  } finally {
    if (!left.signal.aborted) dialog.close();
  }
}

export function input(label: string, name: string, more: Record<string, string | boolean> = {}): Element {
  return h("label", {}, label, h("input", { name, autocomplete: "off", spellcheck: "false", ...more }));
}

export const typedName = (): Element => input("Type the migration’s name to confirm", "typed");
