"""One proxy before two real clusters of several nodes, with a relay before every node (timeout_relay.py)."""

from __future__ import annotations

import argparse
import contextlib
import os
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from busy_profile import TRACE
from ledger import create_schema
from pair_stand import VERSIONS, cluster_name, connected, keep_log
from support import CassandraCluster, Penumbra
from timeout_relay import NODE_PORT, PORT, TimeoutRelay, timeout_relay

MOST_REPLICAS = 3
HEAP = "1G"  # A node copies a cell of 10 MB several times.


@dataclass
class RelayedStand:
    clusters: dict[str, CassandraCluster]
    relay: TimeoutRelay
    proxy: Penumbra


@contextlib.contextmanager
def relayed_stand(options: argparse.Namespace, keyspace: str) -> Iterator[RelayedStand]:
    """Each cluster has one node for each replica. The proxy has default settings."""
    hosts = {
        side: [f"{options.network}.{1 + number * MOST_REPLICAS + node}" for node in range(options.replicas)]
        for number, side in enumerate(VERSIONS)
    }

    def start(side: str) -> CassandraCluster:
        shape = ("--version", VERSIONS[side], "--nodes", str(options.replicas), "--heap", HEAP)
        place = ("--address", hosts[side][0], "--port", str(NODE_PORT))
        cluster = CassandraCluster.up(cluster_name(options, side), "--fresh", *shape, *place)
        with connected(cluster.contact_point) as session:
            create_schema(session, keyspace, options.replicas)
            session.execute(f"ALTER TABLE {keyspace}.items ADD t text", timeout=120)
        return cluster

    if options.logs:
        options.logs.mkdir(parents=True, exist_ok=True)
    trace = options.logs / TRACE if options.logs else Path(os.devnull)
    with ThreadPoolExecutor() as pool:
        clusters = dict(zip(VERSIONS, pool.map(start, VERSIONS), strict=True))
    source, target = (",".join(f"{host}:{PORT}" for host in hosts[side]) for side in VERSIONS)
    with (
        timeout_relay(keyspace, hosts["source"] + hosts["target"], trace) as relay,
        tempfile.TemporaryDirectory(prefix="penumbra-bench-") as home,
    ):
        proxy = Penumbra(Path(home), source, target, ("--tenant-column", "tenant"), f"{options.network}.9")
        try:
            yield RelayedStand(clusters, relay, proxy.start())
        finally:
            proxy.kill9()
            keep_log(options, proxy, keyspace)
