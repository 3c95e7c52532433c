"""The loss of a cluster: writes before it, a failover, and work on the survivor alone."""

from __future__ import annotations

import random
import threading
from collections.abc import Collection
from dataclasses import dataclass

from faults.stage import Stage

from . import settings
from .application import Application
from .commands import Migration, Operator
from .reads import plain_read
from .report import Report
from .schema import Key, Table
from .writes import Writes

OTHER = {"source": "target", "target": "source"}


@dataclass
class ClusterLoss:
    stage: Stage
    operator: Operator
    application: Application
    tables: list[Table]
    writes: Writes
    report: Report

    def play(self, rng: random.Random, lost: str, left_out: Collection[str] = ()) -> None:
        """Both links are open again afterwards. The migrations in `left_out` get no writes and do not fail over."""
        survivor = OTHER[lost]
        exposed = [each for each in self.operator.copied() if each.primary == lost and each.name not in left_out]
        if not exposed:
            return
        self.application.disturbed = True
        self.report.figures["faults"] += 1
        try:
            self._before_loss(rng, exposed, survivor)
            exposed = [each for each in exposed if each.primary == lost]
            if not exposed:
                return
            loss = threading.Timer(rng.uniform(0, 0.05), self._set_link, (lost, rng.choice(("cut", "stall", "mute"))))
            loss.start()
            self._write(exposed, self._writes_at_loss())
            loss.join()
            self._set_link(survivor, "open")
            self.operator.fail_over(survivor, left_out)
            if stayed := [each.name for each in exposed if each.primary == lost]:
                self.report.violation("a failover left copied migrations behind", *stayed)
            self._excuse_listed_keys()
            served = [each for each in self.operator.migrations if each.exists and each.primary == survivor]
            self._read(served)
            if not self._write(served):
                self.report.violation("a write failed after the failover", self.report.events[-1].line)
            self._read(served)
        finally:
            for side in OTHER:
                self._set_link(side, "open")

    def _before_loss(self, rng: random.Random, exposed: list[Migration], survivor: str) -> None:
        self._disturb_shadow(exposed, survivor, rng.choice(("open", "cut", "cut", "mute", "deaf")))

    def _writes_at_loss(self) -> int | None:
        """None sets no limit."""
        return None

    def _disturb_shadow(self, exposed: list[Migration], shadow: str, mode: str) -> None:
        """A disturbed shadow leaves writes in the journal alone, or at risk."""
        self._set_link(shadow, mode)
        if mode in ("mute", "deaf"):
            self._write(exposed, most=2)  # Each waits for the shadow's timeout.
            self._set_link(shadow, "cut")
        self._write(exposed)

    def _set_link(self, side: str, mode: str) -> None:
        self.stage.sides[side].proxy.set(mode)
        self.report.note(f"link to the {side}: {mode}", subject="all")

    def _write(self, migrations: list[Migration], most: int | None = None) -> bool:
        """Writes to these migrations alone. Stops and returns False at the first unknown outcome."""
        drawn = [self.writes.draw() for _ in range(settings.DRAWS_AROUND_A_LOSS)]
        chosen = [
            write
            for write in drawn
            if not write.refusable  # The proxy cannot tell a computed tenant, so the write may need both clusters.
            and all(self.operator.migration_of(each.table, each.partition) in migrations for each in write.changes)
        ]
        unknown = self.report.figures["writes of unknown outcome"]
        for write in chosen[:most]:
            self.application.write(write)
            if self.report.figures["writes of unknown outcome"] > unknown:
                return False
        return True

    def _read(self, migrations: list[Migration]) -> None:
        for table in self.tables:
            for partition in self._partitions(table, migrations):
                self.application.read(plain_read(table, partition), must_answer=True)

    def _excuse_listed_keys(self) -> None:
        tables = {table.name: table for table in self.tables}
        for entry in self.operator.new_at_risk():
            self.report.note(f"at risk: {entry}")
            self.report.figures["keys listed as at risk"] += 1
            assert entry["table"] in tables, f"the at-risk list has an unknown table: {entry}"
            table = tables[entry["table"]]
            owners = [each for each in self.operator.migrations if each.name == entry["migration"]]
            self.application.at_risk.add(table, entry["key"], self._partitions(table, owners))

    def _partitions(self, table: Table, migrations: list[Migration]) -> list[Key]:
        return [each for each in table.partitions() if self.operator.migration_of(table, each) in migrations]
