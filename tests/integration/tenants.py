"""Steps of a migration, for tests whose tenants are text values of the column `tenant`."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from contextlib import contextmanager

import pytest
from faults.tcp import TcpProxy
from support import SPARE_SHIM_ADDRESS, CassandraCluster, CommandFailed, Penumbra

FLAGS = ("--tenant-column", "tenant", "--late-writes", "1s")


def create_tables(both, *statements: str) -> None:
    for session in both:
        for statement in statements:
            session.execute(statement, timeout=60)


def create(process: Penumbra, keyspace: str, tenant: str) -> dict:
    return process.cli("migration", "create", tenant, "--tenant", tenant, "--table", f"{keyspace}.*", "-o", "json")


def advance(process: Penumbra, name: str, until: str) -> None:
    process.cli("run", name, "--until", "target_primary" if until == "target_only" else until)
    if until == "target_only":
        process.cli("complete", name)


def move(process: Penumbra, keyspace: str, tenant: str, until: str) -> None:
    create(process, keyspace, tenant)
    advance(process, tenant, until)


def failure(process: Penumbra, *command: str) -> dict:
    with pytest.raises(CommandFailed) as raised:
        process.cli(*command, "-o", "json")
    assert raised.value.code == 1, raised.value
    return raised.value.json


def closed_gates(process: Penumbra, *command: str) -> dict[str, str]:
    return {gate["gate"]: gate["detail"] for gate in failure(process, *command)["gates"] if not gate["passed"]}


def rows(session, query, values=None) -> list[tuple]:
    return [tuple(row) for row in session.execute(query, values)]


def restart_with(process: Penumbra, *flags: str) -> None:
    process.flags += flags
    process.restart()


@contextmanager
def behind_relay(
    cluster: CassandraCluster, address: str = SPARE_SHIM_ADDRESS
) -> Iterator[tuple[CassandraCluster, TcpProxy]]:
    """The cluster at an address that the test can cut off."""
    relay = TcpProxy(f"{address}:9042", cluster.contact_point).start()
    try:
        yield dataclasses.replace(cluster, contact_point=relay.listen), relay
    finally:
        relay.stop()
