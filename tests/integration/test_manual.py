"""The README's commands, as written but for their addresses. They take a source with passwords, its own tenant column
and a shared table to an empty target in another data centre, or keep that as a standby."""

from __future__ import annotations

import contextlib
import re
import shlex
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import support
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Session
from support import CassandraCluster, CommandFailed, Penumbra, eventually

SOURCE, TARGET = f"{support.NET}.23", f"{support.NET}.24"
ADDRESSES = {"10.0.0.1": support.PENUMBRA_ADDRESS, "10.0.1.1": SOURCE, "10.0.2.1": TARGET}
SUPERUSER = PlainTextAuthProvider("cassandra", "cassandra")
APPLICATION = PlainTextAuthProvider("shop", "shop's secret")
TENANTS = ("acme", "globex")
EXISTING = (
    "CREATE KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'frankfurt': 1}",
    "CREATE TABLE shop.orders (account text, id int, PRIMARY KEY (account, id))",
    "CREATE TABLE shop.visits (account text PRIMARY KEY, total counter)",
    "CREATE TABLE shop.currencies (code text PRIMARY KEY, name text)",
    "INSERT INTO shop.currencies (code, name) VALUES ('EUR', 'euro')",
    *(f"INSERT INTO shop.orders (account, id) VALUES ('{tenant}', 0)" for tenant in TENANTS),
    "CREATE ROLE shop WITH LOGIN = true AND PASSWORD = 'shop''s secret'",
    "GRANT SELECT ON KEYSPACE shop TO shop",
    "GRANT MODIFY ON KEYSPACE shop TO shop",
)


class Server(Penumbra):
    """Starts with the flags of a command line and no others."""

    def serve_flags(self) -> list[str]:
        return list(self.flags)


def commands_of_the_readme(heading: str) -> list[list[str]]:
    text = (support.ROOT / "README.md").read_text().replace("\\\n", " ")
    section = text.split(f"## {heading}\n", 1)[1].split("\n##", 1)[0]
    lines = "".join(re.findall(r"^```sh\n(.*?)^```", section, re.DOTALL | re.MULTILINE)).splitlines()
    commands = [[ADDRESSES.get(word, word) for word in shlex.split(line, comments=True)] for line in lines]
    assert all(command[0] == "penumbra" for command in commands)
    return [command[1:] for command in commands]


def create_cluster(side: str, version: str, address: str, datacenter: str, *statements: str) -> CassandraCluster:
    cluster = CassandraCluster.up(f"{support.PREFIX}-readme-{side}", "--version", version, "--address", address,
                                  "--datacenter", datacenter, "--auth", "--fresh")
    with support.connect(cluster.contact_point, auth_provider=SUPERUSER).cluster as driver:
        session = driver.connect()
        session.execute(f"CREATE ROLE admin WITH SUPERUSER = true AND LOGIN = true AND PASSWORD = '{side} secret'")
        for statement in statements:
            session.execute(statement, timeout=60)
    return cluster


@pytest.fixture
def old_cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[CassandraCluster]:
    """Both clusters, and a working directory with the password files."""
    monkeypatch.chdir(tmp_path)
    with contextlib.ExitStack() as cleanup:
        for side in ("source", "target"):
            Path(f"{side}.password").write_text(f"{side} secret\n")
            cleanup.callback(support.run_tool, "down", f"{support.PREFIX}-readme-{side}", check=False)
        with ThreadPoolExecutor() as pool:
            source = pool.submit(create_cluster, "source", "4.1", SOURCE, "frankfurt", *EXISTING)
            pool.submit(create_cluster, "target", "5.0", TARGET, "eu-west").result()
        yield source.result()


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    process = Server(tmp_path / "server", SOURCE, TARGET)
    yield process
    process.stop()
    print(process.log_tail())


class Shop:
    """An application that has begun as the README says. It writes between the operator's commands, and fails the test
    at its first error."""

    def __init__(self, server: Server, connect: Callable[..., Session]) -> None:
        init, serve = commands_of_the_readme("Your own clusters")
        print(server.cli(*init, "--admin", server.admin))
        assert "secret" not in Path("penumbra.yaml").read_text()
        with pytest.raises(CommandFailed, match="exists; give --overwrite"):
            server.cli(*init)
        server.flags = tuple(serve[1:])
        server.start()
        self._server = server
        self._writes = 0
        self.session = connect(server, auth_provider=APPLICATION)
        self.write()

    def write(self) -> None:
        self._writes += 1
        for tenant in TENANTS:
            self.session.execute("INSERT INTO shop.orders (account, id) VALUES (%s, %s)", (tenant, self._writes))
            self.session.execute("UPDATE shop.visits SET total = total + 1 WHERE account = %s", (tenant,))

    def run(self, command: list[str]) -> str:
        printed = self._server.cli(*command)
        print("$ penumbra", *command, "\n" + printed)
        self.write()
        return printed

    def assert_whole(self, session: Session) -> None:
        orders = {tuple(row) for row in session.execute("SELECT account, id FROM shop.orders")}
        assert orders == {(tenant, number) for tenant in TENANTS for number in range(self._writes + 1)}
        visits = dict(session.execute("SELECT account, total FROM shop.visits").all())
        assert visits == dict.fromkeys(TENANTS, self._writes)
        assert session.execute("SELECT code, name FROM shop.currencies").all() == [("EUR", "euro")]


def test_the_readme_moves_everyone(old_cluster, server, connect) -> None:
    commands = commands_of_the_readme("Move everyone")
    assert len(commands) <= 4, "six with init and serve"
    shop = Shop(server, connect)
    printed = [shop.run(command) for command in commands]
    assert f"{TARGET}:9042" in printed[-1] and "eu-west; a driver that keeps frankfurt" in printed[-1]

    old_cluster.do("kill")
    shop.write()
    assert server.cli("status").startswith("All tenants are served by the target\n")
    # Drivers of the proxy keep the data centre that they are configured with.
    for where, datacenter in ((server, "frankfurt"), (f"{TARGET}:9042", "eu-west")):
        session = connect(where, auth_provider=APPLICATION)
        shop.assert_whole(session)
        replication = session.cluster.metadata.keyspaces["shop"].replication_strategy
        assert list(replication.dc_replication_factors) == [datacenter]


@pytest.mark.slow
def test_the_readme_keeps_a_standby(old_cluster, server, connect) -> None:
    keep, fail_over, come_back = commands_of_the_readme("Keep a standby, lose a cluster, come back")
    shop = Shop(server, connect)
    assert "complete" not in shop.run(keep) + server.cli("status")

    def source_is(state: str) -> bool:
        return bool(server.cli("status", "-o", "json")["clusters"]["source"]["state"] == state)

    def is_in_step() -> bool:
        migration = server.cli("migration", "show", "everyone", "-o", "json")
        # Writes count as in step for a second, and this outage may end sooner after them.
        return source_is("up") and (migration["health"]["sync"], migration["health"]["exposed"]) == ("in_step", 0)

    old_cluster.do("pause")
    eventually(lambda: source_is("down"), "the source is seen to be down", within=60)
    shop.run(fail_over)
    shop.assert_whole(connect(server, auth_provider=APPLICATION))
    status = server.cli("status")
    headline = r"Failed over at \S+ UTC; all tenants are served by the target\nWarning: 1 migration on one"
    assert re.match(headline, status)
    old_cluster.do("resume")
    eventually(is_in_step, "the source has caught up", within=120)
    shop.run(come_back)
    assert server.cli("status").startswith("All tenants are served by the source\n")
    shop.assert_whole(connect(f"{SOURCE}:9042", auth_provider=APPLICATION))
