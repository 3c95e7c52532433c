"""The application of bench/busy: which rows it has, and who reads and writes them when."""

from __future__ import annotations

import contextlib
import itertools
import random
import threading
import time
from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

from checked_client import CheckedClient, Tally
from checked_rows import ConditionalRow, CounterRow, Key, LargeRow, ListRow, PlainRow, Row, Slice
from timeout_relay import SLOW_MARK

WORKERS = 32
READS_PER_WRITE = 3
WRITE_WEIGHTS = {"plain": 27, "conditional": 1, "list": 1, "counter": 1, "large": 1}
TENANT_ROWS = (PlainRow, PlainRow, PlainRow, ConditionalRow, ListRow, CounterRow)
WIDE_ID, TENANT_ID, LARGE_ID = 0, 1, 2  # Partitions of a tenant.
LARGE_ROWS, LARGE_RATE = 3, 0.2  # The rate is in requests a second.
SLOW_READERS = 2
FINAL_ATTEMPTS = 3  # The last read of a row can meet an injected timeout too.


def rows_from(first: Key) -> list[Row]:
    return [make(Key(first.tenant, first.id, c)) for c, make in enumerate(TENANT_ROWS, first.c)]


class Worker:
    """One connection, and the rows that only it reads and writes."""

    def __init__(self, client: CheckedClient, rows: list[Row], rate: float, seed: int) -> None:
        self.client, self.rows = client, rows
        self._interval = 1 / rate
        self._random = random.Random(seed)
        self._recent: deque[Row] = deque(maxlen=8)
        self._by_kind: dict[str, list[Row]] = defaultdict(list)
        for row in self._random.sample(rows, len(rows)):
            self._by_kind[row.kind].append(row)

    def run(self, stop: threading.Event) -> None:
        """A worker that was kept waiting makes up for one second at most."""
        due = time.monotonic() + self._random.random() * self._interval
        for step in itertools.cycle([self._write, *[self._read] * READS_PER_WRITE]):
            if stop.wait(due - time.monotonic()):
                return
            step()
            due = max(due + self._random.uniform(0, 2 * self._interval), time.monotonic() - 1)

    def _write(self) -> None:
        (kind,) = self._random.choices(list(self._by_kind), [WRITE_WEIGHTS[kind] for kind in self._by_kind])
        rows = self._by_kind[kind]
        row = rows[int(len(rows) * self._random.random() ** 3)]  # Some rows are hot.
        row.write(self.client)
        self._recent.append(row)

    def _read(self) -> None:
        """Half of the reads follow a write closely, because a stale answer shows only then."""
        self._random.choice(self._recent if self._random.random() < 0.5 else self.rows).read(self.client)


class Traffic:
    def __init__(self, address: str, tenants: list[str], rate: float, wide_rows: int) -> None:
        self.tally = Tally()
        self._address = address
        self._slices = [Slice(Key(tenants[0], WIDE_ID, c)) for c in range(0, wide_rows, Slice.ROWS)]
        self._workers = []
        for number in range(WORKERS):
            rows = [row for tenant in tenants[number::WORKERS] for row in rows_from(Key(tenant, TENANT_ID, 0))]
            rows += rows_from(Key(tenants[0], WIDE_ID, -len(TENANT_ROWS) * (number + 1)))
            self._workers.append(Worker(self._new_client(), rows, rate / WORKERS, number))
        large: list[Row] = [LargeRow(Key(tenant, LARGE_ID, 0)) for tenant in tenants[-LARGE_ROWS:]]
        self._workers.append(Worker(self._new_client(), large, LARGE_RATE, WORKERS))

    def fill(self) -> None:
        """Writes every row once, so that the copy has work."""

        def fill_share(worker: Worker, slices: Sequence[Slice]) -> None:
            for row in worker.rows:
                row.write(worker.client)
            for each in slices:
                each.fill(worker.client)

        with ThreadPoolExecutor(8) as pool:
            list(pool.map(fill_share, self._workers, self._shares_of_slices()))

    @contextlib.contextmanager
    def running(self, slow_seconds: float) -> Iterator[None]:
        """The slow readers take turns, so that one is always in the middle of its read. 0 seconds: there are none."""
        stop = threading.Event()
        with ThreadPoolExecutor(len(self._workers) + SLOW_READERS) as pool:
            threads = [pool.submit(worker.run, stop) for worker in self._workers]
            for number in range(SLOW_READERS if slow_seconds else 0):
                threads.append(pool.submit(self._read_slowly, stop, number * slow_seconds / SLOW_READERS))
            try:
                yield
            finally:
                stop.set()
                for thread in threads:
                    thread.result()

    def read_everything(self) -> int:
        """Returns how many rows and slices stayed without an answer. A worker gives up at its first."""

        def unread(worker: Worker, slices: Sequence[Slice]) -> int:
            left: list[Row | Slice] = [*worker.rows, *slices]
            while left and any(left[-1].read(worker.client) for _ in range(FINAL_ATTEMPTS)):
                left.pop()
            worker.client.close()
            return len(left)

        with ThreadPoolExecutor(8) as pool:
            return sum(pool.map(unread, self._workers, self._shares_of_slices()))

    def _new_client(self) -> CheckedClient:
        return CheckedClient(self._address, self.tally)

    def _shares_of_slices(self) -> list[list[Slice]]:
        return [self._slices[number :: len(self._workers)] for number in range(len(self._workers))]

    def _read_slowly(self, stop: threading.Event, delay: float) -> None:
        with contextlib.closing(self._new_client()) as client:
            while not stop.wait(delay):
                delay = 0 if random.choice(self._slices).read(client, SLOW_MARK, "slow_read") else 0.1
