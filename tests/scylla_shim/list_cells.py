"""ScyllaDB makes the key of a list cell from the timestamp and a counter that restarts in each request.

cql3/lists.cc: do_append. Two requests with one timestamp therefore write the same cells. Here the first value of a cell
stays. Only an EXECUTE of the form `SET l = l + ?` is covered.
"""

from __future__ import annotations

import re
import struct

from . import wire
from .cql import Statement

Values = list[bytes | int | None]
_APPEND = re.compile(r'SET ("[^"]+"|\w+) = \1 \+ \? WHERE')
_LIST_TYPE = b"\0\x20"


class ListCells:
    """The cells that one node has got."""

    def __init__(self) -> None:
        self._written: set[tuple[object, ...]] = set()

    def without_repeats(
        self, statement: Statement, binds: list[wire.Column], values: Values, timestamp: int | None
    ) -> Values:
        """The values without the elements whose cells exist."""
        append = _APPEND.search(statement.text)
        if append is None or statement.conditional or statement.batch or timestamp is None:
            return values
        at = statement.text.count("?", 0, append.start())
        column, given = binds[at], values[at]
        if not column.type.startswith(_LIST_TYPE) or not isinstance(given, bytes):
            return values
        row = (column.keyspace, column.table, column.name, statement.text[append.end() :], *values[at + 1 :])
        elements = wire.In(given)
        kept = []
        for number in range(elements.i32()):
            element, cell = elements.value(), (*row, timestamp, number)
            if cell not in self._written:
                self._written.add(cell)
                kept.append(wire.value(element))
        return [*values[:at], struct.pack(">i", len(kept)) + b"".join(kept), *values[at + 1 :]]
