"""Samples a proxy's holds, pending writes and memory, and sums them up for each stage of a run."""

from __future__ import annotations

import contextlib
import re
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from long_outage import MIB, memory
from support import Penumbra

INTERVAL = 0.25  # Seconds.
MEMORY_INTERVAL = 5.0
BUCKET = re.compile(r'penumbra_hold_seconds_bucket\{le="(.+)"\}')


@dataclass
class Watched:
    samples: int = 0
    missed_samples: int = 0
    held: int = 0
    held_for_rows: int = 0
    longest_hold_ms: float = 0
    oldest_pending_seconds: float = 0
    most_pending: int = 0
    resident_mib: float = 0  # At the last sample.
    least_resident_mib: float = 0
    most_resident_mib: float = 0
    least_anonymous_mib: float = 0  # Without the program's code.
    most_budget_mib: float = 0
    # The moments of the two records: "from" and "to" in seconds since 1970, and what else was seen then.
    longest_hold: dict[str, Any] = field(default_factory=dict)
    oldest_pending: dict[str, Any] = field(default_factory=dict)


def core_waits(pid: int) -> Counter[str]:
    """The milliseconds for which the threads of each name were ready to run, and had no core."""
    waits: Counter[str] = Counter()
    for thread in Path(f"/proc/{pid}/task").glob("*"):
        with contextlib.suppress(OSError):  # The thread has ended.
            nanos = int((thread / "schedstat").read_text().split()[1])
            waits[(thread / "comm").read_text().strip()] += nanos // 1_000_000
    return waits


def longest_hold_seconds(before: dict[str, float], now: dict[str, float]) -> float:
    """Between two samples. It is exact if it is the process's longest, and else the bound of a histogram's bucket."""
    longest = now["penumbra_longest_hold_seconds"]
    if longest > before.get("penumbra_longest_hold_seconds", 0):
        return longest
    added = {float(found[1]): now[name] - before.get(name, 0) for name in now if (found := BUCKET.fullmatch(name))}
    holds = max(added.values())
    return min(longest, *(bound for bound, count in added.items() if count == holds)) if holds else 0


class ProxyWatch:
    def __init__(self, proxy: Penumbra) -> None:
        self.memory: list[tuple[float, float]] = []  # Seconds of the run, and resident MiB.
        self._proxy = proxy
        self._began = time.monotonic()
        self._lock = threading.RLock()
        self._watched = Watched()
        self._last: dict[str, float] = {}
        self._last_asked = time.time()
        self._last_waits: Counter[str] = Counter()

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        stop = threading.Event()

        def keep_sampling() -> None:
            while not stop.wait(INTERVAL):
                self._sample()

        with ThreadPoolExecutor(1) as pool:
            thread = pool.submit(keep_sampling)
            try:
                yield
            finally:
                stop.set()
                thread.result()

    @contextlib.contextmanager
    def restarting(self) -> Iterator[None]:
        """The old process is sampled once more, and the counters of the new one begin at zero."""
        with self._lock:
            self._sample()
            try:
                yield
            finally:
                self._last, self._last_waits = {}, Counter()

    def take(self) -> Watched:
        """The figures since the last call."""
        with self._lock:
            self._sample()
            watched, self._watched = self._watched, Watched()
            return watched

    def _sample(self) -> None:
        with self._lock:
            asked = time.time()
            try:
                status, text = self._proxy.http("GET", "/metrics")
            except OSError:
                status = None
            if status != 200:
                self._watched.missed_samples += 1
                return
            lines = (line.rsplit(" ", 1) for line in text.splitlines() if line.startswith("penumbra_"))
            self._add({name: float(value) for name, value in lines})
            self._last_asked = asked

    def _add(self, now: dict[str, float]) -> None:
        def added(name: str) -> int:
            return int(now[name] - self._last.get(name, 0))

        watched = self._watched
        watched.samples += 1
        watched.held += added("penumbra_requests_held_total")
        watched.held_for_rows += added("penumbra_requests_held_for_rows_total")
        at, waits = time.time(), core_waits(self._proxy.pid)
        if (hold := round(1000 * longest_hold_seconds(self._last, now), 1)) > watched.longest_hold_ms:
            watched.longest_hold_ms = hold
            watched.longest_hold = {
                "from": self._last_asked - hold / 1000,  # It has ended since the last sample.
                "to": at,
                "held": added("penumbra_requests_held_total"),
                "held_for_rows": added("penumbra_requests_held_for_rows_total"),
                "waits_for_a_core_ms": dict(waits - self._last_waits),
            }
        if (oldest := round(now["penumbra_journal_oldest_owed_seconds"], 2)) > watched.oldest_pending_seconds:
            watched.oldest_pending_seconds = oldest
            at_risk = sum(value for name, value in now.items() if name.startswith("penumbra_migration_at_risk{"))
            pending = now["penumbra_journal_owed"]
            watched.oldest_pending = {"from": at - oldest, "to": at, "pending": pending, "at_risk": at_risk}
        watched.most_pending = max(watched.most_pending, int(now["penumbra_journal_owed"]))
        self._add_memory(now["penumbra_memory_used_bytes"])
        self._last, self._last_waits = now, waits

    def _add_memory(self, budget_bytes: float) -> None:
        watched = self._watched
        resident, anonymous = (round(memory(self._proxy, name) / MIB, 1) for name in ("VmRSS", "RssAnon"))
        watched.resident_mib = resident
        watched.least_resident_mib = min(watched.least_resident_mib or resident, resident)
        watched.most_resident_mib = max(watched.most_resident_mib, resident)
        watched.least_anonymous_mib = min(watched.least_anonymous_mib or anonymous, anonymous)
        watched.most_budget_mib = max(watched.most_budget_mib, round(budget_bytes / MIB, 1))
        seconds = round(time.monotonic() - self._began, 1)
        if not self.memory or seconds >= self.memory[-1][0] + MEMORY_INTERVAL:
            self.memory.append((seconds, watched.resident_mib))
