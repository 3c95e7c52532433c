// Commands for several migrations that the API takes one at a time. A refusal of one does not stop the others.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";

import { api, ApiError } from "../api/client.js";
import type { Expectation, Severity } from "../api/types.js";
import { Dot, ServerText, Table } from "../components/basics.js";
import { asError } from "../lib/hooks.js";
import { capitalised, count, listed, plural, shorten } from "../lib/text.js";
import { useSession } from "../session.js";
import { FINAL } from "./change.js";
import { Dialog, useConfirmation, Waiting } from "./dialog.js";

const ROWS_SHOWN = 200;

interface Outcome { name: string; isOk: boolean; text: string }
type Step = (name: string) => Promise<string>;

/** Runs a step for each name in turn. It stops when the dialog closes. */
function useSeries(): [Outcome[] | null, (names: string[], step: Step) => Promise<Outcome[]>] {
  const [outcomes, setOutcomes] = useState<Outcome[] | null>(null);
  const isOpen = useRef(true);
  // Preact cleans up a plain effect only after the next paint. Another step could start before that.
  useLayoutEffect(() => () => { isOpen.current = false; }, []);
  return [outcomes, async (names, step) => {
    const ended: Outcome[] = [];
    setOutcomes([]);
    for (const name of names) {
      if (!isOpen.current) break;
      ended.push(await step(name).then((text) => ({ name, isOk: true, text }), (thrown: unknown) => {
        const { message } = asError(thrown);
        return { name, isOk: false, text: thrown instanceof ApiError ? message : `no response: ${message}` };
      }));
      setOutcomes([...ended]);
    }
    return ended;
  }];
}

function Outcomes({ label, outcomes, refused }: { label: string; outcomes: Outcome[]; refused: Severity }) {
  return <>
    <Table label={label} columns={["Migration", label]}>
      {[...outcomes].sort((a, b) => Number(a.isOk) - Number(b.isOk)).slice(0, ROWS_SHOWN).map(({ name, isOk, text }) => (
        <tr key={name}>
          <th scope="row" title={name}>{shorten(name)}</th>
          <td class="text"><Dot severity={isOk ? "ok" : refused} /><ServerText text={text} /></td>
        </tr>
      ))}
    </Table>
    {outcomes.length > ROWS_SHOWN && <p class="quiet">The table has {ROWS_SHOWN} of {count(outcomes.length)} rows, refusals first.</p>}
  </>;
}

/** The execution of a command. The dialog stays open afterwards if the server refused a migration. */
function useExecution(verb: string, names: string[], step: Step) {
  const { succeeded } = useSession();
  const [outcomes, run] = useSeries();
  const command = async (): Promise<string | null> => {
    const ended = await run(names, step);
    const done = ended.filter(({ isOk }) => isOk).length;
    const news = `${capitalised(verb)}: the server accepted ${count(done)} of ${plural(names.length, "migration")}.`;
    if (done === names.length) return news;
    succeeded(news);
    return null;
  };
  const view = outcomes && <>
    {outcomes.length < names.length && <Waiting>Sent {count(outcomes.length)} of {count(names.length)}. Closing this dialog stops the rest.</Waiting>}
    <Outcomes label="Result" outcomes={outcomes} refused="trouble" />
  </>;
  return { command, view };
}

export function BulkChangeDialog({ names, verb }: { names: string[]; verb: "reverse" | "complete" | "cancel" }) {
  const [checked, check] = useSeries();
  const shown = useRef(new Map<string, Expectation>());
  useEffect(() => void check(names, async (name) => {
    const { from, to, gates, expect = null } = await api.change(name, { verb }, { dry_run: true });
    shown.current.set(name, expect);
    const closed = gates.find(({ passed }) => !passed);
    if (closed) throw new ApiError(409, { error: { code: "conflict", message: `the gate “${closed.gate}” is closed: ${closed.detail}` } });
    return `${from} → ${to}`;
  }), []);
  const isChecked = checked?.length === names.length;
  const ready = (checked ?? []).filter(({ isOk }) => isOk).map(({ name }) => name);
  const [confirmation, isConfirmed] = useConfirmation(ready);
  const { command, view } = useExecution(verb, ready, async (name) =>
    `now in ${(await api.change(name, { verb }, { expect: shown.current.get(name) ?? null })).to}`);
  const submit = isChecked && ready.length > 0 && !view
    ? { label: `${capitalised(verb)} ${plural(ready.length, "migration")}`, isEnabled: isConfirmed, command } : null;
  return (
    <Dialog title={`${capitalised(verb)} ${plural(names.length, "migration")}`} submit={submit}>
      {view ?? <>
        <Waiting>{isChecked
          ? `${count(ready.length)} of ${count(names.length)} passed the dry run. Only these will change.`
          : `Checking the gates: ${count(checked?.length ?? 0)} of ${count(names.length)}…`}</Waiting>
        {verb === "complete" && <p class="error">{FINAL}</p>}
        <Outcomes label="Dry run" outcomes={checked ?? []} refused="busy" />
        {submit && confirmation}
      </>}
    </Dialog>
  );
}

export function BulkJobDialog({ names, kind }: { names: string[]; kind: "copy" | "verify" }) {
  const { command, view } = useExecution(kind, names, async (name) => {
    const answer = await api[kind](name);
    return "id" in answer ? `started as job ${answer.id}` : answer.summary;
  });
  const title = `${capitalised(kind)} ${plural(names.length, "migration")}`;
  return (
    <Dialog title={title} submit={view ? null : { label: title, isEnabled: true, command }}>
      {view ?? <p>Penumbra starts a {kind} for {listed(names, 30)}.</p>}
    </Dialog>
  );
}
