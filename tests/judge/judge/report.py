"""The history of a round, its figures and its violations."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from .model import Change
from .schema import Key, Table

SHOWN_WRITES, SHOWN_EVENTS = 3, 5
MISSED_WRITES = "writes that a replica missed"
LEADER_CHANGES = "changes of leader with pending writes"
VERIFIES = "verifies judged"


class Event(NamedTuple):
    line: str
    changes: Sequence[Change]
    subject: str  # The name of a migration, "all", or empty for an event that short histories omit.


class Report:
    def __init__(self) -> None:
        self._began = time.monotonic()
        self.events: list[Event] = []
        self.figures: Counter[str] = Counter()
        self.violations: dict[str, list[str]] = {}  # The first example under each title.

    def seconds(self) -> float:
        return time.monotonic() - self._began

    def note(self, text: str, changes: Sequence[Change] = (), subject: str = "") -> None:
        self.events.append(Event(f"{self.seconds():6.2f} s  {text}", changes, subject))

    def violation(self, title: str, *lines: str) -> None:
        if title not in self.violations:
            self.violations[title] = [f"at {self.seconds():.2f} s", *lines]
            self.note(f"VIOLATION {title}")

    def history(self, table: Table, key: Key, migration: str) -> list[str]:
        """The last writes to a row, among the last faults and commands that concern it."""
        events = list(self.events)
        writes = [at for at, event in enumerate(events) if any(each.touches(table, key) for each in event.changes)]
        others = [at for at, event in enumerate(events) if event.subject in ("all", migration)]
        return [events[at].line for at in sorted(writes[-SHOWN_WRITES:] + others[-SHOWN_EVENTS:])]


def reasons_for_no_pass(figures: Counter[str], kind: str, proxies: int = 1, stale_replica: bool = False) -> list[str]:
    """A run without violations proves nothing unless these figures are positive. `kind` is tenant or table."""
    needed = (
        "writes acknowledged",
        "reads judged",
        MISSED_WRITES if stale_replica else "migrations that failed over",
        f"{kind} migrations that reached target_only",
        *([LEADER_CHANGES, VERIFIES] if proxies > 1 else []),
    )
    return [f"no {name}" for name in needed if not figures[name]]
