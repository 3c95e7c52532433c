"""Measures the copy of a table with twelve indexes, with and without `defer-indexes`.

tools/venv python bench/deferred_indexes.py [ROWS]

Uses the two clusters of the integration tests, and leaves them up.
"""

from __future__ import annotations

import os
import sys
import tempfile
import time
import uuid
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests" / "integration"))

import support
from cassandra.concurrent import execute_concurrent_with_args

KEYSPACE = "deferred_indexes"
COLUMNS = [f"v{n}" for n in range(12)]


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def fill(source: support.CassandraCluster, rows: int) -> None:
    session = support.connect(source.contact_point, timeout=120)
    session.execute(f"DROP KEYSPACE IF EXISTS {KEYSPACE}")
    replication = "{'class': 'SimpleStrategy', 'replication_factor': 1}"
    session.execute(f"CREATE KEYSPACE {KEYSPACE} WITH replication = {replication}")
    session.execute(f"CREATE TABLE {KEYSPACE}.t (k uuid PRIMARY KEY, {', '.join(f'{c} int' for c in COLUMNS)})")
    insert = session.prepare(f"INSERT INTO {KEYSPACE}.t (k, {', '.join(COLUMNS)}) VALUES (?{', ?' * len(COLUMNS)})")
    execute_concurrent_with_args(session, insert, ((uuid.uuid4(), *[n % 1000] * len(COLUMNS)) for n in range(rows)))
    for column in COLUMNS:
        session.execute(f"CREATE INDEX ON {KEYSPACE}.t ({column})")
    session.cluster.shutdown()


def measure(source: support.CassandraCluster, target: support.CassandraCluster, flags: tuple[str, ...]) -> str:
    session = support.connect(target.contact_point, timeout=120)
    built = f"""SELECT index_name FROM system."IndexInfo" WHERE table_name = '{KEYSPACE}'"""
    pid = target.status()["nodes"][0]["pid"]
    with tempfile.TemporaryDirectory() as home:
        process = support.Penumbra(Path(home), source.contact_point, target.contact_point, flags).start()
        try:
            process.cli("schema", "copy")
            process.cli("migration", "create", "all", "--table", f"{KEYSPACE}.*")
            process.cli("switch", "all", "--to", "shadow_async")
            began, used = time.monotonic(), cpu_seconds(pid)
            process.cli("copy", "all", timeout=3600)
            copy = f"copy {time.monotonic() - began:.1f} s, target CPU {cpu_seconds(pid) - used:.1f} s"
            support.eventually(lambda: len(session.execute(built).all()) == len(COLUMNS), "all are built", 3600, 0.5)
            return f"{copy}; until built {time.monotonic() - began:.1f} s, target CPU {cpu_seconds(pid) - used:.1f} s"
        finally:
            process.stop()
            session.execute(f"DROP KEYSPACE IF EXISTS {KEYSPACE}")
            session.cluster.shutdown()


def main() -> None:
    source = support.CassandraCluster.up(support.SOURCE_NAME, "--version", "4.1", "--address", support.SOURCE_ADDRESS)
    target = support.CassandraCluster.up(support.TARGET_NAME, "--version", "5.0", "--address", support.TARGET_ADDRESS)
    fill(source, int(sys.argv[1]) if len(sys.argv) > 1 else 100_000)
    for flags in ((), ("--defer-indexes",)) * 2:
        print(f"{'deferred' if flags else 'kept':9}{measure(source, target, flags)}", flush=True)
    session = support.connect(source.contact_point, timeout=120)
    session.execute(f"DROP KEYSPACE {KEYSPACE}")
    session.cluster.shutdown()


if __name__ == "__main__":
    main()
