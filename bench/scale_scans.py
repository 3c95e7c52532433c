"""The bytes that the source sends for a copy and a verify of some tenants of a shared table."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Iterator

from cassandra.concurrent import execute_concurrent
from cassandra.query import BatchStatement, BatchType
from pair_stand import Figures, Stand, connected

TENANTS = 100
ROWS_IN_PARTITION = 25
VALUE_BYTES = 400
KEY_BYTES = len("t00") + 4
SHARES = {"one": range(1), "tenth": range(10, 20), "half": range(50, 100)}


def fill(stand: Stand, table: str, partitions: int) -> None:
    stand.session.execute(
        f"CREATE TABLE {table} (tenant text, id int, n int, body blob, PRIMARY KEY ((tenant, id), n))", timeout=120
    )
    with connected(stand.clusters["source"].contact_point) as source:
        insert = source.prepare(f"INSERT INTO {table} (tenant, id, n, body) VALUES (?, ?, ?, ?)")

        def batches() -> Iterator[tuple[BatchStatement, tuple[()]]]:
            for number in range(TENANTS * partitions):
                batch = BatchStatement(BatchType.UNLOGGED)
                for row in range(ROWS_IN_PARTITION):
                    batch.add(insert, (f"t{number % TENANTS:02}", number // TENANTS, row, os.urandom(VALUE_BYTES)))
                yield batch, ()

        execute_concurrent(source, batches(), concurrency=4)


def received_from_source(stand: Stand) -> int:
    """By the kernel's count for the proxy's connections, so that the proxy does not judge itself."""
    command = ["ss", "-tinpOH", "dst", stand.clusters["source"].contact_point]
    lines = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
    counts = [re.search(r"bytes_received:(\d+)", line) for line in lines if f"pid={stand.proxy.pid}," in line]
    assert any(counts), "the proxy has no connection to the source"
    return sum(int(count[1]) for count in counts if count)


def measure(stand: Stand, partitions: int) -> Figures:
    table = f"{stand.keyspace}.assets"
    fill(stand, table, partitions)
    keys = TENANTS * partitions * KEY_BYTES
    figures: Figures = {"rows": TENANTS * partitions * ROWS_IN_PARTITION}
    for share, numbers in SHARES.items():
        for number in numbers:
            scope = {"tenants": [f"t{number:02}"], "tables": {"allow": [table]}}
            stand.ask("migrations", {"name": f"{share}-{number}", **scope})
        before = received_from_source(stand)
        stand.proxy.cli("run", f"{share}-*", "--wave", str(len(numbers)), timeout=1800)
        own = len(numbers) * partitions * ROWS_IN_PARTITION * (KEY_BYTES + 4 + VALUE_BYTES)
        figures[f"read_to_own_{share}"] = round((received_from_source(stand) - before - keys) / own, 2)
    with connected(stand.clusters["target"].contact_point) as target:
        moved = sum(1 for _ in target.execute(f"SELECT n FROM {table}"))
    expected = sum(map(len, SHARES.values())) * partitions * ROWS_IN_PARTITION
    assert moved == expected, f"the target has {moved} rows instead of {expected}"
    return figures | {"read_to_own": max(figures[f"read_to_own_{share}"] for share in SHARES)}
