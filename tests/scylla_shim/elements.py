"""SELECT WRITETIME(c[?]), TTL(c[?]), c[?] of ScyllaDB 2026.2 (cql3/Cql.g: subscriptExpr), beside other selectors.

Cassandra 5.0 takes no marker there. It shows the times of the whole collection, from which the answer is made.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from .cql import Statement
from .wire import Column, In, Rows, type_code

_MAP = b"\x00\x21"
_PARTS = ("value", "writetime", "ttl")


def elements_of(collection: bytes | None, per_element: int = 1) -> list[bytes | None]:
    if collection is None:
        return []
    body = In(collection)
    values = [body.value() for _ in range(body.i32() * per_element)]
    return [value if isinstance(value, bytes) else None for value in values]


@dataclass
class ElementSelect:
    text: str  # for Cassandra
    # Of each selector: its column there, and one of _PARTS if it names an element of that column.
    sources: list[tuple[int, str]]
    columns: list[Column] = field(default_factory=list)
    is_map: dict[int, bool] = field(default_factory=dict)
    keys: list[bytes | int | None] = field(default_factory=list)  # of one EXECUTE

    @staticmethod
    def of(statement: Statement) -> ElementSelect | None:
        behind: list[str] = []
        sources: list[tuple[int, str]] = []
        collections: dict[str, int] = {}
        for selector in statement.selectors:
            texts = [token.text for token in selector]
            if "[" not in texts or texts[texts.index("[") + 1] != "?":
                sources.append((len(behind), ""))
                behind.append(" ".join(texts))
                continue
            name = texts[texts.index("[") - 1]
            if name not in collections:
                collections[name] = len(behind)
                behind += [name, f"WRITETIME({name})", f"TTL({name})"]
            sources.append((collections[name], texts[0].lower() if texts[1] == "(" else "value"))
        if not collections:
            return None
        return ElementSelect(f"SELECT {', '.join(behind)} {statement.behind()[statement.tail :]}", sources)

    @property
    def marker_count(self) -> int:
        return sum(bool(part) for _, part in self.sources)

    def markers(self, behind: list[Column]) -> list[Column]:
        """The bind markers of the selectors. Takes the types from the collections, whose keys must be simple types."""
        markers = []
        for at, part in self.sources:
            column = behind[at]
            if part:
                self.is_map[at] = column.type.startswith(_MAP)
                markers.append(Column(column.keyspace, column.table, "key", column.type[2:4]))
                types = {"writetime": type_code("bigint"), "ttl": type_code("int"), "value": column.type[4:]}
                column = Column(column.keyspace, column.table, part, types[part])
            self.columns.append(column)
        return markers

    def show(self, rows: Rows, _addresses: dict[str, str]) -> Rows:
        out = []
        for row in rows.decoded():
            cells: dict[tuple[int, str, object], bytes | None] = {}
            for at, is_map in self.is_map.items():
                items = elements_of(row[at], 2 if is_map else 1)
                keys, values = (items[::2], items[1::2]) if is_map else (items, items)
                lists = (values, elements_of(row[at + 1]), elements_of(row[at + 2]))
                for part, found in zip(_PARTS, lists, strict=True):
                    cells |= {(at, part, key): cell for key, cell in zip(keys, found, strict=False)}
            wanted = iter(self.keys)
            out.append([cells.get((at, part, next(wanted))) if part else row[at] for at, part in self.sources])
        shown = Rows(self.columns, len(self.columns), rows.paging_state, b"")
        shown.fill(out)
        return shown
