"""The README's commands, as written but for their addresses. They take a source with passwords, its own tenant column
and a shared table to an empty target in another data centre."""

from __future__ import annotations

import contextlib
import re
import shlex
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import support
from cassandra.auth import PlainTextAuthProvider
from support import CassandraCluster, CommandFailed, Penumbra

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


def commands_of_the_readme() -> list[list[str]]:
    text = (support.ROOT / "README.md").read_text().replace("\\\n", " ")
    section = text.split("## Your own clusters", 1)[1].split("\n## ", 1)[0]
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


def serve(server: Server, *flags: str) -> None:
    server.flags = flags
    server.restart()


def test_the_readme_takes_a_shop_to_a_new_cluster(old_cluster, server, connect) -> None:
    init, *commands = commands_of_the_readme()
    print(server.cli(*init, "--admin", server.admin))
    assert "secret" not in Path("penumbra.yaml").read_text()
    with pytest.raises(CommandFailed, match="exists; give --overwrite"):
        server.cli(*init)

    application, writes = None, 0
    for command in commands:
        if command[0] == "serve":
            if application:
                application.cluster.shutdown()
            serve(server, *command[1:])
            application = connect(server, auth_provider=APPLICATION)
        else:
            print("$ penumbra", *command, "\n" + server.cli(*command))
        writes += 1
        for tenant in TENANTS:
            application.execute("INSERT INTO shop.orders (account, id) VALUES (%s, %s)", (tenant, writes))
            application.execute("UPDATE shop.visits SET total = total + 1 WHERE account = %s", (tenant,))

    old_cluster.do("kill")
    # Drivers of the proxy keep the data centre that they are configured with.
    for where, datacenter in ((server, "frankfurt"), (f"{TARGET}:9042", "eu-west")):
        session = connect(where, auth_provider=APPLICATION)
        orders = {tuple(row) for row in session.execute("SELECT account, id FROM shop.orders")}
        assert orders == {(tenant, number) for tenant in TENANTS for number in range(writes + 1)}
        assert dict(session.execute("SELECT account, total FROM shop.visits").all()) == dict.fromkeys(TENANTS, writes)
        assert session.execute("SELECT code, name FROM shop.currencies").all() == [("EUR", "euro")]
        replication = session.cluster.metadata.keyspaces["shop"].replication_strategy
        assert list(replication.dc_replication_factors) == [datacenter]
