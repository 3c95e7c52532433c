"""ScyllaDB neither sets nor clears a static column in INSERT JSON.

cql3/statements/update_statement.cc: execute_operations_for_key loops over the regular columns. Cassandra gets a
document without the static columns, and DEFAULT UNSET. The statements of a batch are left as they are.
"""

from __future__ import annotations

import json
from dataclasses import dataclass

from .cql import Statement, quoted


@dataclass
class JsonInsert:
    text: str  # for Cassandra
    is_bound: bool  # the document is the first value
    statics: set[str]
    cleared: set[str]  # the columns that become null unless the document has them

    def document(self, given: str) -> str:
        try:
            members = json.loads(given)
        except ValueError:
            return given  # Cassandra refuses it.
        if not isinstance(members, dict):
            return given
        names = {key[1:-1] if key.startswith('"') else key.lower(): key for key in members}
        kept = {key: members[key] for name, key in names.items() if name not in self.statics}
        return json.dumps(kept | {quoted(name): None for name in self.cleared - names.keys()})


def plan(statement: Statement, kinds: dict[str, str]) -> JsonInsert | None:
    """`kinds` has the kind of each column of the statement's table. Returns None if it has no static column."""
    statics = {name for name, kind in kinds.items() if kind == "static"}
    if not statics:
        return None
    tokens = statement.tokens
    at = max(i for i, token in enumerate(tokens) if token.word == "json") + 1
    default = tokens[at + 2] if at + 2 < len(tokens) and tokens[at + 1].word == "default" else None
    regular = {name for name, kind in kinds.items() if kind == "regular"}
    made = JsonInsert("", tokens[at].marker, statics, set() if default and default.word == "unset" else regular)
    value = tokens[at].text
    if not made.is_bound:
        given = value[2:-2] if value.startswith("$$") else value[1:-1].replace("''", "'")
        value = "'" + made.document(given).replace("'", "''") + "'"
    rest = statement.text
    for start, end in statement.cuts:
        rest = rest[:start] + " " * (end - start) + rest[end:]
    made.text = f"{rest[: tokens[at].start]}{value} DEFAULT UNSET{rest[(default or tokens[at]).end :]}"
    return made
