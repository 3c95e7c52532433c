"""system.client_routes and its event, from ScyllaDB 2026.1 on: db/system_keyspace.cc, docs/dev/protocol-extensions.md.

The rows come from a file with the JSON array that ScyllaDB's REST API takes at /v2/client-routes.
"""

from __future__ import annotations

import json
import struct
import uuid
from pathlib import Path
from typing import Any

from . import wire
from .cql import Statement
from .profile_2026 import FixedSelect
from .wire import INVALID, Column, Refused, type_code

EVENT = "CLIENT_ROUTES_CHANGE"
_COLUMNS = {"connection_id": "text", "host_id": "uuid", "address": "text", "alternator_https_port": "int",
            "alternator_port": "int", "port": "int", "tls_port": "int"}


def _cell(kind: str, value: str | int | None) -> bytes | None:
    if value is None:
        return None
    if kind == "int":
        return struct.pack(">i", value)
    return uuid.UUID(str(value)).bytes if kind == "uuid" else str(value).encode()


def _string_list(texts: list[str]) -> bytes:
    return struct.pack(">H", len(texts)) + b"".join(map(wire.string, texts))


class ClientRoutes:
    def __init__(self, file: Path) -> None:
        self._file = file
        self._routes: dict[tuple[str, str], dict[str, Any]] = {}
        self.reload()

    def reload(self) -> bytes | None:
        """Returns the body of the event, if a route was inserted, updated or deleted."""
        before = self._routes
        self._routes = {(one["connection_id"], one["host_id"]): one for one in json.loads(self._file.read_text())}
        changed = sorted(key for key in before | self._routes if before.get(key) != self._routes.get(key))
        if not changed:
            return None
        return (wire.string(EVENT) + wire.string("UPDATE_NODES") + _string_list([key[0] for key in changed]) +
                _string_list([key[1] for key in changed]))

    def select(self, statement: Statement) -> FixedSelect:
        if any(token.word == "where" for token in statement.tokens):
            raise Refused(INVALID, "the shim reads system.client_routes only as a whole")
        wanted = [first.name for first, *_ in statement.selectors if first.name in _COLUMNS] or list(_COLUMNS)
        return FixedSelect("SELECT key FROM system.local",
                           [Column("system", "client_routes", name, type_code(_COLUMNS[name])) for name in wanted],
                           [[_cell(_COLUMNS[name], route.get(name)) for name in wanted]
                            for _, route in sorted(self._routes.items())])
