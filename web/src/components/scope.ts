// The dialog that makes a migration or edits one: a dry run names the tables before anything is stored.

import { api, ApiError, type Draft, type Migration, type Scope } from "../api/api.js";
import { ask, type Fields, input } from "./dialog.js";
import { type Child, h } from "../lib/dom.js";
import { count, plural } from "../lib/text.js";

/** Table patterns: one a line, or separated by commas. */
export const split = (text: string): string[] => text.split(/[\n,]/).map((one) => one.trim()).filter(Boolean);
/** One a line. A comma is part of the name. */
const tenantsOf = (text: string): string[] => text.split("\n").map((one) => one.trim()).filter(Boolean);

export function scopeOf(fields: Fields): Scope {
  return {
    tenants: tenantsOf(fields["tenants"] ?? ""),
    tables: { allow: split(fields["allow"] ?? ""), deny: split(fields["deny"] ?? "") },
  };
}

function fieldsOf({ name, tenants, tables }: Migration): Fields {
  return { name, tenants: tenants.join("\n"), allow: tables.allow.join("\n"), deny: tables.deny.join("\n") };
}

function lines(label: string, name: string, fields: Fields): Element {
  return h("label", {}, label, h("textarea", { name, rows: 3, spellcheck: "false" }, fields[name] ?? ""));
}

function some(names: string[]): string {
  const shown = names.slice(0, 30).join(", ");
  return names.length > 30 ? `${shown} and ${count(names.length - 30)} more` : shown;
}

function preview({ moves, leaves }: Draft): Child {
  return h("div", { role: "status" },
    h("p", {}, `It moves ${plural(moves.length, "table")}: ${some(moves)}`),
    leaves.length > 0 ? h("p.quiet", {}, `It leaves ${some(leaves.map(({ table, why }) => `${table} (${why})`))}`) : null);
}

/** Resolves with what was done, in words, or null where the dialog was left. */
export async function shape(dialog: HTMLDialogElement, present: Migration | null): Promise<string | null> {
  const end = present ? "Save" : "Create";
  let fields: Fields = present ? fieldsOf(present) : {};
  let draft: Draft | null = null;
  let refusal = "";
  const store = (order: Scope & { dry_run: boolean }): Promise<Draft> =>
    present ? api.edit(present.name, order) : api.create(fields["name"] ?? "", order);
  for (;;) {
    const seen = fields, known = draft;
    const isSeen = (now: Fields): boolean => known !== null && JSON.stringify(now) === JSON.stringify(seen);
    const answer = await ask(dialog, {
      title: present ? `Edit ${present.name}` : "New migration",
      body: [
        present ? h("input", { type: "hidden", name: "name", value: present.name }) :
          input("Name", "name", { value: fields["name"] ?? "", required: true, maxlength: "64" }),
        lines("Tenants, one a line (none: all rows)", "tenants", fields),
        lines("Tables, such as shop.* (none: all tables)", "allow", fields),
        lines("Without these tables", "deny", fields),
        known ? preview(known) : null,
        refusal ? h("p.error", { role: "alert" }, refusal) : null,
      ],
      yes: (now) => ({ text: isSeen(now) ? end : "Show what it moves", isAllowed: !!now["name"] }),
    });
    if (answer === null) return null;
    const isFinal = isSeen(answer);
    fields = answer;
    refusal = "";
    try {
      draft = await store({ ...scopeOf(fields), dry_run: !isFinal });
      if (isFinal) return `${draft.name} was ${present ? "changed" : "made"}`;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      draft = null;
      refusal = error.message;
    }
    if (!dialog.open) return null;
  }
}
