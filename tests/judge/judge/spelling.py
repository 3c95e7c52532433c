"""The ways to name a tenant in CQL, and the ways to send a statement."""

from __future__ import annotations

import random
from typing import Any

from faults.client import Request, Statement

from .codec import to_json
from .schema import TENANT, Key, Table


class Speller:
    """Collects the values of one statement. Calls must follow the order of the text."""

    def __init__(self, rng: random.Random, table: Table) -> None:
        self._rng, self._table = rng, table
        self._values: list[tuple[str, Any]] = []
        self.computed = False  # A function that the proxy need not know gives the partition's tenant.

    def bind(self, kind: str, value: Any) -> str:
        if value is None:
            return "null"
        self._values.append((kind, value))
        return "?"

    def term(self, column: str, value: Any) -> str:
        kind = self._table.types[column]
        form = self._rng.choices(("plain", "hint", "json", "function"), (20, 2, 2, 1))[0]
        if column != TENANT or form == "plain":
            return self.bind(kind, value)
        if form == "hint":
            return f"({kind}) {self.bind(kind, value)}"
        if form == "json":
            return f"fromJson({self.bind('text', to_json(value))})"
        self.computed = not self._table.shared
        return f"blobAs{kind.title()}({kind}AsBlob({self.bind(kind, value)}))"

    def where(self, wanted: dict[str, Key], allow_in: bool = True) -> str:
        """`allow_in`: a single tenant may be named with IN too."""
        relations = []
        for column, values in wanted.items():
            if len(values) == 1 and not (allow_in and column == TENANT and self._rng.random() < 0.15):
                relations.append(f"{column} = {self.term(column, values[0])}")
            elif self._rng.random() < 0.5:
                relations.append(f"{column} IN {self.bind(f'list<{self._table.types[column]}>', list(values))}")
            else:
                relations.append(f"{column} IN ({', '.join(self.term(column, value) for value in values)})")
        return " WHERE " + " AND ".join(relations) if relations else ""

    def statement(self, text: str) -> Statement:
        return Statement(text, self._values)


def draw_request(rng: random.Random, statement: Statement) -> Request:
    ways = ["prepared", "prepared", "bound"] + ([] if " IN ?" in statement.text else ["literal", "literal"])
    statement.named = rng.random() < 0.15 and bool(statement.values)
    return Request([statement], rng.choice(ways))


def describe(request: Request) -> str:
    notes = [request.how]
    if request.statements[0].named and request.how != "literal":
        notes.append("named values")
    if request.batch is not None:
        notes.append(("logged", "unlogged", "counter")[request.batch] + " batch")
    if request.page_size:
        notes.append(f"pages of {request.page_size}")
    return f"{'; '.join(each.with_literals() for each in request.statements)} [{', '.join(notes)}]"
