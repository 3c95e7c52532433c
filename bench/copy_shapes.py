"""The tables that bench/copy moves between two clusters, with Penumbra and with its peers."""

from __future__ import annotations

import random
from dataclasses import dataclass
from pathlib import Path

TENANTS = 10
KEY = ("tenant", "id", "place")
CELLS = ("amount", "city", "price", "seen", "total")


@dataclass(frozen=True)
class Shape:
    name: str
    title: str
    table: str
    rows_in_partition: int = 1
    # The cells that one statement writes, and that therefore share a timestamp.
    writes: tuple[tuple[str, ...], ...] = (CELLS,)
    tenant: int | None = None  # None: the whole table moves.

    @property
    def has_one_timestamp(self) -> bool:
        return len(self.writes) == 1

    @property
    def cells(self) -> tuple[str, ...]:
        return tuple(cell for write in self.writes for cell in write)

    def create(self) -> str:
        tags = "tags set<int>, " if "tags" in self.cells else ""
        return (
            f"CREATE TABLE IF NOT EXISTS {self.table} (tenant int, id bigint, place int, amount int, city text, "
            f"price double, seen timestamp, total bigint, {tags}PRIMARY KEY ((tenant, id), place))"
        )

    def moved(self, rows: int) -> int:
        return rows if self.tenant is None else len(range(self.tenant, rows, TENANTS))

    def write_rows(self, file: Path, rows: int) -> None:
        """CSV with a header, and with times in microseconds. The partitions are in random order."""
        numbers = list(range(0, rows, self.rows_in_partition))
        random.Random(1).shuffle(numbers)
        with file.open("w") as out:
            out.write(",".join((*KEY, *self.cells)) + "\n")
            for first in numbers:
                partition = first // self.rows_in_partition
                for number in range(first, min(first + self.rows_in_partition, rows)):
                    key = f"{partition % TENANTS},{partition},{number - first}"
                    seen = (1_700_000_000 + number) * 1_000_000
                    cells = f"{number % 1000},city {number % 10_000},{number / 100},{seen},{number * 7}"
                    tags = f',"[{number},{number + 1},{number + 2}]"' if "tags" in self.cells else ""
                    out.write(f"{key},{cells}{tags}\n")


SHAPES = (
    Shape("small", "one row in each partition", "bench.small"),
    Shape("tenant", f"one of {TENANTS} tenants of that table", "bench.small", tenant=0),
    Shape("wide", "1,000 rows in each partition", "bench.wide", rows_in_partition=1000),
    Shape("sets", "a set of three in each row", "bench.sets", writes=((*CELLS, "tags"),)),
    Shape(
        "mixed",
        "three timestamps in each row",
        "bench.mixed",
        writes=(("amount", "city"), ("price", "seen"), ("total",)),
    ),
)
