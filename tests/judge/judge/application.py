"""The application: sends one statement at a time, updates the model, and reports wrong answers."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Iterable, Iterator
from typing import Any

from differ.wire import Lost
from faults.client import Client, Refused, Request, now_micros

from . import verdict
from .at_risk import AtRisk
from .clock_steps import ClockSteps
from .codec import decode, row_from_json
from .commands import Operator
from .model import Model, Span
from .reads import Read, plain_read
from .report import Report
from .schema import Key, Table
from .spelling import describe
from .verdict import Wrong
from .writes import Sent, Write, delete_partition

# Cassandra dates some writes by the millisecond. This gap keeps timestamps in the order of the statements.
WRITE_GAP = 0.004
MOST_PAGES = 500
BUSY = {0x1001, 0x1100, 0x1200, 0x1700}  # Overload and timeouts. A slow machine causes them without any fault.
BROKEN = {0x0000, 0x1000, 0x1002, 0x1300, 0x1500}  # Errors that need a fault earlier in the round.


class NoEffect(Exception):
    """The statement was refused or never sent."""


class UnknownOutcome(Exception):
    """The statement failed and may still take effect."""


class Application:
    def __init__(self, client: Client, operator: Operator, report: Report) -> None:
        self._client, self._operator, self._report = client, operator, report
        self._model = Model()
        self._steps = ClockSteps()
        self._undecided: list[Write] = []
        self._present: dict[tuple[Table, Key], set[Key]] = {}  # Rows of the last plain read, and rows written since.
        self.sent: list[Sent] = []
        self.at_risk = AtRisk()
        self.disturbed = False  # A fault may end connections now.

    def use(self, proxy: str) -> None:
        self._client.use(proxy)

    def write(self, write: Write) -> None:
        """Skips a write to a partition in doubt: its order against the undecided write would be unknown."""
        if any(self._model.in_doubt(change.table, change.partition) for change in write.changes):
            return
        began = time.time()
        try:
            self._write(write)
        except UnknownOutcome:
            self._model.unknown(write.changes, began)
            self._undecided.append(write)
            self.sent.append(Sent(write, Span(began, time.time()), acknowledged=False))
            self._report.figures["writes of unknown outcome"] += 1

    def read_back(self, write: Write) -> None:
        """Reads a write's partitions before later writes can hide its loss."""
        for table, partition in dict.fromkeys((change.table, change.partition) for change in write.changes):
            self.read(plain_read(table, partition))

    def decide(self) -> None:
        """Reads partitions in doubt, then deletes them. Only a write with a known timestamp is sure to lose."""
        for write in list(self._undecided):
            if write.timed and not (write.condition or write.atomic or write.changes[0].table.counts):
                self._undecided.remove(write)
                for change in write.changes:
                    self.read(plain_read(change.table, change.partition))
                    try:
                        self._write(delete_partition(change.table, change.partition))
                    except UnknownOutcome as error:
                        raise AssertionError(f"a deciding write failed without a fault: {error}") from None

    def read(self, read: Read, must_answer: bool = False) -> list[verdict.Row] | None:
        table, began = read.table, time.time()
        try:
            raw = self._send(table, read.request, read.refusable and self._operator.target_may_answer)
        except (NoEffect, UnknownOutcome) as error:
            self._report.note(f"{describe(read.request)}: {error}")
            self._report.figures["reads without an answer"] += isinstance(error, UnknownOutcome)
            if must_answer:
                self._report.violation("a read failed that must succeed", describe(read.request), str(error))
            return None
        when, rows = Span(began, time.time()), []
        if read.shape in ("count", "max"):
            wrongs = verdict.judge_aggregate(self._model, read, [decode("int", row[0]) for row in raw], when)
            if listed := next((each for each in read.partitions() if self.at_risk.covers(table, each)), None):
                wrongs = (wrong._replace(key=listed) for wrong in wrongs)
        else:
            rows = [_decode_row(read, row) for row in raw]
            wrongs = verdict.judge_rows(self._model, read, rows, when)
            if read.plain and read.wanted:
                wrongs = self._name_returns(read, rows, wrongs)
        self._report.figures["reads judged"] += 1
        self._record(wrongs, table, read.request, f"{'plain ' * read.plain}read by {read.path}")
        return rows

    def judge_logged_batches(self) -> None:
        """A logged batch of unknown outcome must be applied to all of its partitions or to none."""
        for write in (each for each in self._undecided if each.atomic):
            states = {0, 1}
            for change in write.changes:
                read, began = plain_read(change.table, change.partition), time.time()
                rows = self.read(read, must_answer=True)
                if rows is not None:
                    when = Span(began, time.time())
                    if not any(verdict.judge_rows(self._model, read, rows, when)):  # A wrong row is reported already.
                        states &= verdict.matching_states(self._model, change.table, change.partition, rows, when)
            if not states:
                self._report.violation("a logged batch was applied in part", describe(write.request))

    def _name_returns(self, read: Read, rows: list[verdict.Row], wrongs: Iterable[Wrong]) -> Iterator[Wrong]:
        """Tells a row that came back from a DELETE that never took effect."""
        place = read.table, read.partitions()[0]
        for wrong in wrongs:
            came_back = wrong.symptom == verdict.EXTRA_ROW and wrong.key not in self._present.get(place, {wrong.key})
            yield wrong._replace(symptom="deleted row came back") if came_back else wrong
        self._present[place] = {tuple(row[column] for column in read.table.key) for row in rows}

    def _write(self, write: Write) -> None:
        for change in write.changes:
            if change.verb != "delete" and (change.table, change.partition) in self._present:
                self._present[change.table, change.partition].add(change.partition + change.clustering)
        time.sleep(WRITE_GAP + self._steps.disagreement())
        table, began = write.changes[0].table, time.time()
        write.request.timestamp = now_micros() if write.timed else None
        try:
            rows = self._send(table, write.request, write.refusable)
        except NoEffect as error:
            self._report.note(f"no effect ({error}): {describe(write.request)}", write.changes)
            return
        except UnknownOutcome as error:
            self._report.note(f"unknown outcome ({error}): {describe(write.request)}", write.changes)
            raise
        when, applied = Span(began, time.time()), True
        if write.condition:
            applied = bool(rows) and rows[0][0] == b"\1"
            self._record(verdict.judge_condition(self._model, write, applied, when), table, write.request, "write")
        if applied:
            self._model.acknowledged(write.changes, when)
            self.sent.append(Sent(write, when, acknowledged=True))
        self._report.figures["writes acknowledged"] += 1
        changes = write.changes if applied else []
        self._report.note(f"{'ok' if applied else 'not applied'}: {describe(write.request)}", changes)

    def _send(self, table: Table, request: Request, refusable: bool) -> list[Any]:
        """Returns the rows of all pages."""
        if not self._client.connected(60):
            raise AssertionError("the proxy takes no connection")
        rows: list[Any] = []
        try:
            for _ in range(MOST_PAGES):
                page = self._client.ask(request)
                rows += page or []
                if page is None or page.paging_state is None:
                    return rows
                request = dataclasses.replace(request, paging_state=page.paging_state)
        except Lost as error:
            self._client.close()
            if not self.disturbed:
                self._report.violation("a connection was lost without a fault", describe(request), str(error))
            raise UnknownOutcome(str(error)) from None
        except Refused as error:
            after_fault = self.disturbed or self._report.figures["faults"]
            if verdict.is_legal_refusal(error.code, error.message, refusable):
                self._report.figures["statements legally refused"] += 1
            elif error.code not in (BUSY | BROKEN if after_fault else BUSY):
                self._report.violation(f"illegal error {error.code:#06x}: {table.name}", describe(request), str(error))
            raise (UnknownOutcome if error.code in BUSY | BROKEN else NoEffect)(str(error)) from None
        raise AssertionError(f"paging does not end: {describe(request)}")

    def _record(self, wrongs: Iterable[Wrong], table: Table, request: Request, how: str) -> None:
        for wrong in wrongs:
            if self.at_risk.covers(table, wrong.key):
                self._report.figures["wrong answers excused by the at-risk list"] += 1
                continue
            migration = self._operator.migration_of(table, wrong.key) if wrong.key else None
            title = f"{wrong.symptom}: {table.name}, {how}" + (f", {migration.phase}" if migration else "")
            if title not in self._report.violations:
                phases = [(each.name, *map(str, each.tenants), each.phase) for each in self._operator.migrations]
                history = self._report.history(table, wrong.key, migration.name if migration else "all")
                self._report.violation(title, describe(request), wrong.detail, f"phases: {phases}", *history)


def _decode_row(read: Read, raw: list[bytes]) -> verdict.Row:
    if read.shape == "json":
        return row_from_json(read.table, raw[0])
    return {name: decode(read.table.types[name], cell) for name, cell in zip(read.columns, raw, strict=True)}
