"""The one known loss in a fleet: a new leader does not replay the journal of the lost one.

Such a loss affects only the shadow, and only writes that began before the takeover. The fault rounds count it as
expected. This file goes when pending writes outlive their leader.
"""

from __future__ import annotations

import dataclasses
from typing import Any

from .history import FAILED, OK, UNKNOWN, History, Path


class LostJournal:
    def __init__(self, history: History, takeover: int) -> None:
        """`takeover`: when the lead last went to another proxy, in microseconds since 1970."""
        self._earlier = [op for op in history.ops if op.began <= takeover and op.outcome != FAILED]
        # In this history the earlier writes may be missing. They still cannot win over later writes.
        self._weaker = History()
        self._weaker.slack = history.slack
        for op in history.ops:
            weaker = dataclasses.replace(op)
            if op.began <= takeover and op.outcome == OK and op.client:  # Client 0 writes before the migration.
                weaker.outcome, weaker.timestamp = UNKNOWN, op.high
            self._weaker.add(weaker)

    def explains_cell(self, path: Path, seen: Any, asked: int, answered: int) -> bool:
        return self._weaker.wrong(path, seen, asked, answered) is None

    def explains_counter(self, path: Path, seen: int | None) -> bool:
        return self._weaker.wrong_counter(path, seen) is None

    def explains_row(self, row: Path) -> bool:
        """True if the journal may have held a write or a resync request for (table, partition, clustering)."""
        return any(
            all(None in pair or pair[0] == pair[1] for pair in zip(row, effect.path, strict=False))
            for op in self._earlier
            if op.client
            for effect in op.effects
        )
