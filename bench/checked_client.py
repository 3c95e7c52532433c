"""A client that counts what became of its requests, and the reads that were judged."""

from __future__ import annotations

import threading
from collections import Counter
from datetime import UTC, datetime
from typing import NamedTuple

from faults.client import Client, Request, now_micros
from faults.history import FAILED, OK, History, Op
from timeout_relay import MESSAGE

PATIENCE = 30.0  # Seconds for an answer.
RECONNECT = 1.0  # Seconds that a request waits for a connection.
SAMPLES = 20
Rows = list[list[bytes | None]]


class Answer(NamedTuple):
    outcome: str  # OK, FAILED (without effect) or UNKNOWN.
    rows: Rows
    error: str


class Tally:
    """The counts of all clients, by group and name."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._counts: Counter[tuple[str, str]] = Counter()
        self.wrong_samples: list[str] = []
        self.error_samples: dict[str, str] = {}

    def add(self, group: str, name: str) -> None:
        with self._lock:
            self._counts[group, name] += 1

    def take(self) -> dict[str, Counter[str]]:
        """The counts since the last call."""
        with self._lock:
            counts, self._counts = self._counts, Counter()
        return {
            group: Counter({name: count for (its_group, name), count in counts.items() if its_group == group})
            for group in ("requests", "errors", "timeouts_seen", "reads")
        }


class CheckedClient:
    """Lives on one thread at a time. It sends a timestamp with each request, as drivers do, and never retries."""

    def __init__(self, address: str, tally: Tally) -> None:
        self._tally = tally
        # A lost connection is counted here like any other error, so the fault suite's client needs no complaint.
        self._client = Client(address, 4, History(), lambda *_: True, lambda _: None, PATIENCE)

    def close(self) -> None:
        self._client.close()

    def send(self, kind: str, request: Request) -> Answer:
        if not self._client.connected(RECONNECT):
            self._tally.add("errors", "no connection")
            return Answer(FAILED, [], "no connection")
        request.timestamp = now_micros()
        op = Op(0, 0, kind, "", [], request.timestamp)
        rows = self._client.send(request, op)
        if op.outcome == OK:
            self._tally.add("requests", kind)
        elif MESSAGE in op.detail:
            self._tally.add("timeouts_seen", kind)
        else:
            name = "connection lost" if op.lost else op.detail.split()[0]  # The protocol's error code.
            self._tally.add("errors", name)
            self._tally.error_samples.setdefault(name, op.detail)
        return Answer(op.outcome, rows or [], op.detail)

    def judged(self, is_right: bool, subject: object, seen: object) -> None:
        self._tally.add("reads", "right" if is_right else "wrong")
        if not is_right and len(self._tally.wrong_samples) < SAMPLES:
            self._tally.wrong_samples.append(f"{datetime.now(UTC):%H:%M:%S.%f} read {seen} from {subject}")
