"""A keyspace of the target that has the source's name, and that `map-keyspace` must leave alone."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator

import support
from cassandra.cluster import Session

REPLICATION = "{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}"


def state(session: Session, keyspace: str) -> dict:
    """The schema, and the node's own count of each table's reads, writes and truncations. It reads no row."""
    def of(table: str, columns: str) -> list[tuple]:
        select = f"SELECT {columns} FROM {table} WHERE keyspace_name = %s"
        return [tuple(row) for row in session.execute(select, [keyspace])]

    truncated = session.execute("SELECT truncated_at FROM system.local").one().truncated_at or {}
    counts = {kind: of(f"system_views.local_{kind}_latency", "table_name, count") for kind in ("read", "scan", "write")}
    return {"schema": [row.create_statement for row in session.execute(f"DESCRIBE KEYSPACE {keyspace} WITH INTERNALS")],
            "truncated": [name for name, table in of("system_schema.tables", "table_name, id") if table in truncated],
            **counts}


@contextlib.contextmanager
def untouched(contact_point: str, keyspaces: Iterable[str]) -> Iterator[None]:
    """Fails if the block reads or changes one of the keyspaces. Drops them at the end."""
    session = support.connect(contact_point)
    before = {keyspace: state(session, keyspace) for keyspace in keyspaces}
    try:
        assert all(one["write"] for one in before.values()), "a decoy without tables would show nothing"
        yield
        for keyspace, was in before.items():
            now = state(session, keyspace)
            changes = {key: (was[key], now[key]) for key in was if was[key] != now[key]}
            assert not changes, f"the decoy {keyspace} was touched: {changes}"
    finally:
        for keyspace in before:
            session.execute(f"DROP KEYSPACE IF EXISTS {keyspace}", timeout=60)
        session.cluster.shutdown()


def create(contact_point: str, keyspace: str, *statements: str) -> None:
    session = support.connect(contact_point)
    try:
        session.execute(f"CREATE KEYSPACE {keyspace} WITH replication = {REPLICATION}", timeout=60)
        session.set_keyspace(keyspace)
        for statement in statements:
            session.execute(statement, timeout=60)
    finally:
        session.cluster.shutdown()
