"""What the machine gives to others during a stage of bench/busy: shares of the CPU, and latencies without the proxy."""

from __future__ import annotations

import contextlib
import math
import os
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from checked_rows import ITEMS, WHERE, Key
from faults.client import Client, Statement
from faults.history import History

PAUSE = 0.25  # Seconds between two attempts of a probe.
PATIENCE = 30.0
Probe = Callable[[], bool]  # Returns whether it succeeded.


def direct_read(address: str) -> Probe:
    """Reads an absent row at LOCAL_QUORUM. A write would make the clusters differ."""
    client = Client(address, 4, History(), lambda *_: True, lambda _: None, PATIENCE)
    statement = Statement(f"SELECT v FROM {ITEMS} {WHERE}", Key("direct", 0, 0).values())
    return lambda: bool(client.connected(0)) and client.read(statement) is not None


def synced_write(file: Path) -> Probe:
    def probe() -> bool:
        with file.open("ab", buffering=0) as opened:
            opened.write(bytes(512))
            os.fdatasync(opened.fileno())
        return True

    return probe


def latencies(seconds: list[float | None]) -> dict[str, float]:
    """None stands for a failed attempt."""
    answered = sorted(one for one in seconds if one is not None)
    shares = {"p50_ms": 0.5, "p99_ms": 0.99, "max_ms": 1.0} if answered else {}
    ranks = {name: round(1000 * answered[math.ceil(share * len(answered)) - 1], 1) for name, share in shares.items()}
    return {"answered": len(answered), "failed": len(seconds) - len(answered), **ranks}


def cpu_ticks(pid: int) -> int | None:
    """Of all threads, also of those that have ended. None if the process has ended."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return None
    return int(fields[11]) + int(fields[12])


class MachineWatch:
    def __init__(self, processes: Callable[[], dict[str, list[int]]], probes: dict[str, Probe]) -> None:
        """`processes` gives the present ids of each group."""
        self._processes, self._probes = processes, probes
        self._lock = threading.Lock()
        self._since = time.monotonic()
        self._ticks: dict[int, int] = {}
        self._used: Counter[str] = Counter()
        self._seconds: dict[str, list[float | None]] = {name: [] for name in probes}

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        stop = threading.Event()

        def keep_probing(name: str) -> None:
            while not stop.wait(PAUSE):
                began = time.monotonic()
                took = time.monotonic() - began if self._probes[name]() else None
                with self._lock:
                    self._seconds[name].append(took)

        def keep_counting() -> None:  # A process may end within a stage.
            while not stop.wait(1):
                self._count()

        self.take()
        with ThreadPoolExecutor(len(self._probes) + 1) as pool:
            threads = [pool.submit(keep_counting), *(pool.submit(keep_probing, name) for name in self._probes)]
            try:
                yield
            finally:
                stop.set()
                for thread in threads:
                    thread.result()

    def take(self) -> dict[str, Any]:
        """The figures since the last call. 100 % is all cores."""
        self._count()
        with self._lock:
            since, self._since = self._since, time.monotonic()
            used, self._used = self._used, Counter()
            seconds, self._seconds = self._seconds, {name: [] for name in self._probes}
        all_ticks = (self._since - since) * os.sysconf("SC_CLK_TCK") * (os.cpu_count() or 1)
        return {
            "cpu_percent": {group: round(100 * ticks / all_ticks, 1) for group, ticks in used.items()},
            "direct": {name: latencies(its) for name, its in seconds.items()},
        }

    def _count(self) -> None:
        with self._lock:
            for group, pids in self._processes().items():
                for pid in pids:
                    if (ticks := cpu_ticks(pid)) is not None:
                        self._used[group] += ticks - self._ticks.get(pid, 0)
                        self._ticks[pid] = ticks
