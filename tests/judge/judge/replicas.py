"""Clusters of three replicas, of which one misses writes for good."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from faults.stage import Stage

from .report import MISSED_WRITES, Report
from .schema import Table

REPLICAS = 3
# Without hints, only a read repair brings the missed writes to the replica.
CLUSTER_OPTIONS = ("--nodes", str(REPLICAS), "--set", "hinted_handoff_enabled=false")


def prepare(tables: list[Table]) -> None:
    for table in tables:
        table.always_speculates = True
        table.short_grace = "never"  # A stale replica and purged tombstones bring rows back on any cluster.


@contextlib.contextmanager
def replica_down(stage: Stage, report: Report) -> Iterator[None]:
    """Stops the last node of each cluster, and starts it again."""

    def on_both(verb: str) -> None:
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda side: side.cluster.do(verb, "--node", str(REPLICAS)), stage.sides.values()))
        report.note(f"node {REPLICAS} of both clusters: {verb}", subject="all")

    on_both("stop")
    before = report.figures["writes acknowledged"]
    try:
        yield
    finally:
        report.figures[MISSED_WRITES] += report.figures["writes acknowledged"] - before
        on_both("restart")
