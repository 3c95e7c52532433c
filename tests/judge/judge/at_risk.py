"""The keys that a failover listed as at risk. Only these may differ from the model."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable

from faults.client import literal

from .codec import token
from .schema import Key, Table


class AtRisk:
    def __init__(self) -> None:
        self._keys: dict[Table, set[Key]] = defaultdict(set)  # Of rows and of partitions.

    def add(self, table: Table, listed: str, partitions: Iterable[Key]) -> None:
        """`listed` is a key as the admin API shows it. It counts only within `partitions`, its migration's own."""
        if tokens := re.fullmatch(r"tokens \((-?\d+), ?(-?\d+)\]", listed):
            self._keys[table] |= {each for each in partitions if int(tokens[1]) < token(table, each) <= int(tokens[2])}
        elif not listed:
            self._keys[table] |= set(partitions)
        elif (key := parse_key(table, listed))[: len(table.partition_key)] in partitions:
            self._keys[table].add(key)

    def covers(self, table: Table, key: Key) -> bool:
        """True if the row is listed. For a partition key: if any row of the partition is listed."""
        return bool(key) and any(
            all(ours in (None, theirs) for ours, theirs in zip(key, listed, strict=False))
            for listed in self._keys[table]
        )


def parse_key(table: Table, listed: str) -> Key:
    """`listed` is the key of a row or partition, as the admin API shows it."""
    key = []
    for column, part in zip(table.key, listed.split(", "), strict=False):
        spellings = {
            f"{column}={text}": value
            for value in table.domain(column)
            for text in (value, literal(table.types[column], value))
        }
        assert part in spellings, f"the admin API shows an unknown key of {table.name}: {listed}"
        key.append(spellings[part])
    return tuple(key)
