// The page: one stream of snapshots in, one view out, and the few things that a person can do.

import { act, setPace } from "./actions.js";
import { api, ApiError, type Change, type Check, type Migration, type Snapshot, token } from "./api/api.js";
import { fleetSection } from "./components/fleet.js";
import { checkPage } from "./pages/check.js";
import { h, show } from "./lib/dom.js";
import { History } from "./lib/history.js";
import { type Details, migrationPage } from "./pages/migration.js";
import { overview } from "./pages/overview.js";
import { watch } from "./api/stream.js";
import { duration } from "./lib/text.js";

const element = (id: string): HTMLElement => document.getElementById(id) as HTMLElement;
const main = element("main"), head = element("top"), news = element("news"), dialog = element("dialog") as HTMLDialogElement;

const AGAIN_MS = 1000;
const NEWS_MS = 15_000;

let snapshot: Snapshot | null = null;
let details: Details | null = null;
let check: Check | null = null;
let filter = "";
let connection: "live" | "lost" | "locked" = "live";
/** What went wrong, by what was tried. The next success of the same kind takes it away. */
const troubles = new Map<"order" | "page" | "stream", { message: string; remedy: string }>();
/** Orders that have no answer yet. */
const underWay = new Set<string>();
const history = new History();

function chosen(): string | null {
  const found = /^#\/migrations\/(.+)$/.exec(location.hash);
  try {
    return found?.[1] ? decodeURIComponent(found[1]) : null;
  } catch {
    return null;  // a typed address with a stray %
  }
}

const migrationChosen = (): Migration | undefined => snapshot?.migrations.find((one) => one.name === chosen());

function drawHead(): void {
  const status = snapshot?.status;
  const states = { live: "live", locked: "locked", lost: "no answer; trying again" };
  show(head, h("a.brand", { href: "#/" }, h("img", { src: "/icon.svg", alt: "", width: 24, height: 24 }), "Penumbra"),
    status ? h("span.quiet", {}, `${status.version}, up ${duration(status.uptime_seconds)}, serving ${status.listen}`) : null,
    h("a", { href: "#/check", "data-key": "check" }, "Check"),
    h("span.live", { "data-state": connection, role: "status", "data-key": "live" }, states[connection]));
}

function locked(): Element {
  return h("form.empty", { id: "unlock", "data-key": "unlock" }, h("h1", {}, "This Penumbra wants a token"),
    h("label", {}, "Token of a viewer or an operator",
      h("input", { name: "token", type: "password", autocomplete: "current-password", required: true })),
    token.get() ? h("p.error", { role: "alert" }, "The last one was not taken.") : null,
    h("button.main", { type: "submit" }, "Unlock"));
}

function draw(): void {
  drawHead();
  if (connection === "locked") {
    show(main, locked());
    return;
  }
  const refusal = troubles.get("stream");
  if (refusal instanceof ApiError && refusal.fleet) {
    // The last snapshot is stale, and no button would work.
    show(main, h("h1", { "data-mood": "trouble" }, h("span.dot", { "aria-hidden": "true" }), "The fleet has no leader"),
      h("p", { role: "alert" }, refusal.message), fleetSection(refusal.fleet));
    return;
  }
  if (!snapshot) return;
  const name = chosen();
  const now = Date.now();
  const isCheck = location.hash === "#/check";
  document.title = `${name ?? (isCheck ? "Check" : "Migrations")} · Penumbra`;
  show(main,
    Array.from(troubles, ([what, { message, remedy }]) => h("div.trouble", { role: "alert", "data-key": what },
      h("p.error", {}, message), remedy ? h("p", {}, `What to do: ${remedy}`) : null)),
    isCheck ? checkPage(check) :
    name ? migrationPage(snapshot, name, details?.name === name ? details : null, history, now) :
    overview(snapshot, history, filter, now, connection === "live"));
  for (const button of Array.from(main.querySelectorAll<HTMLElement>("[data-act]"))) {
    if (underWay.has(keyOf(button))) button.setAttribute("aria-disabled", "true");
  }
}

/** The gates to the next phase. The look before completing reads the source, so that is left to its dialog. */
async function gatesAhead({ name, next }: Migration): Promise<Change | null> {
  if (next === null || next === "target_only" || snapshot?.role !== "operator") return null;
  try {
    return await api.change(name, "switch", { to: next, dry_run: true });
  } catch (refused) {
    if (refused instanceof ApiError) return refused.change;
    throw refused;
  }
}

/** What the stream does not have: gates, audit log and rejected writes of the migration that is looked at. */
async function load(): Promise<void> {
  if (location.hash === "#/check") {
    check = null;
    draw();
    check = await api.check();
    troubles.delete("page");
    draw();
    return;
  }
  const migration = migrationChosen();
  if (!migration) return;
  const { name } = migration;
  const last = migration.job ?? snapshot?.jobs.find((one) => one.migration === name);
  const [audit, rejected, ahead, job, atRisk] = await Promise.all(
    [api.audit(name), api.rejected(name), gatesAhead(migration), last ? api.job(last.id) : null,
      migration.health?.at_risk_listed ? api.atRisk(name) : null]);
  if (chosen() !== name) return;
  details = { name, audit: audit.audit, rejected, ahead, job, atRisk: atRisk?.at_risk ?? [] };
  troubles.delete("page");
  draw();
}

function reload(): void {
  load().catch((error: unknown) => lost(error, "page"));
}

/** Changes whenever something is different that `load` asks for. */
function mark(migration: Migration | undefined): string {
  if (!migration) return "";
  const { name, phase, copy, verify, job, set_aside, owed, health } = migration;
  const found = [copy.state, copy.outdated, verify.state, verify.outdated, verify.finished_at];
  return JSON.stringify([name, phase, ...found, job?.id, job?.paused, set_aside, owed > 1000,
    health?.served, health?.sync === "unknown", health?.at_risk_listed]);
}

let clearing: ReturnType<typeof setTimeout> | undefined;
function tell(text: string): void {
  news.textContent = text;
  clearTimeout(clearing);
  clearing = setTimeout(() => { news.textContent = ""; }, NEWS_MS);
}

const keyOf = ({ dataset }: HTMLElement): string => [dataset["act"], dataset["job"], dataset["rollout"], location.hash].join(" ");

/** Shows what an order says, or what went wrong. A second click on the same button is not a second order. */
async function order(key: string, doing: () => Promise<string | null>): Promise<void> {
  if (underWay.has(key)) return;
  underWay.add(key);
  troubles.delete("order");
  draw();
  try {
    const said = await doing();
    if (said) tell(said);
  } catch (error) {
    troubles.set("order", error instanceof ApiError ? error : { message: String(error), remedy: "" });
  } finally {
    underWay.delete(key);
    draw();
  }
  reload();
}

document.addEventListener("click", (event) => {
  const button = event.target instanceof Element ? event.target.closest<HTMLElement>("button[data-act]") : null;
  const verb = button?.dataset["act"];
  if (!button || !verb) return;
  if (verb === "check") reload();
  else void order(keyOf(button), () => act(verb, button.dataset, { dialog, migration: migrationChosen() }));
});
document.addEventListener("input", (event) => {
  const input = event.target as HTMLInputElement;
  if (input.id !== "filter") return;
  filter = input.value;
  draw();
});
document.addEventListener("keydown", (event) => {
  const field = document.getElementById("filter");
  if (event.key !== "/" || !field || dialog.open || event.target instanceof HTMLInputElement) return;
  event.preventDefault();
  field.focus();
});
document.addEventListener("submit", (event) => {
  const form = event.target as HTMLFormElement;
  if (form.id === "unlock") {
    event.preventDefault();
    token.set((form.elements.namedItem("token") as HTMLInputElement).value.trim());
    void follow();
  } else if (form.id === "pace") {
    event.preventDefault();
    void order("pace", () => setPace(form));
  }
});
window.addEventListener("hashchange", () => {
  troubles.clear();
  draw();
  main.focus({ preventScroll: true });
  window.scrollTo(0, 0);
  reload();
});

function lost(error: unknown, what: "page" | "stream"): void {
  if (error instanceof ApiError && error.status === 401) connection = "locked";
  else if (error instanceof ApiError) troubles.set(what, error);
  // Everything else means that nothing answered. Only the stream knows when that is over.
  if (what === "stream" && connection !== "locked") connection = "lost";
  draw();
}

/** The stream, again and again; the head of the page says whether it lives. */
async function follow(): Promise<void> {
  try {
    await watch((next) => {
      const before = mark(migrationChosen());
      const isFirst = snapshot === null;
      snapshot = next;
      connection = "live";
      troubles.delete("stream");
      history.add(next, Date.now());
      draw();
      if (isFirst || before !== mark(migrationChosen())) reload();
    });
    connection = "lost";
    draw();
  } catch (error) {
    lost(error, "stream");
    if (connection === "locked") return;
  }
  setTimeout(() => void follow(), AGAIN_MS);
}

draw();
void follow();
