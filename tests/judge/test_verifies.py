"""A difference that a verify finds is a violation, unless a documented limit explains that row."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any
from unittest.mock import Mock

import pytest
from judge import limits
from judge.at_risk import AtRisk
from judge.commands import Migration, Operator
from judge.model import Change, Span
from judge.report import Report
from judge.schema import Table
from judge.verifies import Verifies
from judge.writes import Condition, Sent, Write

TABLE = Table("k.t", ("id",), ("c",), {"id": "int", "c": "int", "v": "int", "s": "int", "items": "list<int>"}, ())
ROW, NEIGHBOUR, STATICS = "id=0, c=0", "id=0, c=1", "id=0"


def job(*keys: str, kind: str = "missing", at: int = 100, repair: bool = False, **fields: Any) -> dict[str, Any]:
    samples = [{"table": "k.t", "key": key, "column": "", "kind": kind, "source": "", "target": ""} for key in keys]
    moment = datetime.fromtimestamp(at, UTC).isoformat()
    result = {"differences": len(keys), "repaired": len(keys) * repair, "uncertain": 0, "samples": samples}
    head = {"id": 1, "kind": "verify", "migration": "m", "state": "done", "repair": repair}
    return head | {"started_at": moment, "finished_at": moment, "result": result} | fields


class Story:
    """The history of a round, in which the row (0, 0) was inserted at second 0."""

    def __init__(self) -> None:
        self.sent: list[Sent] = []
        self.at_risk, self.report, self.process = AtRisk(), Report(), Mock()
        self.limits = limits.Limits(self.sent, self.at_risk)
        operator = Operator(self.process, [Migration("m", [TABLE.name])], self.report)
        self.verifies = Verifies(operator, [TABLE], self.limits, self.report)
        self.write(0, "insert", assign={"v": 1})

    def write(
        self, at: float, verb: str = "update", known: bool = True, condition: Condition | None = None, **effects: Any
    ) -> None:
        changes = [Change(TABLE, (0,), (0,), verb, **effects)]
        self.sent.append(Sent(Write(Mock(), changes, condition), Span(at, at), known))
        self.report.note(f"{verb} at {at}", changes)

    def excuse(self, key: str = ROW, **details: Any) -> str | None:
        """The limit that the figures name. Without one there must be a violation."""
        self.report.figures.clear()
        self.report.violations.clear()
        self.verifies.judge(job(key, **details))
        named = [name.partition("explained by ")[2] for name in self.report.figures if "explained by" in name]
        assert bool(named) != bool(self.report.violations)
        return named[0] if named else None


@pytest.fixture
def story() -> Story:
    return Story()


@pytest.mark.parametrize("repair", [False, True])
def test_a_lost_row_is_a_violation_with_its_history(story: Story, repair: bool) -> None:
    assert story.excuse(repair=repair) is None
    (lines,) = story.report.violations.values()
    assert ROW in lines[1]
    assert lines[2].endswith("insert at 0")


def test_a_journal_that_was_given_up_explains_only_its_own_writes(story: Story) -> None:
    story.limits.journal_was_given_up("m", Span(10, 20))
    story.limits.journal_was_given_up("another", Span(0, 20))
    assert story.excuse() is None
    story.write(15, assign={"v": 2})
    assert story.excuse() == limits.JOURNAL_GIVEN_UP
    assert story.excuse(NEIGHBOUR) is None
    assert story.excuse(STATICS) is None
    assert story.excuse(kind="unread") is None


def test_a_journal_explains_nothing_after_the_repair(story: Story) -> None:
    story.limits.journal_was_given_up("m", Span(10, 20))
    story.write(15, assign={"v": 2})
    story.verifies.judge(job(at=12))
    story.verifies.judge(job(at=30, state="cancelled"))
    assert story.excuse(repair=True) == limits.JOURNAL_GIVEN_UP
    assert story.excuse() is None


@pytest.mark.parametrize(("at", "known", "limit"), [(15, False, limits.IN_FLIGHT), (15, True, None), (5, False, None)])
def test_a_lost_leader_explains_only_unacknowledged_writes(story: Story, at: int, known: bool, limit: str) -> None:
    story.limits.leader_was_lost(Span(10, 20))
    story.write(at, known=known, assign={"v": 2})
    assert story.excuse() == limit


@pytest.mark.parametrize("write", [{"add": {"items": [1]}}, {"assign": {"v": 2}, "condition": Condition(True)}])
def test_a_write_that_cannot_be_sent_again_explains_its_row_if_it_failed(story: Story, write: dict) -> None:
    story.write(5, **write)
    assert story.excuse() is None
    story.write(50, known=False, **write)
    assert story.excuse(at=40) is None
    assert story.excuse() == limits.NOT_REPEATABLE
    assert story.excuse(NEIGHBOUR) is None


def test_the_at_risk_list_explains_its_keys(story: Story) -> None:
    story.at_risk.add(TABLE, ROW, TABLE.partitions())
    assert story.excuse() == limits.AT_RISK
    assert story.excuse(NEIGHBOUR) is None


def test_a_row_may_differ_only_while_it_has_no_cells(story: Story) -> None:
    story.write(10, assign={"v": 2}, ttl=20)
    story.write(200, assign={"v": 3})
    story.write(300, "delete")
    assert [story.excuse(at=at) for at in (15, 100, 250, 350)] == [None, limits.KEY_ONLY, None, None]
    assert story.excuse(kind="value") is None


def test_an_inserted_row_without_a_ttl_must_outlive_its_cells(story: Story) -> None:
    story.write(10, assign={"v": None})
    assert story.excuse() is None


def test_a_verify_that_ended_early_needs_a_limit_for_what_it_counted(story: Story) -> None:
    stopped = job(state="cancelled", repair=True, tables=[{"differences": 2}])
    story.verifies.judge(stopped)
    assert story.report.violations.popitem()[1][1] == "2 differences without a key"
    story.limits.journal_was_given_up("m", Span(0, 20))
    story.verifies.judge(stopped)
    assert not story.report.violations


def test_only_differences_that_no_repair_has_tried_may_leave_a_migration_unknown(story: Story) -> None:
    story.verifies.judge(job(ROW) | {"repair": True})
    assert not story.verifies.differing
    story.verifies.judge(job(ROW))
    assert story.verifies.differing == {"m"}
    story.verifies.judge(job())
    assert not story.verifies.differing


def test_a_verify_that_the_fleet_started_is_judged_once_it_has_ended(story: Story) -> None:
    answers = {
        "/v1/jobs": {"jobs": [{"id": 2}]},
        "/v1/jobs/1": job(state="running"),
        "/v1/jobs/2": job(id=2) | {"kind": "copy"},
    }
    story.process.must = lambda _, path: answers[path]
    story.verifies.judge_ended()
    assert not story.report.figures
    answers["/v1/jobs/1"] = job(ROW, repair=True)
    story.verifies.judge_ended()
    story.verifies.judge_ended()
    assert story.report.violations
    assert story.report.figures["verifies judged"] == 1
