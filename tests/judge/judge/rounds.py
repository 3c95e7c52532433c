"""One round: a schema, a proxy, steps of statements beside a command and sometimes a fault, and the final reads."""

from __future__ import annotations

import contextlib
import random
import shutil
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from faults.fleet import Fleet
from faults.kinds import Fault, Scene, all_faults, run_fault
from faults.stage import HarnessError, Process, Stage
from support import eventually

from . import direct, replicas, settings
from .application import Application
from .codec import decode
from .commands import Migration, Operator, plan
from .limits import Limits
from .loss import ClusterLoss
from .model import EXPIRES_LATE
from .reads import draw_read, plain_read
from .report import LEADER_CHANGES, Report
from .schema import GRACE_SECONDS, SHORT_GRACE, Table, draw_tables
from .takeover import Takeover, await_recovery
from .verifies import Verifies
from .writes import SHORT_TTLS, Writes, delete_partition

UNKNOWN_WRITES_PER_STEP = 2  # More would leave few partitions with a certain content.


class Round:
    def __init__(
        self, stage: Stage, seed: str, control: bool, whole_keyspace: bool, proxies: int, stale_replica: bool
    ) -> None:
        """With `control` the application talks to the source itself, and no command or fault runs."""
        self._stage, self._seed, self._control = stage, seed, control
        self._keyspace = f"judge_{uuid.uuid4().hex[:6]}"
        self.report = Report()
        self._tables = draw_tables(self._rng("schema"), self._keyspace)
        self._stale_replica = stale_replica
        if stale_replica:
            replicas.prepare(self._tables)
        self._to_shorten = [table for table in self._tables if table.short_grace == "later"]
        self._writes = Writes(self._rng("writes"), self._tables)
        home, flags = stage.home / self._keyspace, settings.proxy_flags(self._rng("flags"))
        self._fleet = Fleet(home, stage, flags, proxies, self._rng("fleet")) if proxies > 1 else None
        self._process = self._fleet or Process(home, stage, flags)
        self._operator = Operator(self._process, plan(self._keyspace, self._tables, whole_keyspace), self.report)
        addresses = [stage.sides["source"].contact_point] if control else self._process.contact_points
        self._client = direct.new_client(addresses, self._rng("protocol").choice((4, 4, 5)))
        self._application = Application(self._client, self._operator, self.report)
        limits = Limits(self._application.sent, self._application.at_risk)
        self._verifies = Verifies(self._operator, self._tables, limits, self.report)
        self._all_expired = 0.0

    def run(self) -> None:
        factor = replicas.REPLICAS if self._stale_replica else 1
        keyspace = direct.keyspace_on_both(self._stage, self._keyspace, self._tables, factor)
        with keyspace, contextlib.closing(self._client):
            try:
                self._process.start()
                first_term = self._fleet.term() if self._fleet else 0
                self._fill()
                self._play()
                self._conclude()
                if self._fleet:
                    await_recovery(self._fleet, self._verifies)
                    drawn = self.report.figures[LEADER_CHANGES]
                    self.report.figures["further terms"] += self._fleet.term() - first_term - drawn
                self._client.close()
                self._process.stop()
            except (AssertionError, HarnessError, OSError) as error:
                self.report.violation("the round could not go on", *str(error).splitlines())
            finally:
                self._process.end()
        for problem in self._process.problems:
            self.report.violation("a proxy exited", *problem.splitlines())
        for migration in self._operator.migrations:
            kind = "tenant" if migration.tenants else "table"
            self.report.figures.update(f"{kind} migrations that reached {phase}" for phase in migration.reached)

    def summary(self) -> str:
        figures = self.report.figures
        changes = f"{figures[LEADER_CHANGES]} changes of leader; " if self._fleet else ""
        return (
            f"{', '.join(table.name.partition('.')[2] for table in self._tables)}; "
            f"{', '.join(migration.phase for migration in self._operator.migrations)}; "
            f"{figures['writes acknowledged']} writes, {figures['reads judged']} reads, {figures['faults']} faults; "
            f"{changes}{self.report.seconds():.0f} s"
        )

    def write_down(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        schema = [text for table in self._tables for text in table.definitions()]
        (folder / "history.txt").write_text("\n".join([*schema, *(event.line for event in self.report.events), ""]))
        examples = ["\n    ".join([title, *lines]) for title, lines in self.report.violations.items()]
        (folder / "violations.txt").write_text("\n".join([*examples, ""]))
        for number, log in enumerate(self._process.logs):
            if log.exists():
                shutil.copy(log, folder / f"proxy{number}.log")

    def _rng(self, purpose: str) -> random.Random:
        """Each purpose has its own stream, so timing in one does not change the choices of another."""
        return random.Random(f"{self._seed} {purpose}")

    def _fill(self) -> None:
        for table in self._tables * settings.FIRST_WRITES_PER_TABLE:
            self._application.write(self._writes.first(table))
        for migration in self._operator.migrations:
            self._operator.run("create", migration)
        self._operator.refresh()

    def _play(self) -> None:
        rng = self._rng("faults")
        names = settings.LINK_FAULTS if self._fleet else settings.FAULTS
        kinds = [fault for fault in all_faults() if fault.name in names]
        steps = rng.sample(range(2, settings.STEPS), rng.choice(settings.FAULTS_PER_ROUND))
        faults = {step: rng.choices(kinds, [kind.weight for kind in kinds])[0] for step in steps}
        losses = sorted(rng.sample(range(2, settings.STEPS * 2 // 3), rng.choice(settings.LOSSES_PER_ROUND)))
        if self._stale_replica:  # The proxy reaches the other nodes past the relay that would lose their cluster.
            faults, losses = {}, []
        filled = self.report.figures["writes acknowledged"]
        for step in range(settings.STEPS):
            if step == settings.STEPS // 4 and any(table.ttls for table in self._tables):
                self._writes.short_ttls = False
                self._all_expired = time.time() + max(SHORT_TTLS) + EXPIRES_LATE
            if self._stale_replica and step in settings.STEPS_WITHOUT_A_REPLICA:
                self._miss_writes(step)
            if self._control:
                self._send_statements(step)
            else:
                self._step(step, faults.get(step))
                # A loss that is due waits for a migration that can fail over.
                if losses and losses[0] <= step and (copied := self._may_fail_over()):
                    self._lose_primary(self._rng(f"loss {losses.pop(0)}"), copied)
        if self.report.figures["writes acknowledged"] == filled:
            self.report.violation("no write was acknowledged during the migrations")

    def _step(self, step: int, fault: Fault | None) -> None:
        verb, migration = self._operator.draw(self._rng(f"command {step}"))
        phase = migration.phase
        if self._fleet:
            self._application.use(self._fleet.contact_point)
        if verb == "repair":
            self._read_partitions(migration)
        self._application.disturbed = fault is not None
        with ThreadPoolExecutor() as pool:
            tasks = [pool.submit(self._command, step, verb, migration, fault is not None)]
            if fault:
                tasks.append(pool.submit(self._disturb, step, fault))
            self._send_statements(step)
            for task in tasks:
                task.result()
        if fault:
            self._recover()
        self._operator.refresh()
        if self._fleet:
            self._verifies.judge_ended()
        if migration.phase != phase or verb == "repair":
            self._read_partitions(migration)
            self._find_strays()
        if migration.tenants and migration.phase == "target_only" and self._to_shorten:
            self._age(self._to_shorten.pop())

    def _miss_writes(self, step: int) -> None:
        self._application.disturbed = True
        with replicas.replica_down(self._stage, self.report):
            for part in range(settings.STEPS, 6 * settings.STEPS, settings.STEPS):
                self._send_statements(part + step)
        self._recover()

    def _may_fail_over(self) -> list[Migration]:
        return [each for each in self._operator.copied() if each.name not in self._verifies.differing]

    def _lose_primary(self, rng: random.Random, copied: list[Migration]) -> None:
        lost = rng.choice(copied).primary
        parts = self._stage, self._operator, self._application, self._tables, self._writes, self.report
        loss = Takeover(*parts, self._fleet, self._verifies) if self._fleet else ClusterLoss(*parts)
        loss.play(rng, lost)
        self._operator.wait_until_up(lost)
        self._recover()
        if rng.random() < 0.7:  # Otherwise the next commands meet a cluster that is still catching up.
            self._drain()

    def _age(self, table: Table) -> None:
        """Stands for weeks of operation: the application deletes old partitions, and their tombstones expire."""
        partitions = table.partitions()
        for partition in self._rng("age").sample(partitions, len(partitions) // 2):
            write = delete_partition(table, partition)
            self._application.write(write)
            self._application.read_back(write)
        text = f"ALTER TABLE {table.name} WITH {SHORT_GRACE}"
        done = direct.answers(self._process.contact_point, text)
        self.report.note(f"{'ok' if done else 'failed'}: {text}", subject="all")
        time.sleep(GRACE_SECONDS + 1)  # The servers may purge tombstones only after this time.

    def _command(self, step: int, verb: str, migration: Migration, disturbed: bool) -> None:
        """Starts at a random moment. During a fault it may start late, when writes are pending."""
        time.sleep(self._rng(f"moment {step}").uniform(0, 1.0 if disturbed else 0.05))
        self._operator.run(verb, migration, disturbed)

    def _disturb(self, step: int, fault: Fault) -> None:
        rng = self._rng(f"fault {step}")
        time.sleep(rng.uniform(0, 0.08))  # The fault starts at a random point among the statements.
        self.report.note(f"{fault.name} begins", subject="all")
        scene = Scene(self._stage, self._process, rng, disk=None, step=str, alter=str, redefine=str)
        self.report.note(f"{run_fault(fault, scene, lambda: False)} ends", subject="all")
        self.report.figures["faults"] += 1

    def _send_statements(self, step: int) -> None:
        rng, figures = self._rng(f"statements {step}"), self.report.figures
        most_unknown = figures["writes of unknown outcome"] + UNKNOWN_WRITES_PER_STEP
        for _ in range(settings.STATEMENTS_PER_STEP):
            if rng.random() < 0.4:
                self._application.read(draw_read(rng, rng.choice(self._tables)))
                continue
            write = self._writes.draw()
            if figures["writes of unknown outcome"] < most_unknown:
                self._application.write(write)
                if len(write.changes) > 1 or write.changes[0].verb == "delete":
                    self._application.read_back(write)

    def _recover(self) -> None:
        """Waits until the proxy serves every tenant again."""
        reads = [plain_read(table, partition) for table in self._tables for partition in table.partitions()]
        eventually(lambda: all(self._application.read(read) is not None for read in reads), "reads work again", 60)
        self._application.disturbed = False
        self._application.decide()

    def _conclude(self) -> None:
        """Reads everything, takes the way back where the gates allow it, and reads again. No repair runs here."""
        self._read_everything()
        self._drain()
        time.sleep(max(0.0, self._all_expired - time.time()))  # Short TTLs expire by the servers' clock.
        self._read_everything()
        self._application.judge_logged_batches()
        for migration in self._operator.migrations:
            if migration.phase == "target_primary":
                self._operator.run("reverse", migration)
                self._operator.refresh()
                self._read_partitions(migration, must_answer=True)
        self._find_strays()

    def _drain(self) -> None:
        try:
            eventually(lambda: not self._process.must("GET", "/v1/status")["journal"]["owed"], "replay ends", 60)
        except AssertionError as error:
            self.report.violation("writes stay pending", str(error), str(self._process.must("GET", "/v1/journal")))

    def _read_everything(self) -> None:
        for table in self._tables:
            for partition in [*table.partitions(), ()]:
                self._application.read(plain_read(table, partition), must_answer=True)

    def _read_partitions(self, migration: Migration, must_answer: bool = False) -> None:
        for table in self._tables:
            for partition in table.partitions():
                if table.shared or self._operator.migration_of(table, partition) is migration:
                    self._application.read(plain_read(table, partition), must_answer)

    def _find_strays(self) -> None:
        """The target must have no row of a tenant that never left source_only."""
        for table in (table for table in self._tables if not table.shared):
            text = f"SELECT {', '.join(table.key)} FROM {table.name}"
            for raw in direct.execute(self._stage.sides["target"].contact_point, text):
                key = tuple(decode(table.types[column], cell) for column, cell in zip(table.key, raw, strict=True))
                migration = self._operator.migration_of(table, key)
                if migration is None or migration.reached <= {"source_only"}:
                    title = f"row of an unmoved tenant on the target: {table.name}"
                    self.report.violation(title, f"key {key}", *self.report.history(table, key, "all"))
                    break
