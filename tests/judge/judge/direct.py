"""Connections for statements that the model does not follow. They are short, so a gate sees no other client."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from faults.client import Client, Refused, Request, Statement
from faults.history import History
from faults.stage import HarnessError, Stage
from support import eventually

from .schema import FLUSH_OFTEN, FLUSH_ON_SCYLLA, Table


def new_client(addresses: list[str], version: int = 4) -> Client:
    """The judge uses Client.ask alone, which needs no history and no callbacks."""
    return Client(addresses, version, History(), lambda *_: True, lambda _: None, 90.0)


def execute(address: str, text: str) -> Any:
    with contextlib.closing(new_client([address])) as client:
        if not client.connected(30):
            raise HarnessError(f"{address} takes no connection")
        return client.ask(Request([Statement(text)], "literal"))


def answers(address: str, text: str) -> bool:
    try:
        execute(address, text)
    except Refused:
        return False
    return True


def has_one_schema(address: str) -> bool:
    queries = [f"SELECT schema_version FROM system.{table}" for table in ("local", "peers")]
    return len({row[0] for query in queries for row in execute(address, query)}) == 1


@contextlib.contextmanager
def keyspace_on_both(stage: Stage, keyspace: str, tables: list[Table], replicas: int) -> Iterator[None]:
    def create(address: str) -> None:
        # A default ScyllaDB has tablets, which refuse SimpleStrategy. It also flushes at most once a minute.
        is_scylla = answers(address, "SELECT version FROM system.versions")
        strategy = "NetworkTopologyStrategy" if is_scylla else "SimpleStrategy"
        replication = f"{{'class': '{strategy}', 'replication_factor': {replicas}}}"
        execute(address, f"CREATE KEYSPACE {keyspace} WITH replication = {replication}")
        for table in tables:
            for text in table.definitions():
                execute(address, text.replace(FLUSH_OFTEN, FLUSH_ON_SCYLLA) if is_scylla else text)
        if replicas > 1:
            eventually(lambda: has_one_schema(address), "every node has the tables", 60)
        probes = [f"SELECT v FROM {table.name} WHERE v = 0" for table in tables if table.index]
        eventually(lambda: all(answers(address, probe) for probe in probes), "the indexes are built", 60)

    addresses = [side.contact_point for side in stage.sides.values()]
    with ThreadPoolExecutor() as pool:
        try:
            list(pool.map(create, addresses))
            yield
        finally:
            list(pool.map(lambda address: execute(address, f"DROP KEYSPACE IF EXISTS {keyspace}"), addresses))
