"""The scan that deletes rows by their per-row TTL (alternator/ttl.cc)."""

from __future__ import annotations

import time

from . import wire
from .backend import Backend
from .cql import quoted
from .lwt import Table
from .wire import Options, Rows

_OLDEST = 5 * 365 * 86400  # seconds; an older time counts as a mistake, and its row stays


async def expire_rows(backend: Backend, table: Table, column: str) -> None:
    """Deletes at the present timestamp. A row that is written between the read and the deletion goes too."""
    if (ends := table.get(column)) is None:
        return
    name = f"{quoted(table.keyspace)}.{quoted(table.name)}"
    key = [quoted(one.name) for one in table.of_kind("partition_key", "clustering")]
    found = await backend.query(f"SELECT {quoted(column)}, {', '.join(key)} FROM {name}")
    delete = f"DELETE FROM {name} WHERE " + " AND ".join(f"{one} = ?" for one in key)
    per_second = 1000 if ends.cql_type == "timestamp" else 1
    for value, *values in Rows.read(found.message).decoded() if found.kind == wire.ROWS else []:
        if value and 0 <= time.time() - int.from_bytes(value, "big", signed=True) // per_second < _OLDEST:
            await backend.query(delete, Options(values=[*values]))
