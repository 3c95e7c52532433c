// The dialog before a change of phase: a dry run, its gates, and the migration's name as confirmation.

import { useState } from "preact/hooks";

import { api, ApiError, type ChangeCommand } from "../api/client.js";
import type { Change } from "../api/types.js";
import { ErrorBox } from "../components/basics.js";
import { Gates } from "../components/gates.js";
import { useLoad } from "../lib/hooks.js";
import { capitalised, plural } from "../lib/text.js";
import { changed } from "../lib/wording.js";
import { Dialog, Field, useConfirmation, Waiting } from "./dialog.js";

const LEFT_SHOWN = 20;

export const FINAL = "This cannot be reversed: the source gets no more writes.";

function LeftOnSource({ change: { left_on_source: left = [] } }: { change: Change }) {
  return left.length === 0 ? null : <>
    <p>Rows stay on the source in {plural(left.length, "place")}:</p>
    <ul>{left.slice(0, LEFT_SHOWN).map(({ table, why }) => <li>{table ?? "all tables"}: {why}</li>)}</ul>
  </>;
}

export function ChangeDialog({ name, command }: { name: string; command: ChangeCommand }) {
  const { data: plan, error } = useLoad(() => api.change(name, command, { dry_run: true }), []);
  const [confirmation, isConfirmed] = useConfirmation([name]);
  const [reason, setReason] = useState("");
  const title = `${capitalised(command.verb)} ${name}`;
  const needsForce = plan?.gates.some(({ passed }) => !passed) ?? false;
  const submit = plan && {
    label: needsForce ? `${title} by force` : title,
    isEnabled: isConfirmed && (!needsForce || reason.trim() !== ""),
    command: () => api.change(name, command, { expect: plan.expect ?? null, ...(needsForce && { force: true, reason: reason.trim() }) }).then(changed),
  };
  return (
    <Dialog title={title} submit={submit ?? null}>
      {!plan && !error && <Waiting>Checking the gates…</Waiting>}
      {error instanceof ApiError && <Gates gates={error.problem.gates ?? []} />}
      {error && <ErrorBox error={error} />}
      {plan && <>
        <p>From {plan.from} to {plan.to}. Penumbra holds its tenants’ requests briefly during the change.</p>
        {command.verb === "complete" && <p class="error">{FINAL}</p>}
        <Gates gates={plan.gates} />
        <LeftOnSource change={plan} />
        {needsForce && <Field label="Reason to pass the closed gates, for the audit log" value={reason} onValue={setReason} />}
        {confirmation}
      </>}
    </Dialog>
  );
}
