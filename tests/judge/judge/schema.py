"""Random tables and tenants."""

from __future__ import annotations

import itertools
import random
import uuid
from dataclasses import dataclass
from typing import Any

from faults.workload import TENANT

Key = tuple[Any, ...]

# The partition key and the clustering key, by the place of the tenant column.
TENANT_LAYOUTS = {
    "key": ((TENANT,), ("id", "c")),
    "key_first": ((TENANT, "id"), ("c",)),
    "key_last": (("id", TENANT), ("c",)),
    "key_flat": ((TENANT, "id"), ()),
}
SHARED_LAYOUTS = {
    "clustering": (("id",), (TENANT, "c")),
    "regular": (("id",), ("c",)),
    "absent": (("id",), ("c",)),
}
LAYOUTS: dict[str, tuple[tuple[str, ...], tuple[str, ...]]] = {**TENANT_LAYOUTS, **SHARED_LAYOUTS}
COLLECTIONS = {"tags": "set<int>", "props": "map<int,int>", "items": "list<int>"}
STATIC = "s"
NUMBERS = (0, 1, 2, 3)  # The values of id, c and v.
GRACE_SECONDS = 1
SHORT_GRACE = f"gc_grace_seconds = {GRACE_SECONDS}"
# The server flushes and compacts such a table by itself. That purges tombstones without the cost of nodetool.
FLUSH_OFTEN = "memtable_flush_period_in_ms = 1000"
FLUSH_ON_SCYLLA = "memtable_flush_period_in_ms = 60000"
_COMPACT_OFTEN = FLUSH_OFTEN + " AND compaction = {'class': 'SizeTieredCompactionStrategy', 'min_threshold': 2}"


@dataclass(eq=False)
class Table:
    name: str  # Includes the keyspace.
    partition_key: tuple[str, ...]
    clustering_key: tuple[str, ...]
    types: dict[str, str]  # All columns, with the primary key first.
    tenants: Key
    index: bool = False
    view: bool = False
    ttls: bool = False  # Writes may have USING TTL.
    default_ttl: int = 0
    short_grace: str = "never"  # never, always, or later: after the first tenant is complete.
    always_speculates: bool = False  # A read asks one replica more than it needs.

    @property
    def key(self) -> tuple[str, ...]:
        return self.partition_key + self.clustering_key

    @property
    def values(self) -> list[str]:
        return [column for column in self.types if column not in self.key]

    @property
    def shared(self) -> bool:
        return TENANT not in self.partition_key

    @property
    def counts(self) -> bool:
        return "counter" in self.types.values()

    def domain(self, column: str) -> Key:
        return self.tenants if column == TENANT else NUMBERS

    def partitions(self) -> list[Key]:
        return list(itertools.product(*map(self.domain, self.partition_key)))

    def tenant_of(self, partition: Key) -> Any:
        return None if self.shared else partition[self.partition_key.index(TENANT)]

    def definitions(self) -> list[str]:
        columns = ", ".join(f"{name} {kind}{' static' * (name == STATIC)}" for name, kind in self.types.items())
        key = ", ".join([f"({', '.join(self.partition_key)})", *self.clustering_key])
        options = [f"default_time_to_live = {self.default_ttl}"]
        if self.short_grace != "never":
            options.append(_COMPACT_OFTEN)
        if self.short_grace == "always":
            options.append(SHORT_GRACE)
        if self.always_speculates:
            options.append("speculative_retry = 'ALWAYS'")
        texts = [f"CREATE TABLE {self.name} ({columns}, PRIMARY KEY ({key})) WITH {' AND '.join(options)}"]
        if self.index:
            texts.append(f"CREATE INDEX ON {self.name} (v)")
        if self.view:
            present = " AND ".join(f"{column} IS NOT NULL" for column in ("v", *self.key))
            texts.append(
                f"CREATE MATERIALIZED VIEW {self.name}_by_v AS SELECT * FROM {self.name} WHERE {present} "
                f"PRIMARY KEY (v, {', '.join(self.key)})"
            )
        return texts


def draw_tables(rng: random.Random, keyspace: str) -> list[Table]:
    """Three tables with the same four tenants. The first table has the tenant in its partition key."""
    kind = rng.choice(("uuid", "uuid", "text", "int"))
    tenants = tuple(
        {"uuid": uuid.UUID(int=rng.getrandbits(128), version=4), "text": f"o'{number}", "int": number}[kind]
        for number in rng.sample(range(100, 1000), 4)
    )
    ttls = rng.random() < 0.4
    tables = []
    for number, layouts in enumerate((list(TENANT_LAYOUTS), [*LAYOUTS, "clustering"], list(LAYOUTS))):
        layout = rng.choice(layouts)
        partition_key, clustering_key = LAYOUTS[layout]
        types = {column: kind if column == TENANT else "int" for column in partition_key + clustering_key}
        table = Table(f"{keyspace}.t{number}_{layout}", partition_key, clustering_key, types, tenants)
        if layout == "regular":
            types[TENANT] = kind
        if number == 2 and layout != "regular" and rng.random() < 0.6:
            types["n"] = "counter"
        else:
            _add_values(rng, table, ttls)
        tables.append(table)
    tables[0].short_grace = rng.choices(("never", "later", "always"), (6, 3, 1))[0]
    return tables


def _add_values(rng: random.Random, table: Table, ttls: bool) -> None:
    table.types |= {"v": "int", "serial": "int"}
    collections = {name: kind for name, kind in COLLECTIONS.items() if rng.random() < 0.4}
    if not ttls:  # Cassandra 4.1 hides the TTLs of elements, and no rule in collection-ttl fits random ones.
        table.types |= collections
    table.index, table.view = rng.random() < 0.4, rng.random() < 0.3
    if table.clustering_key and not table.view and rng.random() < 0.4:
        table.types[STATIC] = "int"
    if ttls:
        table.ttls, table.default_ttl = True, rng.choice((0, 0, 0, 0, 3600, 12))
