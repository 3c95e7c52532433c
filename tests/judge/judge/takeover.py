"""A change of leader while writes are pending, followed by a change of primary that shows whether they survived."""

from __future__ import annotations

import random
import time
from collections.abc import Callable, Collection
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from faults.fleet import Fleet, FleetProcess
from recovery import CHANGE_OF_PRIMARY, missing_journals, wait_recovered
from support import eventually

from .commands import Migration
from .loss import ClusterLoss
from .model import Span
from .report import LEADER_CHANGES
from .verifies import Verifies

JOURNAL_RETURNS = ("killed", "killed and restarted at once", "stopped", "frozen")
JOURNAL_IS_GIVEN_UP = ("disk lost", "back late")
MOST_DRAWS = 10
WANTED_PENDING = 15


def await_recovery(fleet: Fleet, verifies: Verifies, meanwhile: Callable[[], None] = lambda: None) -> None:
    """Judges the verifies as they end. The fleet does not repair what an operator's verify has found."""

    def poll() -> None:
        verifies.judge_ended()
        meanwhile()

    wait_recovered(fleet.ask, meanwhile=poll, differing=verifies.differing)


@dataclass
class Takeover(ClusterLoss):
    """A migration never fails over while it is `unknown`, since that may lose writes."""

    fleet: Fleet
    verifies: Verifies

    def play(self, rng: random.Random, lost: str, left_out: Collection[str] = ()) -> None:
        await_recovery(self.fleet, self.verifies)
        if differing := self.verifies.differing:
            self.report.figures["migrations left out of a failover for their differences"] += len(differing)
        super().play(rng, lost, {*left_out, *differing})

    def _before_loss(self, rng: random.Random, exposed: list[Migration], survivor: str) -> None:
        kind = rng.choice(JOURNAL_RETURNS + JOURNAL_IS_GIVEN_UP)
        cut_off = time.time()
        self._disturb_shadow(exposed, survivor, rng.choice(("cut", "cut", "cut", "mute", "deaf")))
        leader = self._change_leader(rng, kind, exposed)
        if kind in JOURNAL_IS_GIVEN_UP:
            for migration in exposed:
                self.verifies.limits.journal_was_given_up(migration.name, Span(cut_off, time.time()))
        self._write(exposed, most=rng.choice((0, 3)))  # These writes overtake the old journal.
        if kind == "frozen":
            leader.thaw()
        elif kind != "back late":
            self.fleet.start()
        if kind in JOURNAL_RETURNS:
            eventually(lambda: not missing_journals(self.fleet.ask), "the journal is handed over", 60)
            if rng.random() < 0.6:
                differing = self.verifies.differing
                eventually(lambda: self.operator.unknown() <= differing, "the journal leaves no migration unknown")
                self.report.figures["failovers from a journal that was handed over"] += 1
                return
        self._set_link(survivor, "open")
        if kind == "back late":
            await_recovery(self.fleet, self.verifies)
            self._write(exposed)
            self.fleet.start()
        self._change_primaries([each for each in exposed if each.phase in CHANGE_OF_PRIMARY and rng.random() < 0.4])

    def _writes_at_loss(self) -> int | None:
        return 2  # More would overwrite the rows that the old journal had.

    def _change_leader(self, rng: random.Random, kind: str, exposed: list[Migration]) -> FleetProcess:
        """Returns the former leader."""
        pending = self._leave_pending(exposed)
        leader, term = self.fleet.leader(), self.fleet.term()
        others = [one for one in self.fleet.all if one is not leader]
        # The application has one connection. A frozen proxy would block it until the thaw.
        self.application.use(rng.choice(others if kind == "frozen" else self.fleet.all).contact_point)
        self.report.note(f"leader {leader.contact_point} with {pending} pending writes: {kind}", subject="all")
        began = time.time()
        with ThreadPoolExecutor() as pool:
            fault = pool.submit(self._depose, leader, kind, rng.uniform(0, 0.05))
            self._write(exposed, most=rng.choice((0, 5)))
            fault.result()
        eventually(lambda: self.fleet.term() > term, "a new term begins")
        if kind != "stopped":
            self.verifies.limits.leader_was_lost(Span(began, time.time()))
        self.application.use(rng.choice(others).contact_point)
        self.report.note(f"{self.fleet.leader().contact_point} leads", subject="all")
        self.report.figures.update([LEADER_CHANGES, f"{LEADER_CHANGES}: {kind}"])
        self.report.figures["writes pending at changes of leader"] += pending
        return leader

    def _leave_pending(self, exposed: list[Migration]) -> int:
        """A draw may have no write for these migrations."""
        for _ in range(MOST_DRAWS):
            if self.operator.pending(exposed) >= WANTED_PENDING:
                break
            self._write(exposed)
        pending = self.operator.pending(exposed)
        assert pending, "no write is pending before the change of leader, although the shadow is cut off"
        return pending

    def _depose(self, leader: FleetProcess, kind: str, delay: float) -> None:
        time.sleep(delay)  # The fault starts at a random point among the writes.
        if kind == "frozen":
            leader.freeze()
            return
        self.fleet.release(leader)
        if kind == "stopped":
            leader.stop()
            return
        leader.kill9()
        if kind == "disk lost":
            leader.member.lose_disk()
        elif kind == "killed and restarted at once":
            self.fleet.start()

    def _change_primaries(self, waiting: list[Migration]) -> None:
        """Asks throughout the recovery, so that a gate that opens too early shows in the application's reads."""

        def attempt() -> None:
            for migration in list(waiting):
                if self.operator.change_primary(migration):
                    waiting.remove(migration)
                    self.report.figures["changes of primary through the gates after a change of leader"] += 1
                    self._read([migration])

        await_recovery(self.fleet, self.verifies, attempt)
