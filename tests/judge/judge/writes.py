"""Random writes, each with its effect on the model."""

from __future__ import annotations

import itertools
import random
from dataclasses import dataclass
from typing import Any, NamedTuple

from faults.client import COUNTER, LOCAL_SERIAL, LOGGED, UNLOGGED, Request, Statement

from .codec import to_json
from .model import Change, Span
from .schema import COLLECTIONS, NUMBERS, STATIC, TENANT, Key, Table
from .spelling import Speller, draw_request

SHORT_TTLS = (3, 8, 12)


@dataclass(frozen=True)
class Condition:
    """A condition on the row of a write's first change."""

    exists: bool
    v: int | None = None

    def text(self) -> str:
        if self.v is not None:
            return f" IF v = {self.v}"
        return " IF EXISTS" if self.exists else " IF NOT EXISTS"


@dataclass
class Write:
    request: Request
    changes: list[Change]
    condition: Condition | None = None
    refusable: bool = False
    atomic: bool = False  # A logged batch.
    timed: bool = True  # The client gives the timestamp.

    @property
    def repeatable(self) -> bool:
        """False for a counter, list or conditional write, which the proxy cannot send again."""
        return not self.condition and not any(
            each.table.counts or "items" in each.add or each.assign.get("items") for each in self.changes
        )


class Sent(NamedTuple):
    """A write that took effect or may have."""

    write: Write
    when: Span
    acknowledged: bool


def delete_partition(table: Table, partition: Key) -> Write:
    where = " AND ".join(f"{column} = ?" for column in table.partition_key)
    values = [(table.types[column], value) for column, value in zip(table.partition_key, partition, strict=True)]
    statement = Statement(f"DELETE FROM {table.name} WHERE {where}", values)
    return Write(Request([statement]), [Change(table, partition, (), "delete")])


class Writes:
    def __init__(self, rng: random.Random, tables: list[Table]) -> None:
        self._rng, self._tables = rng, tables
        self._serials = itertools.count(1000)
        self.short_ttls = True

    def first(self, table: Table) -> Write:
        """A write that fills the table before any migration."""
        key: dict[str, Key] = {column: (self._rng.choice(table.domain(column)),) for column in table.key}
        return self._update(table, key) if table.counts else self._insert(table, key)

    def draw(self) -> Write:
        rng = self._rng
        table = rng.choice(self._tables)
        kinds = {self._single: 10, self._several: 2, self._batch: 3}
        if not table.counts:
            kinds |= {self._conditional: 3, self._conditional_batch: 3, self._delete_range: 1}
        write = rng.choices(list(kinds), list(kinds.values()))[0](table)
        write.timed = rng.random() < 0.75
        if write.condition:
            write.request.serial = LOCAL_SERIAL
        return write

    def _key(self, table: Table) -> dict[str, Key]:
        """High numbers are rare, so some copied rows last until the end of the round."""
        return {
            column: tuple(self._rng.choices(table.domain(column), None if column == TENANT else (8, 4, 2, 1)))
            for column in table.key
        }

    def _single(self, table: Table) -> Write:
        return self._row(table, self._key(table))

    def _row(self, table: Table, key: dict[str, Key], allow_in: bool = True) -> Write:
        verb = "update" if table.counts else self._rng.choices(("insert", "update", "delete"), (4, 4, 3))[0]
        if verb == "insert":
            return self._insert(table, key)
        return (self._update if verb == "update" else self._delete)(table, key, None, allow_in)

    def _several(self, table: Table) -> Write:
        column = TENANT if TENANT in table.key else "id"
        key = self._key(table) | {column: tuple(self._rng.sample(table.domain(column), self._rng.choice((2, 3))))}
        return self._update(table, key) if table.counts or self._rng.random() < 0.7 else self._delete(table, key)

    def _delete_range(self, table: Table) -> Write:
        length = self._rng.randint(len(table.partition_key), len(table.key))
        return self._delete(table, dict(list(self._key(table).items())[:length]))

    def _conditional(self, table: Table) -> Write:
        rng, key = self._rng, self._key(table)
        if rng.random() < 0.35:
            return self._insert(table, key, Condition(False))
        condition = Condition(True, rng.choice(NUMBERS) if rng.random() < 0.3 else None)
        return rng.choice((self._update, self._update, self._delete))(table, key, condition, False)

    def _conditional_batch(self, table: Table) -> Write:
        first = self._conditional(table)
        same = {name: (value,) for name, value in zip(table.partition_key, first.changes[0].partition, strict=True)}
        return self._join([first, *(self._row(table, self._key(table) | same, False) for _ in range(2))], LOGGED)

    def _batch(self, table: Table) -> Write:
        rng = self._rng
        tables = [other for other in self._tables if other.counts == table.counts]
        parts = [self._single(rng.choice(tables)) for _ in range(rng.randint(2, 4))]
        return self._join(parts, COUNTER if table.counts else rng.choice((LOGGED, UNLOGGED)))

    def _join(self, drawn: list[Write], kind: int) -> Write:
        """The parts of a batch share a timestamp. A part that would tie with an earlier one is left out."""
        parts = []
        taken: set[Key] = set()
        for part in drawn:
            (change,) = part.changes
            places: set[Key] = {(change.table, change.partition, change.clustering)}
            if STATIC in change.assign:
                places.add((change.table, change.partition))
            if not places & taken:
                taken |= places
                parts.append(part)
        statements = [Statement(each.text, each.values) for part in parts for each in part.request.statements]
        if self._rng.random() < 0.5:
            request = Request(statements, self._rng.choice(("prepared", "bound")), kind)
        else:
            word = {LOGGED: "", UNLOGGED: "UNLOGGED ", COUNTER: "COUNTER "}[kind]
            text = f"BEGIN {word}BATCH {'; '.join(each.text for each in statements)}; APPLY BATCH"
            request = draw_request(self._rng, Statement(text, [value for each in statements for value in each.values]))
        changes = [part.changes[0] for part in parts]
        has_short_grace = any(change.table.short_grace != "never" for change in changes)
        refusable = any(part.refusable for part in parts) or (
            kind == LOGGED and has_short_grace and not parts[0].condition
        )
        return Write(request, changes, parts[0].condition, refusable, kind == LOGGED)

    def _value(self, table: Table, column: str) -> Any:
        """Lists grow upwards at the end and downwards at the front. A correct list is therefore always sorted."""
        serial, small = next(self._serials), self._rng.choice(table.domain(column))
        values = {TENANT: small, "v": small, "tags": [small, serial], "props": {small: serial}, "items": [serial]}
        return values.get(column, serial)

    def _using(self, table: Table, speller: Speller) -> tuple[str, int]:
        if not table.ttls or self._rng.random() < 0.6:
            return "", table.default_ttl
        ttl = self._rng.choice((0, 3600, *(SHORT_TTLS if self.short_ttls else ())))
        return f" USING TTL {speller.bind('int', ttl)}", ttl

    def _insert(self, table: Table, key: dict[str, Key], condition: Condition | None = None) -> Write:
        rng, speller = self._rng, Speller(self._rng, table)
        assign = {column: self._value(table, column) for column in table.values if rng.random() < 0.8}
        row = {column: values[0] for column, values in key.items()} | assign
        if rng.random() < 0.3:
            body = f"JSON {speller.bind('text', to_json(row))}"
            if rng.random() < 0.4:
                body += " DEFAULT UNSET"
            else:
                assign = dict.fromkeys(table.values) | assign
        else:
            body = f"({', '.join(row)}) VALUES ({', '.join(speller.term(*item) for item in row.items())})"
        using, ttl = self._using(table, speller)
        text = f"INSERT INTO {table.name} {body}{condition.text() if condition else ''}{using}"
        return self._write(speller, text, _changes(table, key, "insert", assign=assign, ttl=ttl), condition)

    def _update(
        self, table: Table, key: dict[str, Key], condition: Condition | None = None, allow_in: bool = True
    ) -> Write:
        rng, speller = self._rng, Speller(self._rng, table)
        using, ttl = self._using(table, speller)
        columns = [rng.choice([column for column in table.values if column != STATIC])]
        columns += [column for column in table.values if column not in columns and rng.random() < 0.3]
        effects: dict[str, dict[str, Any]] = {"assign": {}, "add": {}, "remove": {}}
        assignments = []
        for column in columns:
            effect, value, term = self._operation(table, column, speller)
            effects[effect][column] = value
            assignments.append(f"{column} = {term}")
        text = f"UPDATE {table.name}{using} SET {', '.join(assignments)}{speller.where(key, allow_in)}"
        text += condition.text() if condition else ""
        return self._write(speller, text, _changes(table, key, "update", ttl=ttl, **effects), condition)

    def _operation(self, table: Table, column: str, speller: Speller) -> tuple[str, Any, str]:
        """The member of Change, its value, and the right side of the assignment."""
        value, draw = self._value(table, column), self._rng.random()
        if table.counts or (column in COLLECTIONS and draw < 0.5):
            return "add", value, f"{column} + {speller.term(column, value)}"
        if column == "items" and draw < 0.7:
            return "add", [-value[0]], f"{speller.term(column, [-value[0]])} + {column}"
        if column in COLLECTIONS and draw < 0.7:
            return "remove", set(value), f"{column} - {speller.bind('set<int>', set(value))}"
        if draw > 0.9:
            return "assign", None, "null"
        return "assign", value, speller.term(column, value)

    def _delete(
        self, table: Table, key: dict[str, Key], condition: Condition | None = None, allow_in: bool = True
    ) -> Write:
        speller = Speller(self._rng, table)
        text = f"DELETE FROM {table.name}{speller.where(key, allow_in)}{condition.text() if condition else ''}"
        return self._write(speller, text, _changes(table, key, "delete"), condition)

    def _write(self, speller: Speller, text: str, changes: list[Change], condition: Condition | None) -> Write:
        return Write(draw_request(self._rng, speller.statement(text)), changes, condition, speller.computed)


def _changes(table: Table, key: dict[str, Key], verb: str, **effects: Any) -> list[Change]:
    split = len(table.partition_key)
    return [Change(table, row[:split], row[split:], verb, **effects) for row in itertools.product(*key.values())]
