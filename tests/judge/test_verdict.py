"""The judge accepts each legal answer and names each wrong one."""

from __future__ import annotations

from collections import Counter
from typing import Any

import pytest
from judge import verdict
from judge.model import Change, Model, Span
from judge.reads import Read
from judge.report import reasons_for_no_pass
from judge.schema import Table
from judge.writes import Condition, Write

TYPES = {"id": "int", "c": "int", "v": "int", "s": "int", "tags": "set<int>", "items": "list<int>"}
TABLE = Table("k.t", ("id",), ("c",), TYPES, ())
START = Span(0, 0)


def row(ident: int, c: int | None = 0, **values: Any) -> dict[str, Any]:
    return {"id": ident, "c": c, **values}


def insert(ident: int, c: int = 0, ttl: int = 0, **values: Any) -> Change:
    return Change(TABLE, (ident,), (c,), "insert", values, ttl=ttl)


def after(*changes: Change) -> Model:
    model = Model()
    model.acknowledged(list(changes), START)
    return model


def symptoms(model: Model, rows: list, at: float = 0, **read: Any) -> list[str]:
    return [wrong.symptom for wrong in verdict.judge_rows(model, Read(TABLE, "scan", **read), rows, Span(at, at))]


@pytest.mark.parametrize(
    ("idents", "limit", "expected"),
    [
        ([1, 0, 2], None, []),  # Cassandra's token order.
        ([0, 1, 2], None, ["wrong order"]),
        ([1, 0], None, ["missing row"]),
        ([1, 0, 0, 2], None, ["duplicate row"]),
        ([1, 0, 2, 3], None, ["deleted or unwritten row"]),
        ([1, 0], 2, []),
        ([1, 2], 2, ["missing row"]),
        ([1, 0, 2], 2, ["limit exceeded"]),
    ],
)
def test_scans(idents: list[int], limit: int | None, expected: list[str]) -> None:
    model = after(*map(insert, range(4)), Change(TABLE, (3,), (), "delete"))
    assert symptoms(model, [*map(row, idents)], limit=limit) == expected


def test_a_partition_limit_keeps_the_first_rows() -> None:
    model = after(insert(1, 0), insert(1, 1), insert(2, 0))
    assert not symptoms(model, [row(1, 0), row(2, 0)], partition_limit=1)
    assert symptoms(model, [row(1, 1), row(2, 0)], partition_limit=1) == ["missing row"]


def test_an_overwritten_value_is_wrong_by_any_path() -> None:
    model = after(insert(1, v=1), insert(1, v=2))
    assert symptoms(model, [row(1, v=1)]) == ["wrong values"]
    assert symptoms(model, [row(1, v=1)], wanted={"v": (1,)})
    assert not symptoms(model, [], wanted={"v": (1,)})


def test_elements_expire() -> None:
    model, rows = after(insert(1, ttl=10, tags=[5])), [row(1, tags=[5])]
    assert [symptoms(model, rows, at) for at in (1, 10, 20)] == [[], [], ["expired data"]]
    assert [symptoms(model, [], at) for at in (1, 10, 20)] == [["missing row"], [], []]


def test_a_static_outlives_its_row() -> None:
    model = after(insert(1, s=7), Change(TABLE, (1,), (0,), "delete"))
    assert not symptoms(model, [row(1, None, s=7)])
    assert symptoms(model, []) == ["missing row"]


def test_lists_keep_order_and_have_each_element_once() -> None:
    model = after(insert(1, items=[1]), Change(TABLE, (1,), (0,), "update", add={"items": [2]}))
    found = [symptoms(model, [row(1, items=items)]) for items in ([1, 2], [2, 1], [1, 2, 2])]
    assert found == [[], ["wrong list"], ["wrong list"]]


def test_an_unknown_increment_counts_at_most_once() -> None:
    increment = Change(TABLE, (1,), (0,), "update", add={"v": 2})
    model = after(increment)
    model.unknown([increment], 0)
    assert [value for value in range(8) if not symptoms(model, [row(1, v=value)])] == [2, 4]


def test_a_later_write_decides_an_unknown_outcome() -> None:
    model = Model()
    model.unknown([insert(1, 0), insert(1, 1)], 0)
    answers = ([], [row(1, 0), row(1, 1)], [row(1, 0)])
    assert [verdict.matching_states(model, TABLE, (1,), rows, START) for rows in answers] == [{0}, {1}, set()]
    model.acknowledged([Change(TABLE, (1,), (), "delete")], START)
    assert not model.in_doubt(TABLE, (1,))
    assert symptoms(model, [row(1)])


def test_a_count_allows_for_unknown_outcomes_alone() -> None:
    model, read = after(insert(1)), Read(TABLE, "scan", shape="count")
    model.unknown([insert(2)], 0)
    assert [count for count in range(4) if not any(verdict.judge_aggregate(model, read, [count], START))] == [1, 2]


@pytest.mark.parametrize(("exists", "v", "holds"), [(False, None, False), (True, 1, True), (True, 2, False)])
def test_conditions(exists: bool, v: int | None, holds: bool) -> None:
    model, write = after(insert(1, v=1)), Write(None, [insert(1)], Condition(exists, v))
    assert not any(verdict.judge_condition(model, write, holds, START))
    assert any(verdict.judge_condition(model, write, not holds, START))


def test_a_refusal_needs_the_code_the_words_and_a_reason() -> None:
    assert verdict.is_legal_refusal(0x2200, "Penumbra cannot merge", True)
    assert not verdict.is_legal_refusal(0x2200, "Penumbra cannot merge", False)
    assert not verdict.is_legal_refusal(0x2200, "Undefined column", True)
    assert not verdict.is_legal_refusal(0x0000, "Penumbra cannot merge", True)


def test_a_run_needs_a_completed_migration_and_a_failover() -> None:
    needed = ["tenant migrations that reached target_only", "migrations that failed over"]
    figures = Counter(["writes acknowledged", "reads judged", *needed])
    assert not reasons_for_no_pass(figures, "tenant")
    for name in needed:
        assert reasons_for_no_pass(figures - Counter([name]), "tenant") == [f"no {name}"]
