"""A cluster of three nodes with passwords, and what its administrator does to it."""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import support
from application import connect, outcome
from cassandra import ConsistencyLevel
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Session
from cassandra.query import SimpleStatement
from support import CassandraCluster, eventually, run_tool

NODES = (1, 2, 3)
SUPERUSER = PlainTextAuthProvider("cassandra", "cassandra")
QUICK_ROTATION = "--jvm=-Dcassandra.role_password_update_min_interval_in_ms=0"
# A joining node ends if it does not hear of its seed within this time, and two rings start at once.
PATIENT_JOIN = "--jvm=-Dcassandra.ring_delay_ms=8000"


def replication(factor: int = 3) -> str:
    return f"replication = {{'class': 'NetworkTopologyStrategy', 'datacenter1': {factor}}}"


class Ring:
    def __init__(self, side: str, version: str, first: int) -> None:
        self.name = f"{support.PREFIX}-operations-{side}"
        self.addresses = [f"{support.NET}.{first + node - 1}" for node in NODES]
        self._version = version
        self._is_kept = support.keeps_clusters()
        self._cleanup = contextlib.ExitStack()

    def start(self) -> None:
        shape = ("--version", self._version, "--address", self.addresses[0], "--nodes", str(len(NODES)), "--auth")
        self.cluster = CassandraCluster.up(self.name, *shape, QUICK_ROTATION, PATIENT_JOIN)
        self._cleanup.callback(lambda: self._is_kept or self.cluster.down())
        self._admin = connect(self.addresses, SUPERUSER)
        self._cleanup.callback(self._disconnect)
        self._wait_until_joined()
        self.execute(f"ALTER KEYSPACE system_auth WITH {replication()}")
        self.repair("system_auth")

    def close(self) -> None:
        self._cleanup.close()

    def execute(self, *statements: str) -> None:
        """Runs the statements directly, as the superuser."""
        for statement in statements:
            self._admin.execute(statement, timeout=60)

    def read(self, query: str) -> list[tuple] | str:
        return outcome(lambda: self._admin.execute(query))

    def nodetool(self, node: int, *arguments: str) -> None:
        run_tool("nodetool", "--node", str(node), self.name, *arguments)

    def repair(self, keyspace: str) -> None:
        """One node is enough, because it has every range."""
        self.nodetool(1, "repair", "-full", keyspace)

    def wait_for_login(self, login: PlainTextAuthProvider) -> None:
        """Each node caches passwords."""
        for address in self.addresses:

            def logs_in(address: str = address) -> bool:
                return outcome(lambda: connect([address], login).cluster.shutdown()) == []

            eventually(logs_in, f"{address} accepts the password of {login.username}", interval=0.5)

    def end_connections(self) -> None:
        """One node after another drops its clients, as in a restart."""
        for node in NODES:
            self.nodetool(node, "disablebinary")
            self.nodetool(node, "enablebinary")
        self._wait_until_whole()

    @contextlib.contextmanager
    def stalled(self, node: int | None = None) -> Iterator[None]:
        """Freezes one node, or all."""
        chosen = ("--node", str(node)) if node else ()
        self.cluster.do("pause", *chosen)
        try:
            yield
        finally:
            self.cluster.do("resume", *chosen)
            self._wait_until_whole()

    def restart(self, node: int) -> None:
        self.cluster.do("restart", "--node", str(node))
        self._wait_until_whole()

    def upgrade(self, node: int, version: str) -> None:
        """No later run can use this cluster, so it is not kept."""
        self._is_kept = False
        self.cluster.do("upgrade", "--node", str(node), "--version", version)
        self._wait_until_whole()

    def leave_and_join(self, node: int) -> None:
        """The node returns with an empty disk, a new host id and new tokens."""
        self.nodetool(node, "decommission", "--force")
        self.cluster.do("kill", "--node", str(node))
        shutil.rmtree(self._home(node) / "data")
        self.restart(node)

    @contextlib.contextmanager
    def losing_writes(self) -> Iterator[None]:
        """All nodes lose power at the end of the block. Their commit logs have no write of the block."""
        for node in NODES:
            self.nodetool(node, "flush")
        yield
        self.cluster.do("kill")
        for node in NODES:
            shutil.rmtree(self._home(node) / "data" / "commitlog")
        self.cluster.do("restart")
        self._wait_until_whole()

    def _disconnect(self) -> None:
        self._admin.cluster.shutdown()

    def _home(self, node: int) -> Path:
        return Path(self.cluster.status()["directory"]) / f"node{node}"

    def _wait_until_joined(self) -> None:
        """A node refuses to change a replication factor until gossip has told it the tokens of every other node."""
        for address in self.addresses:
            session = connect([address], SUPERUSER)

            def has_all_tokens(session: Session = session) -> bool:
                peers = session.execute("SELECT tokens FROM system.peers")
                return sum(bool(peer[0]) for peer in peers) == len(NODES) - 1

            with session.cluster:
                eventually(has_all_tokens, f"{address} has the tokens of the other nodes", 60, interval=0.5)

    def _wait_until_whole(self) -> None:
        """Afterwards each node coordinates a read that requires all nodes."""
        everywhere = SimpleStatement("SELECT role FROM system_auth.roles", consistency_level=ConsistencyLevel.ALL)

        def read_through(address: str) -> list:
            session = connect([address], SUPERUSER)
            with session.cluster:
                return list(session.execute(everywhere))

        def is_whole() -> bool:
            return all(isinstance(outcome(partial(read_through, address)), list) for address in self.addresses)

        eventually(is_whole, f"all nodes of {self.name} reach each other", 180, interval=0.5)
        # A session that has lost all nodes at once may never use one of them again.
        self._disconnect()
        self._admin = connect(self.addresses, SUPERUSER)
