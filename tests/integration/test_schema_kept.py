"""What schema changes do to rows is the same on both clusters in the end: also for a cluster that was away, for a
change that was made by hand, and over a crash of Penumbra."""

from __future__ import annotations

import contextlib
import dataclasses
import socket
import threading
import time
from collections.abc import Callable, Iterator

import pytest
import support
from cassandra.cluster import Session
from support import CassandraCluster, CommandFailed, Penumbra, eventually

pytestmark = pytest.mark.cassandra_only("indexes and views of the two kinds are compared in unit tests")


class Line:
    """A way to a node that can be cut and mended: the node itself goes on."""

    def __init__(self, to: str, address: str) -> None:
        host, _, port = to.rpartition(":")
        self.to = (host, int(port))
        self.contact_point = f"{address}:9042"
        self.connections: list[socket.socket] = []
        self.listener: socket.socket | None = None

    def mend(self) -> None:
        host, _, port = self.contact_point.rpartition(":")
        self.listener = socket.create_server((host, int(port)))
        threading.Thread(target=self._accept, args=(self.listener,), daemon=True).start()

    def cut(self) -> None:
        assert self.listener is not None
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        for connection in self.connections:
            connection.close()
        self.connections = []

    def _accept(self, listener: socket.socket) -> None:
        while True:
            try:
                near, _ = listener.accept()
            except OSError:
                return
            far = socket.create_connection(self.to)
            self.connections += [near, far]
            for one, other in ((near, far), (far, near)):
                threading.Thread(target=self._carry, args=(one, other), daemon=True).start()

    @staticmethod
    def _carry(one: socket.socket, other: socket.socket) -> None:
        try:
            while data := one.recv(65536):
                other.sendall(data)
        except OSError:
            pass
        for end in (one, other):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def line(target: CassandraCluster) -> Iterator[Line]:
    made = Line(target.contact_point, support.TARGET_SHIM_ADDRESS)
    made.mend()
    yield made
    made.cut()


@pytest.fixture
def moved(penumbra: Callable[..., Penumbra], connect: Callable[..., Session], target: CassandraCluster, line: Line,
          keyspace: str) -> tuple[Penumbra, Session]:
    """Three tables with rows, copied and verified; the next step would be target_primary."""
    process = penumbra(target=dataclasses.replace(target, contact_point=line.contact_point))
    client = connect(process)
    client.execute(f"CREATE KEYSPACE {keyspace} WITH replication = "
                   f"{{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}}", timeout=60)
    client.set_keyspace(keyspace)
    for table in ("col", "tab", "tru"):
        client.execute(f"CREATE TABLE {table} (id int PRIMARY KEY, v text, note text)", timeout=60)
        for i in range(5):
            client.execute(f"INSERT INTO {table} (id, v, note) VALUES ({i}, 'old', 'secret')")
    process.cli("migration", "create", "m", "--table", f"{keyspace}.*")
    process.cli("switch", "m", "--to", "shadow_async")
    process.cli("copy", "m")
    process.cli("switch", "m", "--to", "shadow_sync")
    process.cli("verify", "m")
    return process, client


DEPLOYMENT = ("ALTER TABLE col DROP note", "ALTER TABLE col ADD note text", "DROP TABLE tab",
              "CREATE TABLE tab (id int PRIMARY KEY, v text, note text)", "TRUNCATE tru",
              "INSERT INTO col (id, v, note) VALUES (1, 'new', 'new')",
              "INSERT INTO tab (id, v, note) VALUES (1, 'new', 'new')",
              "INSERT INTO tru (id, v, note) VALUES (1, 'new', 'new')")


def rows(session: Session, keyspace: str) -> dict[str, list[tuple]]:
    return {table: sorted(tuple(row) for row in session.execute(f"SELECT id, v, note FROM {keyspace}.{table}"))
            for table in ("col", "tab", "tru")}


def switches(process: Penumbra) -> bool:
    try:
        process.cli("switch", "m", "--to", "target_primary")
        return True
    except CommandFailed:
        return False


def was_verified_by_penumbra(process: Penumbra) -> bool:
    return any(entry["by"] == "penumbra" for entry in process.http("GET", "/v1/audit?command=verify")[1]["audit"])


@pytest.mark.slow
@pytest.mark.parametrize("crash", [False, True], ids=["away", "away, and kill -9"])
def test_a_deployment_while_the_target_is_away(moved, connect, source, target, line, keyspace, crash) -> None:
    process, client = moved
    line.cut()
    began = time.monotonic()
    for text in DEPLOYMENT:
        client.execute(text, timeout=60)
    assert time.monotonic() - began < 30, "a cluster that is away holds up no schema change"
    if crash:
        process.kill9()
        process.start()
    assert not switches(process)
    line.mend()
    eventually(lambda: not [one for one in process.http("GET", "/v1/schema/diff")[1].get("differences", ["?"])
                            if keyspace in one], "both clusters have one schema")

    def schemas_agree() -> bool:
        """The schemas are equal before the replay too. Only the gate knows of pending changes."""
        gates = process.http("POST", "/v1/migrations/m/switch", {"to": "target_primary", "dry_run": True})[1]["gates"]
        return next(gate["passed"] for gate in gates if gate["gate"] == "schemas_agree")

    eventually(schemas_agree, "the target has all schema changes")
    process.settled()
    eventually(lambda: rows(connect(source), keyspace) == rows(connect(target), keyspace), "the rows are the same")
    eventually(lambda: switches(process), "the switch is allowed", within=90)
    assert was_verified_by_penumbra(process), "what was verified before says nothing any more"
    assert rows(connect(process), keyspace) == rows(connect(source), keyspace)


@pytest.mark.slow
def test_a_table_that_was_made_again_by_hand(moved, connect, source, target, keyspace) -> None:
    process, client = moved
    direct = connect(target)
    direct.execute(f"DROP TABLE {keyspace}.tab", timeout=60)
    direct.execute(f"CREATE TABLE {keyspace}.tab (id int PRIMARY KEY, v text, note text)", timeout=60)
    client.execute("INSERT INTO tab (id, v, note) VALUES (7, 'new', 'new')")
    eventually(lambda: rows(direct, keyspace) == rows(connect(source), keyspace), "its rows are there again")
    # A verify that meets the table while it is being created fails, and Penumbra repeats it after 30 s.
    eventually(lambda: switches(process), "the switch is allowed", within=90)
    assert was_verified_by_penumbra(process)


def test_what_the_target_lacks_is_seen_and_made(penumbra, both, target, connect, keyspace) -> None:
    for session in both:
        session.execute("CREATE TABLE users (id int PRIMARY KEY, mail text)", timeout=60)
    for text in ("CREATE TYPE address (street text)", "CREATE INDEX by_mail ON users (mail)",
                 "ALTER TABLE users WITH default_time_to_live = 1000", "ALTER TABLE users ADD home frozen<address>",
                 "CREATE TABLE visits (id int, at int, n int static, PRIMARY KEY (id, at)) WITH CLUSTERING ORDER BY "
                 "(at DESC) AND comment = 'it''s' AND additional_write_policy = '99p'"):
        both[0].execute(text, timeout=60)
    process = penumbra()
    process.cli("migration", "create", "m", "--table", f"{keyspace}.*")
    with pytest.raises(CommandFailed) as closed:
        process.cli("switch", "m", "--to", "shadow_async")
    assert "schemas_agree" in closed.value.out + closed.value.err
    with pytest.raises(CommandFailed) as different:
        process.cli("schema", "diff")
    for told in ("no index on mail", "default_time_to_live", "no column home", "visits is missing"):
        assert told in different.value.out
    # The table differs and Penumbra did not create it, so it may be somebody else's.
    with pytest.raises(CommandFailed) as refused:
        process.cli("schema", "copy", "--dry-run")
    assert f"schema copy --table {keyspace}.users" in refused.value.out
    assert "CREATE INDEX" in process.cli("schema", "copy", "--table", f"{keyspace}.users", "--dry-run")
    assert "created" in process.cli("schema", "copy", "--table", f"{keyspace}.users")
    for command in ("take+tables", "schema+copy"):
        entries = process.http("GET", f"/v1/audit?command={command}")[1]["audit"]
        assert [one["outcome"] for one in entries] == ["done"], "a dry run has no entry"
    process.cli("schema", "diff")
    process.cli("switch", "m", "--to", "shadow_async")
    assert connect(target).execute(f"SELECT id FROM {keyspace}.users WHERE mail = 'a@x'").one() is None
