"""The statements for each kind of row. Every answer is judged by the row's history (read_checker.py)."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import deque
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from checked_client import Answer, CheckedClient
from faults.client import LOCAL_SERIAL, UNLOGGED, Request, Statement
from faults.history import OK, UNKNOWN
from read_checker import ConditionalHistory, CounterHistory, ListHistory, RegisterHistory

KEYSPACE = "busy"
ITEMS, COUNTS = f"{KEYSPACE}.items", f"{KEYSPACE}.counts"
WHERE = "WHERE tenant = ? AND id = ? AND c = ?"
DIGITS = 10
CORRUPT = -1  # No write has this number.
DELETE_EVERY = 20


def text_of(number: int, size: int) -> str:
    return f"{number:0{DIGITS}}" * (size // DIGITS)


def number_in(text: bytes, size: int) -> int:
    head = text[:DIGITS]
    return int(head) if head.isdigit() and text == head * (size // DIGITS) else CORRUPT


def integer(cell: bytes) -> int:
    return int.from_bytes(cell, "big", signed=True)


@dataclass(frozen=True)
class Key:
    tenant: str
    id: int
    c: int

    def values(self) -> list[tuple[str, Any]]:
        return [("text", self.tenant), ("int", self.id), ("int", self.c)]


class Row(ABC):
    """One client owns a row, and has one request for it at a time."""

    kind: str
    _select: str

    def __init__(self, key: Key, history: Any) -> None:
        self._key, self._history = key, history
        self._writes = 0
        self._failures: deque[str] = deque(maxlen=3)  # The last ones, to explain a wrong read.

    def __str__(self) -> str:
        return f"{self._key} with {self._history}; failed writes: {list(self._failures)}"

    def read(self, client: CheckedClient) -> bool:
        """Returns whether the read was answered."""
        kind = "large_read" if self.kind == "large" else "read"
        answer = client.send(kind, Request([Statement(f"{self._select} {WHERE}", self._key.values())]))
        if answer.outcome == OK:
            seen = self._decode(answer.rows[0][0] if answer.rows else None)
            client.judged(self._history.accepts(seen), self, seen)
        return bool(answer.outcome == OK)

    def write(self, client: CheckedClient) -> None:
        self._writes += 1
        self._write(client, self._writes)

    def _send(self, client: CheckedClient, text: str, *values: tuple[str, Any]) -> Answer:
        return client.send(self.kind, Request([Statement(f"{text} {WHERE}", [*values, *self._key.values()])]))

    def _record(self, answer: Answer, value: int | None) -> None:
        if answer.outcome == OK:
            self._history.acknowledged(value)
            return
        self._failures.append(f"{value} at {datetime.now(UTC):%H:%M:%S.%f}: {answer.error[:80]}")
        if answer.outcome == UNKNOWN:
            self._history.unknown(value)

    @abstractmethod
    def _write(self, client: CheckedClient, number: int) -> None: ...

    @abstractmethod
    def _decode(self, cell: bytes | None) -> object: ...


class PlainRow(Row):
    kind, _select = "plain", f"SELECT t FROM {ITEMS}"
    _size = 100

    def __init__(self, key: Key) -> None:
        super().__init__(key, RegisterHistory())

    def _write(self, client: CheckedClient, number: int) -> None:
        if number % DELETE_EVERY == 3:  # Early, because most rows get few writes.
            self._record(self._send(client, f"DELETE FROM {ITEMS}"), None)
        else:
            self._record(self._send(client, f"UPDATE {ITEMS} SET t = ?", ("text", text_of(number, self._size))), number)

    def _decode(self, cell: bytes | None) -> int | None:
        return None if cell is None else number_in(cell, self._size)


class LargeRow(PlainRow):
    kind, _size = "large", 10_000_000


class ConditionalRow(Row):
    kind, _select = "conditional", f"SELECT v FROM {ITEMS}"

    def __init__(self, key: Key) -> None:
        super().__init__(key, ConditionalHistory())

    def _write(self, client: CheckedClient, number: int) -> None:
        expected = [] if self._history.certain is None else [("int", self._history.certain)]
        text = f"UPDATE {ITEMS} SET v = ? {WHERE} IF v = {'?' if expected else 'null'}"
        statement = Statement(text, [("int", number), *self._key.values(), *expected])
        answer = client.send(self.kind, Request([statement], serial=LOCAL_SERIAL))
        if answer.outcome == OK and answer.rows[0][0] == b"\0":
            _, *found = answer.rows[0]  # An absent row gives no column after `[applied]`.
            seen = self._decode(found[0] if found else None)
            client.judged(self._history.accepts_not_applied(seen), self, f"{seen}, not applied,")
        else:
            self._record(answer, number)

    def _decode(self, cell: bytes | None) -> int | None:
        return None if cell is None else integer(cell)


class ListRow(Row):
    kind, _select = "list", f"SELECT l FROM {ITEMS}"

    def __init__(self, key: Key) -> None:
        super().__init__(key, ListHistory())

    def _write(self, client: CheckedClient, number: int) -> None:
        self._record(self._send(client, f"UPDATE {ITEMS} SET l = l + ?", ("list<int>", [number])), number)

    def _decode(self, cell: bytes | None) -> list[int]:
        """The count comes first, then a length and a value for each element. All have four bytes."""
        return [integer(cell[at : at + 4]) for at in range(8, len(cell), 8)] if cell else []


class CounterRow(Row):
    kind, _select = "counter", f"SELECT v FROM {COUNTS}"

    def __init__(self, key: Key) -> None:
        super().__init__(key, CounterHistory())

    def _write(self, client: CheckedClient, number: int) -> None:
        self._record(self._send(client, f"UPDATE {COUNTS} SET v = v + ?", ("counter", number)), number)

    def _decode(self, cell: bytes | None) -> int:
        return integer(cell) if cell else 0


@dataclass(frozen=True)
class Slice:
    """Rows of the wide partition that never change after `fill`. So any client may read them."""

    ROWS, SIZE = 100, 1000
    first: Key

    def fill(self, client: CheckedClient) -> None:
        text = f"INSERT INTO {ITEMS} (tenant, id, c, t) VALUES (?, ?, ?, ?)"
        partition = self.first.values()[:2]
        inserts = [Statement(text, [*partition, ("int", c), ("text", text_of(c, self.SIZE))]) for c in self._range()]
        assert client.send("fill", Request(inserts, batch=UNLOGGED)).outcome == OK, f"cannot fill {self}"

    def read(self, client: CheckedClient, alias: str = "t", kind: str = "read") -> bool:
        """Returns whether the read was answered."""
        text = f"SELECT t AS {alias} FROM {ITEMS} WHERE tenant = ? AND id = ? AND c >= ? AND c < ?"
        answer = client.send(kind, Request([Statement(text, [*self.first.values(), ("int", self._range().stop)])]))
        if answer.outcome == OK:
            seen = [number_in(cell or b"", self.SIZE) for (cell,) in answer.rows]
            client.judged(seen == list(self._range()), self, seen)
        return bool(answer.outcome == OK)

    def _range(self) -> range:
        return range(self.first.c, self.first.c + self.ROWS)
