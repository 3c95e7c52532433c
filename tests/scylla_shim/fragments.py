"""SELECT ... FROM MUTATION_FRAGMENTS(t) of ScyllaDB 5.4 and later, in the form that Penumbra sends.

replica/mutation_dump.cc defines the columns and the bounds, and mutation_json in mutation/mutation.cc the JSON. The
answer is made from the element times that Cassandra 5.0 shows. It has two sources: a memtable with the cells, and an
SSTable with an older version of each.
"""

from __future__ import annotations

import json
import re
import time
import uuid

from . import wire
from .backend import Answer, Backend, Catalog
from .cql import quoted
from .elements import elements_of
from .lwt import TableColumn
from .wire import INVALID, SERVER_ERROR, Column, In, Options, Refused, Rows, type_code

_BOUND = r"\(mutation_source, partition_region[^)]*\) [<>]= SCYLLA_CLUSTERING_BOUND \('.', ([12])[^)]*\)"
_SELECT = re.compile(
    rf"SELECT partition_region(.*), metadata, .* FROM MUTATION_FRAGMENTS\((\w+)\.(\w+)\) (WHERE .*) "
    rf"AND {_BOUND} AND {_BOUND} LIMIT (\d+)"
)
_STATIC_REGION = "1"
_TINYINT = b"\0\x14"
Row = list[bytes | None]


def _key_text(cql_type: str, key: bytes | None) -> str:
    """to_string_impl_visitor in types/types.cc, for the types that the tests use."""
    name = re.split("[<,>]", cql_type)[1]
    if name in ("int", "bigint"):
        return str(int.from_bytes(key or b"", "big", signed=True))
    return str(uuid.UUID(bytes=key)) if name.endswith("uuid") else (key or b"").decode(errors="replace")


def _keys(column: TableColumn, value: bytes | None, count: int) -> list[str]:
    if column.cql_type.startswith("list<"):
        return [f"{place:08x}-fffe-11f1-8080-7dde57cab178" for place in range(count)]
    if column.cql_type.startswith(("set<", "map<")):
        step = 2 if column.cql_type.startswith("map<") else 1
        return [_key_text(column.cql_type, key) for key in elements_of(value, step)[::step]]
    return [""] * count  # the fields of a UDT


def _cells(column: TableColumn, shown: Row, age: int) -> dict[str, object]:
    value, times, ttls = shown[0], elements_of(shown[1]), elements_of(shown[2])
    cells = []
    for key, written, ttl in zip(_keys(column, value, len(times)), times, ttls or [None] * len(times), strict=True):
        if written is None:
            continue
        cell = {"is_live": True, "type": "regular", "timestamp": int.from_bytes(written, "big", signed=True) - age}
        if ttl is not None and age == 0:
            left = In(ttl).i32()
            cell |= {"ttl": f"{left}s", "expiry": time.strftime("%F %Tz", time.gmtime(time.time() + left))}
        cells.append({"key": key, "value": cell})
    return {"cells": cells}


def _between(rows: list[Row], bounds: Row) -> list[Row]:
    """Of one partition. A bound whose row is gone is ignored."""
    size = len(bounds) // 2
    keys = [row[:size] for row in rows]
    first, last = bounds[:size], bounds[size:]
    return rows[keys.index(first) if first in keys else 0 : keys.index(last) + 1 if last in keys else None]


async def select(backend: Backend, catalog: Catalog, text: str, values: list[bytes | int | None]) -> Answer:
    found = _SELECT.fullmatch(text)
    table = await catalog.table(backend, found[2], found[3]) if found else None
    if found is None or table is None:
        raise Refused(INVALID, "the shim does not know this form of MUTATION_FRAGMENTS")
    if "token(" in found[4]:  # test/cqlpy/test_select_from_mutation_fragments.py
        raise Refused(INVALID, "token() does not work with MUTATION_FRAGMENTS")
    is_static = found[5] == _STATIC_REGION
    clustering = table.of_kind("clustering")
    collections = [one for one in table.of_kind("static" if is_static else "regular") if one.multi_cell]
    partition = table.of_kind("partition_key")
    selectors = [quoted(one.name) for one in clustering + partition]
    selectors += ["{0}, WRITETIME({0}), TTL({0})".format(quoted(one.name)) for one in collections]
    selectors.append(f"token({', '.join(quoted(one.name) for one in partition)})")
    key_size = found[4].count("?")
    answer = await backend.query(
        f"SELECT {', '.join(selectors)} FROM {found[2]}.{found[3]} {found[4]}"
        + (" PER PARTITION LIMIT 1" if is_static else ""),
        Options(values=values[:key_size]),
    )
    if answer.kind != wire.ROWS:
        return answer
    rows = Rows.read(answer.message).decoded()
    tokens = [int.from_bytes(row[-1] or b"", "big", signed=True) for row in rows]
    if tokens != sorted(tokens):  # The server reads an IN in the order of its values, as Cassandra does.
        raise Refused(SERVER_ERROR, "[validator for mutation_compactor for read] out-of-order token")
    if key_size == len(partition):
        rows = _between(rows, [value if isinstance(value, bytes) else None for value in values[key_size:]])
    fragments: list[Row] = []
    for age in (0, 1000):
        for row in rows:
            own_partition, shown = row[len(clustering) :][: len(partition)], row[len(clustering) + len(partition) :]
            columns = {one.name: _cells(one, shown[3 * i : 3 * i + 3], age) for i, one in enumerate(collections)}
            metadata = json.dumps(columns if is_static else {"columns": columns}).encode()
            key: Row = [b""] * len(clustering) if is_static else row[: len(clustering)]
            fragments.append([bytes([int(found[5])]), *key, metadata, *own_partition])
    name = table.name + "_$mutation_fragments"
    types = {"partition_region": _TINYINT, **{one.name: one.column.type for one in clustering}}
    types |= {"metadata": type_code("text")} | {one.name: one.column.type for one in partition}
    result = Rows([Column(table.keyspace, name, *one) for one in types.items()], len(types), None, b"")
    result.fill(fragments[: int(found[7])])
    return Answer(0, wire.RESULT, result.write())
