// The table of migrations. The server searches, sorts and pages it.

import { useEffect, useRef } from "preact/hooks";

import { api } from "../api/client.js";
import type { Migration, Overview, Severity } from "../api/types.js";
import { ScopeDialog } from "../dialogs/scope.js";
import { countOf } from "../lib/findings.js";
import { PHASES, primaryOf } from "../lib/phases.js";
import { type Filter, links, queryOf, SEVERITIES } from "../lib/route.js";
import { count, plural, quoted, shorten } from "../lib/text.js";
import { copied, countOrNone, rpoOf, stateOf, syncOf, verified } from "../lib/wording.js";
import { useSession } from "../session.js";
import { CommandButton, DialogButton, Dot, MigrationLink, PhaseBadge, Table } from "./basics.js";
import { SelectionBar } from "./selection_bar.js";

export const PAGE_SIZE = 50;

const SEVERITY_NAMES: Record<Severity, string> =
  { down: "no database", trouble: "needs attention", busy: "in progress", ok: "fine", done: "moved" };

export interface ListProps {
  overview: Overview;
  filter: Filter;
  onFilter: (filter: Filter) => void;
  /** Names of migrations. A selection outlives a change of filter or page. */
  selection: ReadonlySet<string>;
  onSelect: (selection: ReadonlySet<string>) => void;
}

function Filters({ overview, filter, onFilter }: ListProps) {
  const search = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const focusOnSlash = (event: KeyboardEvent): void => {
      if (event.key !== "/" || (event.target as Element).closest("dialog, input[type=search]")) return;
      event.preventDefault();
      search.current?.focus();
    };
    document.addEventListener("keydown", focusOnSlash);
    return () => document.removeEventListener("keydown", focusOnSlash);
  }, []);
  const change = (part: Filter): void => onFilter({ ...filter, offset: 0, ...part });
  return <>
    <input type="search" ref={search} value={filter.q ?? ""} onInput={({ currentTarget }) => change({ q: currentTarget.value })}
      placeholder="Name, tenant or table (press /)" aria-label="Search migrations" />
    <select aria-label="Phase" value={filter.phase ?? ""}
      onChange={({ currentTarget }) => change({ phase: PHASES.find((one) => one === currentTarget.value) })}>
      <option value="">All phases</option>
      {PHASES.map((phase) => <option value={phase}>{phase}</option>)}
    </select>
    <select aria-label="State" value={filter.severity ?? ""}
      onChange={({ currentTarget }) => change({ severity: SEVERITIES.find((one) => one === currentTarget.value) })}>
      <option value="">All states</option>
      {SEVERITIES.map((one) => <option value={one}>{SEVERITY_NAMES[one]} ({count(countOf(overview, ({ severity }) => severity === one))})</option>)}
    </select>
  </>;
}

/** The server puts a tenant that the search found first. */
function tenantsOf({ name, tenants: [first], tenants_total = 0 }: Migration): string {
  if (first === undefined) return "all tenants";
  if (tenants_total > 1) return `${quoted(shorten(first, 22))} +${count(tenants_total - 1)}`;
  return first === name ? "" : quoted(shorten(first, 26));
}

function Row({ migration, isSelected, onToggle }: { migration: Migration; isSelected: boolean; onToggle: () => void }) {
  const { name, phase, owed, set_aside, health } = migration;
  const alarming = (value: number) => <td class={value > 0 ? "wide number warning" : "wide number"}>{countOrNone(value)}</td>;
  return (
    <tr data-severity={health.severity} class={isSelected ? "selected" : undefined}>
      {useSession().isOperator && <td><input type="checkbox" aria-label={`Select ${name}`} checked={isSelected} onChange={onToggle} /></td>}
      <th scope="row"><MigrationLink name={name} /><small title={migration.tenants[0]}>{tenantsOf(migration)}</small></th>
      <td><PhaseBadge phase={phase} /></td>
      {[primaryOf(phase), copied(migration), verified(migration), syncOf(migration)].map((text) => <td class="wide">{text}</td>)}
      {[rpoOf(migration), countOrNone(owed), countOrNone(health.at_risk)].map((text) => <td class="wide number">{text}</td>)}
      {alarming(set_aside)}
      {alarming(health.client_errors)}
      <td class="text state" data-severity={health.severity}><Dot severity={health.severity} />{stateOf(migration)}</td>
    </tr>
  );
}

function Rows({ overview: { migrations }, filter, selection, onSelect }: ListProps) {
  const toggle = (names: string[], isSelected: boolean): void => {
    const next = new Set(selection);
    for (const name of names) {
      if (isSelected) next.delete(name);
      else next.add(name);
    }
    onSelect(next);
  };
  const names = migrations.map(({ name }) => name);
  const selected = names.filter((name) => selection.has(name)).length;
  const head = (title: string, kind: string, sort?: Filter["sort"]) => (
    <th scope="col" class={kind} aria-sort={sort !== (filter.sort ?? "severity") ? undefined : kind.includes("number") ? "descending" : "ascending"}>
      {sort ? <a href={links.overview({ ...filter, sort, offset: 0 })}>{title}</a> : title}
    </th>
  );
  return (
    <Table label="Migrations" columns={[
      useSession().isOperator && (
        <td><input type="checkbox" aria-label="Select this page" checked={selected === names.length}
          indeterminate={selected > 0 && selected < names.length} onChange={() => toggle(names, selected === names.length)} /></td>
      ),
      head("Migration", "", "name"), head("Phase", "", "phase"), ...["Primary", "Copied", "Verified", "Sync"].map((title) => head(title, "wide")),
      head("RPO", "wide number"), head("Pending", "wide number", "pending"), head("At risk", "wide number"), head("Rejected", "wide number"),
      head("Errors", "wide number", "errors"), head("State", "", "severity"),
    ]}>
      {migrations.map((one) =>
        <Row key={one.name} migration={one} isSelected={selection.has(one.name)} onToggle={() => toggle([one.name], selection.has(one.name))} />)}
    </Table>
  );
}

function Pager({ overview: { total, migrations }, filter, selection, onSelect }: ListProps) {
  const { isOperator } = useSession();
  const offset = filter.offset ?? 0;
  if (total <= PAGE_SIZE && offset === 0) return null;
  const last = Math.max(0, Math.ceil(total / PAGE_SIZE) - 1) * PAGE_SIZE;
  const link = (text: string, to: number, exists: boolean) =>
    exists ? <a href={links.overview({ ...filter, offset: to })}>{text}</a> : <span class="quiet">{text}</span>;
  const selectAll = async (): Promise<string> => {
    const { names = [] } = await api.overview({ ...queryOf(filter), names: true, limit: 1 });
    onSelect(new Set([...selection, ...names]));
    return `Selected ${plural(names.length, "migration")}.`;
  };
  return (
    <nav class="bar" aria-label="Pages of migrations">
      <span>{migrations.length > 0 ? `${count(offset + 1)} to ${count(offset + migrations.length)} of ${count(total)}` : "This page is past the end."}</span>
      {isOperator && <CommandButton command={selectAll}>Select all {count(total)}</CommandButton>}
      {link("First", 0, offset > 0)}
      {link("Previous", Math.max(0, Math.min(offset - PAGE_SIZE, last)), offset > 0)}
      {link("Next", offset + PAGE_SIZE, offset < last)}
      {link("Last", last, offset < last)}
    </nav>
  );
}

function NoMigrations() {
  return (
    <div class="empty">
      <p>There are no migrations yet.</p>
      <p><a href={links.check}>Check both clusters</a>, then create one here or in a terminal:</p>
      <p><code>penumbra migration create NAME --tenant TENANT --table 'KEYSPACE.*'</code></p>
    </div>
  );
}

export function MigrationList(props: ListProps) {
  const { overview, filter, selection, onSelect } = props;
  const { isOperator } = useSession();
  const all = countOf(overview);
  const isFiltered = Boolean(filter.q || filter.phase || filter.severity || filter.rollout);
  // A link further up the page may have set the filter.
  const section = useRef<HTMLElement>(null);
  const view = links.overview({ ...filter, q: "" });
  useEffect(() => {
    if (view !== links.overview()) section.current?.scrollIntoView();
  }, [view]);
  return (
    <section ref={section}>
      <div class="bar">
        <h2>Migrations <span class="quiet">
          {isFiltered && `${count(overview.total)} of `}{count(all)}{filter.rollout ? `, in rollout ${filter.rollout}` : ""}
        </span></h2>
        {isFiltered && <a href={links.overview()}>Clear the filter</a>}
        <Filters {...props} />
        {isOperator && <DialogButton isMain={all === 0} dialog={<ScopeDialog />}>New migration</DialogButton>}
      </div>
      <Pager {...props} />
      {all === 0 ? <NoMigrations /> : overview.total === 0 ? <p class="empty">No migration matches.</p> : <Rows {...props} />}
      {isOperator && selection.size > 0 && <SelectionBar names={[...selection]} onClear={() => onSelect(new Set())} />}
    </section>
  );
}
