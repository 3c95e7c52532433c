"""Judges every verify of a fleet round. The fleet's own verifies count too, since their repairs could hide a loss."""

from __future__ import annotations

import itertools
from datetime import datetime
from typing import Any

from .at_risk import parse_key
from .commands import Operator
from .limits import Limits
from .model import Span
from .report import VERIFIES, Report
from .schema import Table

SHOWN_ROWS = 10


class Verifies:
    def __init__(self, operator: Operator, tables: list[Table], limits: Limits, report: Report) -> None:
        self._operator, self._report, self.limits = operator, report, limits
        self._tables = {table.name: table for table in tables}
        # Migrations in which a verify without repair found differences. They stay `unknown` until they are equal.
        self.differing: set[str] = set()

    def judge_ended(self) -> None:
        for job in self._operator.newly_ended_jobs():
            if job["kind"] == "verify":
                self.judge(job)

    def judge(self, job: Any) -> None:
        """`job` is a verify that has ended, as the admin API shows it."""
        name, result = job["migration"], job["result"]
        when = Span(_seconds(job["started_at"]), _seconds(job["finished_at"]) + 1)  # The API shows whole seconds.
        # A verify that ended early has no result. Only the counts of its tables show what it found.
        found = max(result["differences"], sum(table["differences"] for table in job.get("tables", [])))
        label = f"{name}: verify {job['id']}{' with repair' * job['repair']}"
        self._report.note(f"{label} is {job['state']} with {found} differences", subject=name)
        self._report.figures[VERIFIES] += 1
        unexplained = self._judge_samples(name, result["samples"], when)
        if (unnamed := found - len(result["samples"])) > 0:
            if self._any_row_may_differ(name, when):
                self._report.figures["differences without a key, where a limit applies"] += unnamed
            else:
                unexplained.append([f"{unnamed} differences without a key"])
        if unexplained:
            lines = itertools.chain.from_iterable(unexplained[:SHOWN_ROWS])
            self._report.violation(f"a difference that no limit explains: {label}", *lines)
        if job["state"] != "done":
            return
        if result["repaired"] >= found and not result["uncertain"]:
            self.differing.discard(name)
            self.limits.clusters_were_equal(name, when.first)
        elif not job["repair"]:
            self.differing.add(name)

    def _judge_samples(self, migration: str, samples: list[Any], when: Span) -> list[list[str]]:
        """Returns each row that no limit explains, with its history."""
        rows: dict[tuple[str, str], list[str]] = {}
        for sample in samples:
            text = "{table} ({key}) {column} {kind}: source [{source}], target [{target}]".format(**sample)
            limit, history = None, []
            if table := self._tables.get(sample["table"]):
                key = parse_key(table, sample["key"]) if sample["key"] else ()
                limit = self.limits.explain(migration, table, key, sample["kind"], when)
                history = [] if limit else self._report.history(table, key, migration)
            self._report.note(f"differs: {text}; explained by {limit or 'nothing'}")
            if limit:
                self._report.figures[f"differences explained by {limit}"] += 1
            else:
                lines = rows.setdefault((sample["table"], sample["key"]), history)
                lines.insert(len(lines) - len(history), text)
        return list(rows.values())

    def _any_row_may_differ(self, migration: str, when: Span) -> bool:
        return any(
            self.limits.explain(migration, table, key, "missing", when)
            for table in self._tables.values()
            for key in itertools.product(*map(table.domain, table.key))
            if (owner := self._operator.migration_of(table, key)) and owner.name == migration
        )


def _seconds(iso: str) -> float:
    return datetime.fromisoformat(iso).timestamp()
