// What the buttons do: a request at once where it can be taken back, a dialog before it where it cannot.

import { api, type Migration, type RejectedReport, type Side } from "./api/api.js";
import { asking } from "./components/dialog.js";
import { failOver } from "./components/failover.js";
import { confirm, planRun, sure } from "./components/order.js";
import { shape } from "./components/scope.js";
import { plural } from "./lib/text.js";

export interface Around {
  dialog: HTMLDialogElement;
  migration: Migration | undefined;
}

function settled(verb: string, { done, failed }: RejectedReport): string {
  const first = failed[0];
  return `${verb}: ${plural(done.length, "write")}${first ? `; ${plural(failed.length, "write")} failed: ${first.error}` : ""}`;
}

const DROP = "Their cluster never gets them. Verify and repair mends what then differs.";
const DISCARD = "A writer may have bypassed Penumbra. The repair replaces these values, and saves them in the undo log.";
const CLEAR = "Penumbra deletes these entries for good. The clusters do not change.";
const DELETE = "Penumbra forgets this migration. No row is touched.";

/** Resolves with what was done, in words, or null where there is nothing to say. */
export async function act(verb: string, data: DOMStringMap, { dialog, migration }: Around): Promise<string | null> {
  if (verb === "create") return asking(dialog, () => shape(dialog, null));
  if (verb === "failover") return asking(dialog, () => failOver(dialog, migration?.name ?? null, data["to"] as Side));
  if (verb.startsWith("rollout-")) {
    const { id, state } = await api.orderRollout(Number(data["rollout"]), verb.slice("rollout-".length));
    return `rollout ${id} is ${state}`;
  }
  if (!migration) return null;
  const { name, phase } = migration;
  switch (verb) {
    case "copy":
    case "verify":
      await api.start(name, verb, {});
      return `${verb} of ${name} began`;
    case "repair":
      await api.start(name, "verify", { repair: true });
      return `verify of ${name} began, with repair`;
    case "discard":
      if (!(await asking(dialog, () => sure(dialog, name, "Discard values that are newer on the shadow", DISCARD)))) return null;
      await api.start(name, "verify", { repair: true, discard_newer: true });
      return `verify of ${name} began, with repair`;
    case "pause":
    case "resume":
    case "stop": {
      const { kind } = await api.orderJob(Number(data["job"]), verb);
      return `${kind} of ${name}: ${{ pause: "paused", resume: "goes on", stop: "stopped" }[verb]}`;
    }
    case "retry":
    case "resync":
      return settled(verb, await api.settle(name, verb, {}));
    case "drop":
      if (!(await asking(dialog, () => sure(dialog, name, "Drop all rejected writes", DROP)))) return null;
      return settled(verb, await api.settle(name, verb, { all: true, confirm: name }));
    case "drop-at-risk":
      if (!(await asking(dialog, () => sure(dialog, name, "Clear the at-risk list", CLEAR)))) return null;
      return `${plural((await api.dropAtRisk(name)).done, "write")} dropped from the at-risk list`;
    case "edit":
      return asking(dialog, () => shape(dialog, migration));
    case "delete":
      if (!(await asking(dialog, () => sure(dialog, name, `Delete ${name}`, DELETE)))) return null;
      await api.remove(name);
      location.hash = "#/";
      return `${name} was deleted`;
    case "run": {
      const order = await asking(dialog, () => planRun(dialog, name, phase));
      return order && `rollout ${(await api.startRollout(order)).id} began`;
    }
    default:
      return asking(dialog, () => confirm(dialog, { name, verb, to: data["to"] ?? "" }));
  }
}

/** Rows a second and ranges at once for the job that runs; a field that is left empty changes nothing. */
export async function setPace(form: HTMLFormElement): Promise<string> {
  const fields = new FormData(form);
  const number = (name: string): Record<string, number> => {
    const value = fields.get(name);
    return typeof value === "string" && value.trim() !== "" ? { [name]: Number(value) } : {};
  };
  const { kind, migration } = await api.pace(Number(form.dataset["job"]), { ...number("rows_per_second"), ...number("parallelism") });
  // The next snapshot fills in the pace that holds.
  form.reset();
  return `${kind} of ${migration} has a new pace`;
}
