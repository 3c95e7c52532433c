"""One tenant's writes of every kind, and what the tenant must read afterwards.

A script is a short series of writes to a new key. Each round starts every script once more and advances the earlier
ones by one write. After a few rounds every write is the last one of some key, so no later write can hide its loss.
"""

from __future__ import annotations

import contextlib
import functools
import re
import threading
import time
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any, NamedTuple

from cassandra import OperationTimedOut, RequestExecutionException
from cassandra.cluster import NoHostAvailable, Session
from cassandra.protocol import IsBootstrappingErrorMessage, OverloadedErrorMessage, ServerError

# What a driver may raise while a cluster is lost.
OUTAGE_ERRORS = (
    RequestExecutionException,
    OperationTimedOut,
    NoHostAvailable,
    OverloadedErrorMessage,
    IsBootstrappingErrorMessage,
    ServerError,
)
Content = dict[int, Any]  # By clustering key: the row's number or list.


class Write(NamedTuple):
    text: str
    content: Content  # Of the key, after this write.
    applied: bool = True


def _insert(c: int, value: Any, partition: str = ":id") -> str:
    column = "l" if isinstance(value, list) else "v"
    return f"INSERT INTO $ks.items (tenant, id, c, {column}) VALUES (:tenant, {partition}, {c}, {value})"


def _update(c: int, assignment: str, table: str = "items") -> str:
    return f"UPDATE $ks.{table} SET {assignment} WHERE tenant = :tenant AND id = :id AND c = {c}"


def _delete(c: int, cell: str = "") -> str:
    return f"DELETE {cell} FROM $ks.items WHERE tenant = :tenant AND id = :id AND c = {c}"


def _count(c: int, delta: str) -> str:
    return _update(c, f"v = v {delta}", "counts")


def _batch(kind: str, *parts: str) -> str:
    return f"BEGIN {kind} BATCH {'; '.join(parts)}; APPLY BATCH"


SCRIPTS = {
    "plain": [Write(_insert(0, 1), {0: 1}), Write(_update(0, "v = 2"), {0: 2}), Write(_delete(0), {})],
    "conditional": [
        Write(_insert(0, 1) + " IF NOT EXISTS", {0: 1}),
        Write(_update(0, "v = 2") + " IF v = 1", {0: 2}),
        Write(_delete(0) + " IF v = 2", {}),
    ],
    "conditional among plain": [
        Write(_insert(0, 1), {0: 1}),
        Write(_update(0, "v = 2") + " IF EXISTS", {0: 2}),
        Write(_update(0, "v = 3"), {0: 3}),
    ],
    "conditional batch": [
        Write(_batch("", _insert(0, 1) + " IF NOT EXISTS", _insert(1, [1])), {0: 1, 1: [1]}),
        Write(_insert(0, 9) + " IF NOT EXISTS", {0: 1, 1: [1]}, applied=False),
        Write(_batch("", _delete(0) + " IF v = 1", _update(1, "l = l + [2]")), {1: [1, 2]}),
    ],
    "list by value": [
        Write(_insert(0, [1, 2]), {0: [1, 2]}),
        Write(_update(0, "l = l + [3]"), {0: [1, 2, 3]}),
        Write(_update(0, "l = l - [2]"), {0: [1, 3]}),
    ],
    "list by index": [
        Write(_update(0, "l = [1, 2, 3]"), {0: [1, 2, 3]}),
        Write(_update(0, "l[1] = 5"), {0: [1, 5, 3]}),
        Write(_delete(0, "l[0]"), {0: [5, 3]}),
    ],
    "list replaced": [
        Write(_update(0, "l = l + [2]"), {0: [2]}),
        Write(_update(0, "l = [1] + l"), {0: [1, 2]}),
        Write(_update(0, "l = [7]"), {0: [7]}),
    ],
    "counter": [
        Write(_count(0, "+ 100"), {0: 100}),
        Write(_count(0, "- 10"), {0: 90}),
        Write(_batch("COUNTER", _count(0, "+ 1"), _count(1, "+ 5")), {0: 91, 1: 5}),
    ],
    "batch": [
        Write(_batch("", _insert(0, 1), _insert(1, 1, ":twin")), {0: 1, 1: 1}),
        Write(_batch("UNLOGGED", _update(0, "v = 2"), _insert(2, [1])), {0: 2, 1: 1, 2: [1]}),
        Write(_batch("", _update(2, "l = l + [2]"), _insert(1, 2, ":twin")), {0: 2, 1: 2, 2: [1, 2]}),
    ],
}
FULL_ROUNDS = max(map(len, SCRIPTS.values()))
# A conditional write is dated by the millisecond. This gap keeps timestamps in the order of the writes to one key.
WRITE_GAP = 0.004
MAX_IN_VALUES = 100  # ScyllaDB refuses a longer list.


def create_schema(session: Session, keyspace: str, replicas: int = 1) -> None:
    replication = {"class": "NetworkTopologyStrategy", "replication_factor": replicas}
    session.execute(f"CREATE KEYSPACE {keyspace} WITH replication = {replication}", timeout=120)
    for table, values in (("items", "v int, l list<int>"), ("counts", "v counter")):
        columns = f"tenant text, id int, c int, {values}, PRIMARY KEY ((tenant, id), c)"
        session.execute(f"CREATE TABLE {keyspace}.{table} ({columns})", timeout=120)


@dataclass
class Key:
    id: int  # A batch over two partitions also writes to -id.
    script: str
    acknowledged: int = 0
    in_doubt: bool = False  # The next write failed. Both outcomes are legal, and the key gets no further write.
    misjudged: bool = False  # A condition had the wrong result.

    @property
    def open(self) -> bool:
        return self.acknowledged < len(SCRIPTS[self.script]) and not (self.in_doubt or self.misjudged)

    def lost_writes(self, seen: Content) -> int:
        """Content that no earlier state explains counts as one lost write."""
        states = [{}, *(write.content for write in SCRIPTS[self.script])]
        if seen in states[self.acknowledged : self.acknowledged + 1 + self.in_doubt]:
            return int(self.misjudged)
        return min((self.acknowledged - at for at in range(self.acknowledged) if states[at] == seen), default=1)


class Loss(NamedTuple):
    tenant: str
    key: Key
    seen: Content
    writes: int


@functools.lru_cache(maxsize=256)
def _prepared(session: Session, text: str) -> Any:
    return session.prepare(text)


class Ledger:
    """Has one writer at a time."""

    def __init__(self, keyspace: str, tenant: str) -> None:
        self.keyspace, self.tenant = keyspace, tenant
        self.acknowledged_at: list[float] = []  # By time.monotonic().
        self.errors: list[Exception] = []
        self._keys: list[Key] = []

    def write(self, session: Session, rounds: int = FULL_ROUNDS) -> None:
        """Every write must succeed."""
        for _ in range(rounds):
            for key in self._next_round():
                self._advance(session, key)
            time.sleep(WRITE_GAP)

    def write_until(self, session: Session, stop: threading.Event, pause: float) -> None:
        """Goes on through an outage. `pause` follows each write and sets the rate."""
        while True:
            for key in self._next_round():
                try:
                    self._advance(session, key)
                except OUTAGE_ERRORS as error:
                    self.errors.append(error)
                if stop.wait(pause):
                    return

    def losses(self, session: Session) -> list[Loss]:
        assert self.acknowledged_at, f"{self.tenant} has no acknowledged write to judge"
        seen = self.read(session)
        judged = (Loss(self.tenant, key, seen[key.id], key.lost_writes(seen[key.id])) for key in self._keys)
        return [loss for loss in judged if loss.writes]

    def read(self, session: Session) -> dict[int, Content]:
        seen: dict[int, Content] = defaultdict(dict)
        for table in ("items", "counts"):
            ids = [key.id for key in self._keys if (key.script == "counter") == (table == "counts")]
            ids += [-key.id for key in self._keys if key.script == "batch" and table == "items"]
            text = f"SELECT * FROM {self.keyspace}.{table} WHERE tenant = '{self.tenant}'"
            for first in range(0, len(ids), MAX_IN_VALUES):
                values = ", ".join(map(str, ids[first : first + MAX_IN_VALUES]))
                for row in session.execute(f"{text} AND id IN ({values})"):
                    seen[abs(row.id)][row.c] = getattr(row, "l", None) or row.v
        return seen

    def ids_of(self, script: str) -> list[int]:
        return [key.id for key in self._keys if key.script == script]

    def _next_round(self) -> list[Key]:
        self._keys += [Key(number, script) for number, script in enumerate(SCRIPTS, len(self._keys) + 1)]
        return [key for key in self._keys if key.open]

    def _advance(self, session: Session, key: Key) -> None:
        write = SCRIPTS[key.script][key.acknowledged]
        text = write.text.replace("$ks", self.keyspace)
        values = {"tenant": self.tenant, "id": key.id, "twin": -key.id}
        key.in_doubt = True
        if key.id % 2:  # The number of scripts is odd, so each script runs in both forms.
            result = session.execute(_prepared(session, text), values)
        else:
            result = session.execute(re.sub(r":(\w+)", lambda marker: repr(values[marker[1]]), text))
        self.acknowledged_at.append(time.monotonic())
        key.in_doubt = False
        key.acknowledged += 1
        key.misjudged = " IF " in text and result.one()[0] != write.applied


@contextlib.contextmanager
def writing(session: Session, ledgers: list[Ledger], pause: float = 0.02) -> Iterator[None]:
    """Each ledger writes on its own thread. An error that no outage explains is raised at the end."""
    stop = threading.Event()
    with ThreadPoolExecutor(len(ledgers)) as pool:
        writers = [pool.submit(ledger.write_until, session, stop, pause) for ledger in ledgers]
        try:
            yield
        finally:
            stop.set()
            for writer in writers:
                writer.result()
