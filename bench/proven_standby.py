"""A proven standby of many rows before two real clusters, and the light load of its application."""

from __future__ import annotations

import argparse
import contextlib
import math
import random
import tempfile
import threading
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from cassandra import DriverException, RequestExecutionException
from cassandra.cluster import NoHostAvailable
from cassandra.connection import ConnectionException
from cassandra.protocol import ErrorMessage
from paced_writer import ALL, PacedWriter
from pair_stand import VERSIONS, ask, cluster_name, connected, keep_log
from support import CassandraCluster, Penumbra

KEYSPACE = MIGRATION = "proof"
MOST_REPLICAS = 3
PARTITION_ROWS = {"archive": 100, "items": 2, "notes": 100}
WRITTEN_SHARE = 0.04  # Of the rows are in `items`, the table that the application writes.
NOTES_PARTITIONS = 10
FAILURES = (DriverException, RequestExecutionException, NoHostAvailable, ConnectionException, ErrorMessage)


def partitions_of(rows: int) -> dict[str, int]:
    """By table. They have at least so many rows."""
    written = max(1, round(rows * WRITTEN_SHARE / PARTITION_ROWS["items"]))
    others = math.ceil((rows - written * PARTITION_ROWS["items"]) / PARTITION_ROWS["archive"])
    return {"archive": max(1, others), "items": written, "notes": NOTES_PARTITIONS}


def fill(cluster: CassandraCluster, replicas: int, partitions: dict[str, int]) -> None:
    """Both clusters get the same cells at the same timestamp, which is quicker than a copy."""
    replication = {"class": "NetworkTopologyStrategy", "replication_factor": replicas}
    columns = "tenant text, id int, c int, v int, old int, PRIMARY KEY ((tenant, id), c)"
    with connected(cluster.contact_point, schema_metadata_enabled=False) as session:
        session.execute(f"CREATE KEYSPACE {KEYSPACE} WITH replication = {replication}", timeout=120)
        for table in partitions:
            session.execute(f"CREATE TABLE {KEYSPACE}.{table} ({columns})", timeout=120)
    for table, count in partitions.items():
        insert = f"INSERT INTO {KEYSPACE}.{table} (tenant, id, c, v) VALUES ('acme', ?, {{0}}, {{0}});"
        rows = "".join(insert.format(row) for row in range(PARTITION_ROWS[table]))
        batch = f"BEGIN UNLOGGED BATCH USING TIMESTAMP 1700000000000000 {rows} APPLY BATCH"
        # A replica that had dropped a batch would put its table in doubt later.
        writer = PacedWriter(cluster.contact_point, batch, count=count, markers=PARTITION_ROWS[table], consistency=ALL)
        writer.join()
        assert writer.acknowledged == count, f"{cluster.name} took {writer.acknowledged} of {count} batches of {table}"


@dataclass
class Standby:
    clusters: dict[str, CassandraCluster]
    proxy: Penumbra
    partitions: dict[str, int]
    written_table: str = "items"
    writes: int = 0  # That the application got acknowledged.
    _read_before: Counter[str] = field(default_factory=Counter)  # By processes that have ended.

    @property
    def rows(self) -> int:
        return sum(PARTITION_ROWS[table] * count for table, count in self.partitions.items())

    def health(self) -> dict[str, object]:
        health: dict[str, object] = ask(self.proxy, f"migrations/{MIGRATION}")["health"]
        return health

    def is_ready(self) -> bool:
        """The shadow is proven, and neither Penumbra nor the operator has anything left to do."""
        health = self.health()
        return health["sync"] == "in_step" and bool(health["served"]) and not health.get("next_command")

    def rows_read(self) -> Counter[str]:
        """The counters of rows by their names in /metrics, over all processes."""
        lines = self.proxy.http("GET", "/metrics")[1].splitlines()
        counters = (line.rsplit(" ", 1) for line in lines if "_rows_read_total{" in line)
        now = {name: int(float(value)) for name, value in counters}
        return self._read_before + Counter(now)

    def kill_proxy(self) -> None:
        self._read_before = self.rows_read()
        self.proxy.kill9()

    def start_what_is_down(self) -> None:
        for cluster in self.clusters.values():
            cluster.do("restart")
            cluster.do("resume")
        if not self.proxy.running():
            self.proxy.start()

    @contextlib.contextmanager
    def loaded(self, rate: int) -> Iterator[None]:
        stop = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            application = pool.submit(self._keep_writing, rate, stop)
            try:
                yield
            finally:
                stop.set()
                application.result()

    def _keep_writing(self, rate: int, stop: threading.Event) -> None:
        quiet = {"schema_metadata_enabled": False, "token_metadata_enabled": False}
        while not stop.wait(0.5):
            # The events make requests fail. The application then connects again.
            with contextlib.suppress(*FAILURES), connected(self.proxy.contact_point, timeout=5, **quiet) as session:
                while not stop.wait(1 / rate):
                    table = self.written_table
                    update = f"UPDATE {KEYSPACE}.{table} SET v = %s WHERE tenant = 'acme' AND id = %s AND c = %s"
                    row = random.randrange(self.partitions[table]), random.randrange(PARTITION_ROWS[table])
                    session.execute(update, (self.writes, *row))
                    self.writes += 1


@contextlib.contextmanager
def proven_standby(options: argparse.Namespace) -> Iterator[Standby]:
    """Each cluster has one node for each replica. The proxy has default settings."""
    partitions = partitions_of(options.rows)

    def start(side: str, first: int) -> CassandraCluster:
        shape = ("--version", VERSIONS[side], "--nodes", str(options.replicas))
        place = ("--address", f"{options.network}.{first}")
        cluster = CassandraCluster.up(cluster_name(options, side), "--fresh", *shape, *place)
        fill(cluster, options.replicas, partitions)
        return cluster

    with ThreadPoolExecutor() as pool:
        clusters = dict(zip(VERSIONS, pool.map(start, VERSIONS, (1, 1 + MOST_REPLICAS)), strict=True))
    source, target = (cluster.contact_point for cluster in clusters.values())
    with tempfile.TemporaryDirectory(prefix="penumbra-bench-") as home:
        # The continuous verify would count as a cost of each event.
        flags = ("--tenant-column", "tenant", "--verify.standby-rows-per-second", "0")
        proxy = Penumbra(Path(home), source, target, flags, f"{options.network}.9")
        try:
            proxy.start().cli("migration", "create", MIGRATION, "--table", f"{KEYSPACE}.*", "--purpose", "standby")
            proxy.cli("run", MIGRATION, "--purpose", "standby", "--preloaded", "--wait", timeout=3600)
            yield Standby(clusters, proxy, partitions)
        finally:
            proxy.stop()
            keep_log(options, proxy, KEYSPACE)
