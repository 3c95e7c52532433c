"""Only losses that a lost leader's journal explains are expected."""

from __future__ import annotations

from faults.history import FAILED, OK, Effect, History, Op
from faults.lost_journal import LostJournal

CELL, COUNTER = ("plain", 1, 0, "a"), ("counts", 1, None, "n")
BEFORE, TAKEOVER, AFTER, END = 1_000_000, 2_000_000, 3_000_000, 4_000_000


def journal(path: tuple, values: dict[int, int], outcome: str = OK) -> LostJournal:
    history = History()
    for began, value in values.items():
        history.add(Op(0, 1, "write", "", [Effect(path, value)], began, ended=began + 10, outcome=outcome))
    return LostJournal(history, TAKEOVER)


def test_a_write_before_the_takeover_may_be_missing() -> None:
    assert journal(CELL, {BEFORE: 1}).explains_cell(CELL, None, END, END)


def test_a_write_after_the_takeover_must_be_there() -> None:
    lost = journal(CELL, {BEFORE: 1, AFTER: 2})
    assert [seen for seen in (None, 1, 2, 3) if lost.explains_cell(CELL, seen, END, END)] == [2]


def test_a_counter_may_lack_only_earlier_increments() -> None:
    lost = journal(COUNTER, {BEFORE: 1, AFTER: 10})
    assert [seen for seen in (1, 10, 11, 12) if lost.explains_counter(COUNTER, seen)] == [10, 11]


def test_a_row_needs_an_earlier_write_that_was_not_refused() -> None:
    assert journal(CELL, {BEFORE: 1}).explains_row(CELL[:3])
    assert not journal(CELL, {BEFORE: 1}).explains_row(("plain", 2, 0))
    assert not journal(CELL, {AFTER: 1}).explains_row(CELL[:3])
    assert not journal(CELL, {BEFORE: 1}, FAILED).explains_row(CELL[:3])
