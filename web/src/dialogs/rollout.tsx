// The dialog that starts a rollout. The server plans the waves again after each change of an option.

import { useState } from "preact/hooks";

import { api } from "../api/client.js";
import type { Phase, Rollout, RolloutRequest } from "../api/types.js";
import { ErrorBox } from "../components/basics.js";
import { Gates } from "../components/gates.js";
import { useLoad } from "../lib/hooks.js";
import { PHASES } from "../lib/phases.js";
import { count, listed, plural } from "../lib/text.js";
import { Checkbox, Dialog, Field, useConfirmation } from "./dialog.js";

const GOALS = ["shadow_async", "shadow_sync", "target_primary"] as const;
const WAVES_SHOWN = 3;

/** An empty field leaves the option to the server. */
const EMPTY_OPTIONS = {
  until: "target_primary" as (typeof GOALS)[number], wave: "", copyBatch: "", soakMinutes: "", allowedErrors: "", maxP99: "", windows: "",
  repair: false, wait: false,
};
type Options = typeof EMPTY_OPTIONS;

export function requestOf(migrations: string[], options: Options): RolloutRequest {
  const number = (text: string, factor = 1): number | null => (text === "" ? null : Math.round(Number(text) * factor));
  return {
    migrations, until: options.until, wave: number(options.wave), copy_batch: number(options.copyBatch),
    soak_ms: number(options.soakMinutes, 60_000), allowed_errors: number(options.allowedErrors), max_p99_ms: number(options.maxP99),
    windows: options.windows.split(/[\s,]+/).filter(Boolean), repair: options.repair, wait: options.wait,
  };
}

function Plan({ plan: { id, joined, waves = [], migrations_total, there_before, until } }: { plan: Rollout }) {
  if (joined) return <p role="status">Rollout {id} already moves these migrations. It keeps its own options.</p>;
  return (
    <div role="status">
      <p>
        {plural(migrations_total, "migration")} in {plural(waves.length, "wave")}.
        {there_before > 0 && ` Already in ${until} or beyond: ${count(there_before)}.`}
      </p>
      <ol>{waves.slice(0, WAVES_SHOWN).map((wave) => <li>{wave.prepares && "Copy and verify only: "}{listed(wave.migrations, 8)}</li>)}</ol>
      {waves.length > WAVES_SHOWN && <p class="quiet">{plural(waves.length - WAVES_SHOWN, "more wave follows", "more waves follow")}.</p>}
    </div>
  );
}

function FirstGates({ name, to }: { name: string; to: Phase }) {
  const { data, error } = useLoad(() => api.change(name, { verb: "switch", to }, { dry_run: true }), []);
  return <><h3>Gates to {to}</h3>{error ? <ErrorBox error={error} /> : data ? <Gates gates={data.gates} /> : <p>Checking the gates…</p>}</>;
}

/** `phase` is that of a single migration. */
export function RolloutDialog({ names, phase, onStarted }: { names: string[]; phase?: Phase; onStarted?: () => void }) {
  const [options, setOptions] = useState(EMPTY_OPTIONS);
  const [confirmation, isConfirmed] = useConfirmation(names);
  const request = requestOf(names, options);
  const { data: plan, error, isCurrent } = useLoad(() => api.startRollout({ ...request, dry_run: true }), [options]);
  const goals = GOALS.filter((goal) => !phase || PHASES.indexOf(goal) > PHASES.indexOf(phase));
  const bind = <Name extends keyof Options>(name: Name) =>
    ({ value: options[name], onValue: (value: Options[Name]) => setOptions((before) => ({ ...before, [name]: value })) });

  const command = async (): Promise<string> => {
    // A change of an option renews the plan, but not the gates of `phase` that are shown.
    const expect = phase ? Object.fromEntries(names.map((name) => [name, { phase }])) : plan?.expect ?? null;
    const { id } = await api.startRollout({ ...request, expect });
    onStarted?.();
    return id === 0 ? "The migrations are already in that phase." : `Rollout ${id} has started. It continues if you close this page.`;
  };
  const isEnabled = isConfirmed && isCurrent && !error && !plan?.joined && plan?.waves_total !== 0;
  return (
    <Dialog title={`Roll out ${names.length === 1 ? names.join() : plural(names.length, "migration")}`}
      submit={{ label: `Roll out to ${options.until}`, isEnabled, command }}>
      <p>The server copies, verifies and switches each wave. It reverses a wave that exceeds its limits during the soak.</p>
      <div class="fields">
        <label>Goal
          <select value={options.until}
            onChange={({ currentTarget }) => bind("until").onValue(GOALS.find((goal) => goal === currentTarget.value) ?? options.until)}>
            {goals.map((goal) => <option value={goal}>{goal}</option>)}
          </select>
        </label>
        {names.length > 1 && <>
          <Field label="Migrations in a wave" type="number" min={1} max={50} placeholder="5" {...bind("wave")} />
          <Field label="Migrations copied together" type="number" min={0} max={1000} placeholder="one wave" {...bind("copyBatch")} />
        </>}
        <Field label="Soak, in minutes" type="number" min={0} step="any" placeholder="no soak" {...bind("soakMinutes")} />
        <Field label="Errors allowed in a soak" type="number" min={0} placeholder="0" {...bind("allowedErrors")} />
        <Field label="p99 limit in a soak, in ms" type="number" min={0} placeholder="no limit" {...bind("maxP99")} />
        <Field label="Switch windows, in UTC" placeholder="such as 22:00-06:00" {...bind("windows")} />
      </div>
      <Checkbox label="Repair the differences that a verify finds" {...bind("repair")} />
      <Checkbox label="Wait at a closed gate instead of stopping" {...bind("wait")} />
      {error ? <ErrorBox error={error} /> : plan && (!phase || plan.joined) && <Plan plan={plan} />}
      {phase && goals[0] && <FirstGates name={names.join()} to={goals[0]} />}
      {confirmation}
    </Dialog>
  );
}
