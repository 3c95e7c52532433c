"""Compares an answer with the model."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator
from typing import Any, NamedTuple

from .codec import token
from .model import Bounds, Facts, Model, Span, facts_of
from .reads import Read
from .schema import Key, Table
from .writes import Write

Row = dict[str, Any]
INVALID = 0x2200
EXTRA_ROW = "deleted or unwritten row"
_BEFORE_ANY_EXPIRY = Span(-math.inf, -math.inf)


class Wrong(NamedTuple):
    symptom: str
    detail: str
    key: Key = ()  # The primary key of the row, or a prefix of it.


def is_legal_refusal(code: int, message: str, refusable: bool) -> bool:
    return refusable and code == INVALID and message.startswith("Penumbra cannot ")


def judge_rows(model: Model, read: Read, rows: list[Row], when: Span) -> Iterator[Wrong]:
    expected = _expected(model, read, when)
    keys = [tuple(row[column] for column in read.table.key if column in row) for row in rows]
    for key, row in zip(keys, rows, strict=True):
        facts = facts_of(row)
        if not any(least <= facts <= most for least, most in expected.get(key, ())) or not _matches(read, facts):
            symptom = "wrong values" if key in expected else EXTRA_ROW
            unexpired = _expected(model, read, _BEFORE_ANY_EXPIRY).get(key, ())
            if any(facts <= most for _, most in unexpired) and not any(facts <= b.most for b in expected.get(key, ())):
                symptom = "expired data"
            yield Wrong(symptom, f"read {_show(facts)}, expected {_show_all(expected.get(key, []))}", key)
        elif (items := row.get("items")) and items != sorted(set(items)):
            yield Wrong("wrong list", f"{items} has a duplicate or a wrong order", key)
    if len(set(keys)) < len(keys):
        yield Wrong("duplicate row", "the answer has it twice", Counter(keys).most_common(1)[0][0])
    yield from _judge_sequence(read, expected, keys)


def judge_aggregate(model: Model, read: Read, values: list[int | None], when: Span) -> Iterator[Wrong]:
    def measure(facts: Facts) -> int:
        if read.shape == "count":
            return int(bool(facts))
        return next((value for column, _, value in facts if column == "serial"), 0)

    rows = _expected(model, read, when).values()
    lows = [0, *(min(measure(each.least) for each in row) for row in rows)]
    highs = [0, *(max(measure(each.most) for each in row) for row in rows)]
    low, high = (sum(lows), sum(highs)) if read.shape == "count" else (max(lows), max(highs))
    if len(values) != 1 or not low <= (values[0] or 0) <= high:
        yield Wrong("wrong aggregate", f"read {values}, expected {low} to {high}")


def judge_condition(model: Model, write: Write, applied: bool, when: Span) -> Iterator[Wrong]:
    condition, change = write.condition, write.changes[0]
    assert condition
    key = change.partition + change.clustering
    row = model.rows(change.table, change.partition, when).get(key, [Bounds()])
    possible = {
        bool(facts) == condition.exists if condition.v is None else ("v", None, condition.v) in facts
        for bounds in row
        for facts in bounds
    }
    if applied not in possible:
        yield Wrong("wrong condition", f"[applied] is {applied} for {_show_all(row)}", key)


def matching_states(model: Model, table: Table, partition: Key, rows: list[Row], when: Span) -> set[int]:
    """The states of a partition in doubt that explain its rows: 0 without the write, 1 with it."""
    seen = {tuple(row[column] for column in table.key): facts_of(row) for row in rows}
    expected = model.rows(table, partition, when).items()
    return {
        state
        for state in (0, 1)
        if all(row[state].least <= seen.get(key, frozenset()) <= row[state].most for key, row in expected)
    }


def _matches(read: Read, facts: Facts) -> bool:
    return all(any((column, None, value) in facts for value in values) for column, values in read.wanted.items())


def _expected(model: Model, read: Read, when: Span) -> dict[Key, list[Bounds]]:
    expected = {}
    for partition in read.partitions():
        rows = model.rows(read.table, partition, when)
        if read.shape in ("distinct", "group") and rows:
            named = facts_of(dict(zip(read.columns, partition, strict=True)))
            required = any(all(each.least for each in row) for row in rows.values())
            rows = {partition: [Bounds(named if required else frozenset(), named)]}
        for key, row in rows.items():
            kept = [Bounds(*(facts if _matches(read, facts) else frozenset() for facts in each)) for each in row]
            if any(each.most for each in kept):
                expected[key] = kept
    return expected


def _judge_sequence(read: Read, expected: dict[Key, list[Bounds]], keys: list[Key]) -> Iterator[Wrong]:
    """Checks order and limits. A required row may be absent only behind a limit that was reached."""
    split = 0 if read.path == "view" else len(read.table.partition_key)  # A view read has one partition.
    groups: dict[Key, list[Key]] = {}
    for key in keys:
        groups.setdefault(key[:split], []).append(key)

    def position(key: Key) -> Key:
        partition, clustering = key[:split], tuple(value for value in key[split:] if value is not None)
        if read.path == "view":
            return clustering
        if read.shape == "ordered":
            return clustering[:1]
        if read.path == "in":  # CQL promises no order among the partitions of an IN.
            return [*groups, partition].index(partition), clustering
        return token(read.table, partition), clustering

    def behind(key: Key, seen: list[Key], limit: int | None) -> bool:
        return len(seen) == limit and position(key) > position(seen[-1])

    if keys != sorted(keys, key=position, reverse=read.shape == "ordered"):
        yield Wrong("wrong order", f"read {keys}")
    longest = max(map(len, groups.values()), default=0)
    if len(keys) > (read.limit or math.inf) or longest > (read.partition_limit or math.inf):
        yield Wrong("limit exceeded", f"read {keys}")
    for key, row in expected.items():
        if key in keys or not all(each.least for each in row):
            continue
        if not behind(key, keys, read.limit) and not behind(key, groups.get(key[:split], []), read.partition_limit):
            yield Wrong("missing row", f"expected {_show_all(row)}", key)


def _show(facts: Facts) -> str:
    cells = (f"{column}{'' if element is None else [element]}={value}" for column, element, value in facts)
    return f"({' '.join(sorted(cells))})" if facts else "no row"


def _show_all(row: list[Bounds]) -> str:
    texts = (_show(most) if least == most else f"{_show(least)} up to {_show(most)}" for least, most in row)
    return " or ".join(texts) or "no row"
