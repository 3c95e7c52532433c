"""One round: a tenant, its migration on the way, requests, faults; then everything heals, and what is there is judged."""

from __future__ import annotations

import contextlib
import functools
import io
import json
import random
import shutil
import threading
import time
import uuid
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import compare as comparer
from cassandra import DriverException
from cassandra.cluster import NoHostAvailable
from recovery import wait_recovered
from support import connect, eventually

from .client import Client, Request, Statement, now_micros
from .history import OK, UNKNOWN, Effect, History, Op, wrong_list
from .fleet import Fleet
from .kinds import CLOCK_STEP, Fault, Scene, all_faults, run_fault
from .stage import SIDES, ClockShift, HarnessError, Process, Stage, Tmpfs, may_mount
from .workload import CROWD, CROWD_SIZE, FEW, MARKER, TABLES, TENANT, Load

SLOWEST_REPLAY = 100   # writes a second
PHASES = ("source_only", "shadow_async", "shadow_sync", "target_primary")
# Of the workload, by name, and whether each round has it by itself.
SITUATIONS = {
    "crowd": True,        # many counters with few values, counted by all clients while they are copied, resynced and repaired
    "locks": True,        # rows that are their key alone, with a TTL
    "redefined": True,    # columns and tables dropped and made anew, tables truncated, while a cluster is away
}
MEMORY = 600 << 20       # Most that a process may take: a few connections and a small journal.


@dataclass
class Settings:
    seconds: tuple[float, float] = (2.5, 6.0)
    clients: int = 6
    pause: float = 0.004
    faults: list[str] = field(default_factory=list)      # names; empty: all
    without: list[str] = field(default_factory=list)
    costly: float = 0.06                                 # share of rounds in which a node is killed
    drain_within: float = 90.0
    lists: bool = True
    count_to: int = 0                                    # only counters are written, and together they must end at this
    situations: frozenset[str] = frozenset(name for name, always in SITUATIONS.items() if always)
    proxies: int = 1

    def has(self, fault: Fault) -> bool:
        if self.faults:
            return fault.name in self.faults and (fault.proxies != "several" or self.proxies > 1)
        return fault.name not in self.without and fault.proxies in ("any", "several" if self.proxies > 1 else "one")


@dataclass
class Outcome:
    number: int
    phases: list[str]
    faults: list[str]
    counts: dict[str, int]
    problems: list[str]
    seconds: float
    rows: int = 0
    bare_rows: int = 0
    unacknowledged: int = 0
    immortal: int = 0
    memory: int = 0
    slowest: float = 0       # answer, seconds
    repaired: int = 0

    def line(self) -> str:
        counts = ", ".join(f"{self.counts.get(name, 0)} {name}" for name in ("ok", "failed", "unknown"))
        said = "clean" if not self.problems else f"{len(self.problems)} VIOLATIONS"
        bare = f" ({self.bare_rows} bare on one side)" if self.bare_rows else ""
        bare += f" ({self.unacknowledged} cut short)" if self.unacknowledged else ""
        bare += f" ({self.immortal} without their TTL)" if self.immortal else ""
        bare += f" ({self.repaired} repaired)" if self.repaired else ""
        return (f"round {self.number}: {' > '.join(self.phases)}; {counts}, slowest {self.slowest:.1f} s; {self.rows} rows{bare}; "
                f"{', '.join(self.faults) or 'no fault'}; {self.seconds:.1f} s; {said}")


class Round:
    def __init__(self, stage: Stage, settings: Settings, number: int, seed: str, keyspace: str) -> None:
        self._stage, self._settings, self._number, self._keyspace = stage, settings, number, keyspace
        self._rng = random.Random(seed)
        self._tenant = uuid.UUID(int=self._rng.getrandbits(128), version=4)
        self._name = f"round{number}"
        self._home = stage.home / self._name
        self._disk: Tmpfs | None = None
        self._altered: list[str] = []
        self._bare: set[tuple] = set()
        self._unacknowledged = 0
        self._immortal = 0
        self._repaired = 0
        self._forgets = False
        self._forgets_ends = False
        self._intent = random.Random(f"{seed} durability").random() < 0.25
        self.problems: list[str] = []
        self.load: Load | None = None
        self.process: Process | None = None

    # --- the round ---

    def run(self) -> Outcome:
        began = time.monotonic()
        faults = self._choose()
        self._forgets = {"penumbra_kill", "disk_full"} <= {fault.name for fault in faults}
        phase = self._rng.choice(PHASES[1:])
        shutil.rmtree(self._home, ignore_errors=True)
        if any(fault.needs_disk for fault in faults):
            self._disk = Tmpfs(self._home / "state", 48)
        phases: list[str] = []
        told: list[str] = []
        try:
            self._raise_curtain(faults)
            assert self.process and self.load
            if "crowd" in self._settings.situations:
                self._gather_crowd()
            self._move_to("shadow_async")
            self.load.start()
            self._move_to(phase)
            if "crowd" in self._settings.situations and phase == "shadow_async":
                self.process.job(self._name, "copy")    # The crowd is older than the migration; later phases have copied it.
            phases.append(phase)
            told = self._disturb(faults) + (["by intent"] if self._intent else [])
            self.load.stop(within=30)
            if not self.load.counts.get(OK):
                self.problems.append("no request was answered with a success: the round says nothing")
            self._heal()
            if self._settings.count_to:
                self._count_up()
            phases.append(self._phase())
            rows = self._judge()
            if isinstance(self.process, Fleet):
                phases += self._judge_from_other_cluster()
            self.process.stop()
            if self.process.largest > MEMORY:
                self.problems.append(f"penumbra took {self.process.largest >> 20} MiB of memory")
        except AssertionError as error:
            # What support.py waits for in vain, or a process that did not end well: Penumbra's own failure.
            self.problems.append(str(error))
            rows = 0
        finally:
            self._lower_curtain()
        self.problems = [*(self.load.problems if self.load else []), *(self.process.problems if self.process else []),
                         *self.problems]
        return Outcome(self._number, phases, told, dict(self.load.counts) if self.load else {}, self.problems,
                       time.monotonic() - began, rows, len(self._bare), self._unacknowledged,
                       self._immortal, self.process.largest if self.process else 0,
                       max((writer.longest for writer in self.load.writers), default=0) if self.load else 0,
                       self._repaired)

    def _choose(self) -> list[Fault]:
        rng, settings = self._rng, self._settings
        possible = [fault for fault in all_faults()
                    if settings.has(fault)
                    and (fault.situation is None or fault.situation in settings.situations)
                    and (fault.needs_node is None or self._stage.sides[fault.needs_node].cluster)
                    and (not fault.needs_disk or may_mount())]
        dear = [fault for fault in possible if fault.costly]
        cheap = [fault for fault in possible if not fault.costly]
        chosen = []
        if cheap:
            chosen = rng.choices(cheap, [fault.weight for fault in cheap], k=rng.choice((1, 1, 2, 2, 3, 4)))
        if dear and (rng.random() < settings.costly or not cheap):
            chosen.insert(rng.randrange(len(chosen) + 1), rng.choice(dear))
        return chosen

    def _raise_curtain(self, faults: list[Fault]) -> None:
        rng = self._rng
        scylla = any(self._stage.is_scylla(side) for side in SIDES)
        # A full quota needs larger values than requests usually have.
        small = rng.random() < 0.15
        fills_up = small or any(fault.name == "disk_full" for fault in faults)
        # Another process pays what a killed or replaced one ordered, and knows no ends of locks.
        replaced = self._settings.proxies > 1 or any(fault.name == "penumbra_kill" for fault in faults)
        self._forgets_ends = fills_up and replaced
        flags = ("--request-timeout", "3s", "--shadow-timeout", rng.choice(("100ms", "300ms", "1s", "2s")),
                 "--shards", rng.choice(("1", "2", "3")), "--connections", rng.choice(("1", "1", "2")),
                 "--start-timeout", "20s", "--journal.quota", "1MiB" if small else "16MiB" if self._disk else "1GiB",
                 "--collection-ttl", "*.*=none")  # See _mortal_elements().
        if self._intent:
            flags += ("--durability", "intent")
            # Past the quota there are no intents.
            self._intent = not small and not self._disk
        clock = ClockShift(self._home) if any(fault.needs_clock for fault in faults) else None
        if self._settings.proxies > 1:
            self.process = Fleet(self._home, self._stage, flags, self._settings.proxies, rng)
        else:
            self.process = Process(self._home, self._stage, flags, clock)
        self.process.start()
        self.load = Load(self.process.contact_points, self._keyspace, self._tenant, rng, clients=self._settings.clients,
                         version=min(rng.choice((4, 4, 5)), 4 if scylla else 5), patience=15.0, excused=self.process.excuses,
                         pause=self._settings.pause, fat=6000 if small else 0,
                         count_to=self._settings.count_to, lists=self._settings.lists,
                         situations=self._settings.situations, scylla=scylla)
        if clock:
            self.load.history.slack += CLOCK_STEP + 50_000     # and what a measurement of clocks leaves open
        self.process.must("POST", "/v1/migrations", {"name": self._name, "tenants": [str(self._tenant)],
                                                     "tables": {"allow": [f"{self._keyspace}.*"]}})

    def _gather_crowd(self) -> None:
        """Counters that a copy has to bring while all clients count on."""
        assert self.load
        statement = f"UPDATE {self._keyspace}.counts SET n = n + {FEW} WHERE {TENANT} = {self._tenant} AND id = %s"
        session = self._stage.sessions["source"]
        for answer in [session.execute_async(statement, (CROWD + number,)) for number in range(CROWD_SIZE)]:
            answer.result()
        now = now_micros()
        for number in range(CROWD_SIZE):
            self.load.history.add(Op(0, 0, "counter", "before the round", [Effect(("counts", CROWD + number, None, "n"), FEW)],
                                     now, ended=now, outcome=OK))

    def _lower_curtain(self) -> None:
        if self.load:
            self.load.stopping.set()
        for side in self._stage.sides.values():
            side.proxy.set("open")
        if self.process:
            self.process.end()
        if self._disk:
            keep = self._home / "kept"
            if self.problems:
                shutil.copytree(self._disk.where, keep, ignore=shutil.ignore_patterns("ballast"), dirs_exist_ok=True)
            self._disk.close()

    # --- phases ---

    def _phase(self) -> str:
        assert self.process
        return self.process.must("GET", f"/v1/migrations/{self._name}")["phase"]

    def _primary(self) -> str:
        return "target" if self._phase() == "target_primary" else "source"

    def _change(self, verb: str, body: dict) -> tuple[int, Any]:
        assert self.process
        return self.process.ask("POST", f"/v1/migrations/{self._name}/{verb}", body)

    def _move_to(self, phase: str) -> None:
        """Nothing is broken yet: each step must work, though what is owed may have to be paid first."""
        assert self.process
        while (at := self._phase()) != phase:
            goal = PHASES[PHASES.index(at) + 1]
            if goal == "shadow_sync":
                self.process.job(self._name, "copy")
            if goal == "target_primary":
                self._verify_clean()

            def switched(goal: str = goal) -> bool:
                status, told = self._change("switch", {"to": goal})
                # Of these, time is the cure: a busy machine answers late, and a clock seems off that is asked late.
                closed = {gate["gate"] for gate in told.get("gates", []) if not gate["passed"]}
                if "verified" in closed and "run `penumbra verify` again" in json.dumps(told):
                    # The shadow was seconds behind since, which a busy machine does too: an operator verifies again.
                    self._verify_clean()
                    return False
                if status >= 400 and not closed <= {"journal_drained", "clocks_agree", "clusters_reachable"}:
                    raise AssertionError(f"switch to {goal} was refused: {json.dumps(told)[:1500]}")
                return status < 400
            eventually(switched, f"switch to {goal}", 60)

    def _verify_clean(self) -> None:
        assert self.process
        result = self.process.job(self._name, "verify")["result"]
        if result["differences"]:
            raise AssertionError(f"verify found differences before anything was broken: {json.dumps(result)[:2000]}")

    def _step(self) -> str:
        """One step by its proper verb, in the middle of everything; it may be refused or fail, but must leave a phase."""
        assert self.process
        try:
            at = self._phase()
            verb, body = "switch", {"to": PHASES[min(PHASES.index(at) + 1, 3)]}
            if at == "target_primary":
                verb, body = "reverse", {}
            elif at == "shadow_sync":
                # This repair tests repairs under load. In a fleet it could hide a lost journal.
                if self._rng.random() < 0.3 and not isinstance(self.process, Fleet):
                    self._repair(within=20)
                else:
                    self.process.job(self._name, "verify", within=20)
                if self._rng.random() < 0.2:
                    body = {"to": "shadow_async"}
            elif at == "shadow_async":
                self.process.job(self._name, "copy", within=20)
            status, told = self._change(verb, body)
        except (OSError, HarnessError, AssertionError) as error:
            return f"no answer: {str(error)[:80]}"
        if status < 400:
            return f"{told['from']} to {told['to']} in {told['wait_ms']:.0f} ms"
        closed = [gate["gate"] for gate in told.get("gates", []) if not gate["passed"]]
        return f"{verb} from {at} refused: {', '.join(closed) or told['error']['message'][:100]}"

    def _alter(self) -> str:
        assert self.process
        column = f"x{self._number}_{len(self._altered)}"
        self._altered.append(column)
        client = Client(self.process.contact_point, 4, History(), self.process.excuses, lambda problem: None, 60.0)
        try:
            if not client.connected(2):
                return "nobody there"
            rows = client.read(Statement(f"ALTER TABLE {self._keyspace}.plain ADD {column} int"))
            return "altered" if rows is None else "odd"
        finally:
            client.close()

    def _redefine(self) -> str:
        """What a deployment does that takes data away, through Penumbra."""
        assert self.process
        table = f"{self._keyspace}.shifting"
        steps = self._rng.choice(([f"ALTER TABLE {table} DROP note", f"ALTER TABLE {table} ADD note text"],
                                  [f"DROP TABLE {table}", f"CREATE TABLE {table} {TABLES['shifting']}"], [f"TRUNCATE {table}"]))
        client = Client(self.process.contact_point, 4, History(), self.process.excuses, lambda problem: None, 60.0)
        try:
            if not client.connected(2):
                return "nobody there"
            done = 0
            for step in steps:
                op = Op(0, 0, "schema", step, [], now_micros())
                client.send(Request([Statement(step)], "literal"), op)
                done += op.outcome == OK
            return f"{steps[0].split(' shifting')[0]}: {done} of {len(steps)}"
        finally:
            client.close()

    # --- faults ---

    def _disturb(self, faults: list[Fault]) -> list[str]:
        assert self.process and self.load
        if isinstance(self.process, Fleet):
            self.process.patience = 3.0      # the load does not wait for a leader to be found, nor does the round
        scene = Scene(self._stage, self.process, self._rng, self._disk, self._step, self._alter, self._redefine)
        told: list[str] = []
        over = threading.Event()
        lasts = self._rng.uniform(*self._settings.seconds)
        deadline = time.monotonic() + lasts
        timer = threading.Timer(lasts + 4, over.set)
        timer.start()
        running: list[threading.Thread] = []
        failures: list[BaseException] = []

        def one(fault: Fault) -> None:
            try:
                told.append(run_fault(fault, scene, over.is_set))
            except BaseException as error:  # noqa: BLE001  (told by the round, not lost with the thread)
                failures.append(error)
        for number, fault in enumerate(faults):
            if self._sleep(self._rng.uniform(0.1, lasts / max(1, len(faults)))):
                break
            # The next one begins while this one lasts, now and then; never two that share a switch to turn back.
            name = fault.name.split("_")[0]
            for other in running:
                if other.name.split("_")[0] in (name, "both") or name == "both" or self._rng.random() < 0.6:
                    other.join()
            thread = threading.Thread(target=one, args=(fault,), name=fault.name, daemon=True)
            thread.start()
            running.append(thread)
        self._sleep(deadline - time.monotonic())
        for thread in running:
            thread.join(240)
        timer.cancel()
        for failure in failures:
            raise failure
        return told

    def _sleep(self, seconds: float) -> bool:
        """True when a problem makes it pointless to go on."""
        assert self.load
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if self.load.problems:
                return True
            time.sleep(0.02)
        return False

    def _heal(self) -> None:
        assert self.process
        process = self.process
        if isinstance(process, Fleet):
            process.heal()
        elif not process.running():
            process.start()
        self._agree_on_schema()

        def drained() -> bool:
            journal = process.must("GET", "/v1/status")["journal"]
            self._left = journal
            return journal["owed"] == 0
        self._left: dict = {}
        # A node that starts slowly leaves more to replay, and replays it as slowly.
        within = self._settings.drain_within + (0 if drained() else self._left["owed"]) / SLOWEST_REPLAY
        try:
            eventually(drained, "what is owed is paid", within)
        except AssertionError:
            raise AssertionError(f"what is owed was not paid in {within:.0f} s: {json.dumps(self._left)}; "
                                 f"{self._reasons()}") from None
        if isinstance(process, Fleet):
            wait_recovered(process.ask)

    def _repair(self, within: float) -> None:
        assert self.process
        job = self.process.job(self._name, "verify", within=within, repair=True, discard_newer=True)
        if job["state"] != "done":
            raise AssertionError(f"the repair failed: {json.dumps(job)[:1500]}")
        self._repaired += job["result"]["repaired"]

    def _count_up(self) -> None:
        """What the faults left to be counted, through Penumbra; then each cluster must have counted exactly so far."""
        assert self.process and self.load
        goal = self._settings.count_to

        def counted(side: str) -> int:
            rows = self._stage.execute(side, f"SELECT n, m FROM {self._keyspace}.counts WHERE {TENANT} = {self._tenant} ALLOW FILTERING")
            return sum((row.n or 0) + (row.m or 0) for row in rows)
        primary = self._primary()
        left = goal - counted(primary)
        if left < 0:
            self.problems.append(f"{goal - left} was counted of at most {goal}")
            return
        client = Client(self.process.contact_point, 4, self.load.history, self.process.excuses, self.problems.append, 60.0)
        try:
            client.connected(5)
            statement = Statement(f"UPDATE {self._keyspace}.counts SET n = n + ? WHERE {TENANT} = ? AND id = ?",
                                  [("counter", left), ("uuid", self._tenant), ("int", 1)])
            op = Op(0, 0, "counter", statement.with_literals(), [Effect(("counts", 1, None, "n"), left)], now_micros())
            client.send(Request([statement]), op)
            if op.outcome != OK:
                self.problems.append(f"the last {left} could not be counted: {op.detail}")
        finally:
            client.close()
        self._heal()
        for side in SIDES:
            if (there := counted(side)) != goal:
                self.problems.append(f"the {side} counted to {there}, not to {goal}")

    def _reasons(self) -> str:
        assert self.process
        lines = [line for log in self.process.logs for line in log.read_text(errors="replace").splitlines()]
        found = [line for line in lines if "was rejected" in line or "could not be journalled" in line]
        return f"{len(found)} log lines about it, such as: " + " | ".join(found[-3:])

    def _agree_on_schema(self) -> None:
        """What an operator does after a schema change that one cluster missed."""
        for column in self._altered:
            has = {}
            for side in SIDES:
                has[side] = bool(list(self._stage.execute(side, f"SELECT column_name FROM system_schema.columns WHERE keyspace_name = "
                                                           f"'{self._keyspace}' AND table_name = 'plain' AND column_name = '{column}'")))
            for side in SIDES:
                if not has[side] and any(has.values()):
                    self._stage.execute(side, f"ALTER TABLE {self._keyspace}.plain ADD {column} int")

    # --- judging ---

    def _judge(self) -> int:
        assert self.load and self.process
        found = self._compared()
        if found["differences"]:
            # What is about to expire may be there on one side alone, and the comparer cannot see that of elements.
            soon = [op.ended + effect.ttl * 1_000_000 for op in self.load.history.ops for effect in op.effects
                    if effect.ttl is not None and effect.ttl < 60 and op.ended is not None]
            time.sleep(max(0.0, (max(soon, default=0) + 4_000_000 - now_micros()) / 1e6))
            found = self._compared()
        for each in found["shown"]:
            # A row that is its key alone: whether it must be there is for the history to say.
            if each["text"].endswith(": no columns"):
                self._bare.add(_row(each["table"], each["key"]))
            elif not self._intent and self._cut_short(each["table"], each["key"]):
                self._unacknowledged += 1
            elif all(self._mortal_elements(each["table"], each["key"], column) for column in each["held"] or [each["column"]]):
                self._immortal += 1
            else:
                self.problems.append(f"{each['kind']}: {each['table']} ({each['key']}) {each['column']}: {each['text']}")
        self._judge_application("the application reads", shadow=False)
        for side in SIDES:
            self._against_history(f"on the {side}", functools.partial(self._stage.execute, side), side != self._primary())
        return found["rows_compared"]

    def _judge_application(self, where: str, shadow: bool) -> None:
        """Reads every cell through a proxy."""
        assert self.process
        try:
            session = connect(self.process.contact_point, protocol_version=4, schema_metadata_enabled=False)
            with session.cluster:
                self._against_history(where, session.execute, shadow)
        except (DriverException, NoHostAvailable) as error:
            self.problems.append(f"{where}: {error!r}")

    def _judge_from_other_cluster(self) -> list[str]:
        """Makes the shadow answer if the gates allow it, and reads again. Returns the new phase, if there is one."""
        assert self.process
        process = self.process
        eventually(lambda: all(job["state"] != "running" for job in process.must("GET", "/v1/jobs")["jobs"]), "jobs end", 120)
        if self._phase() == "target_primary":
            status, _ = self._change("reverse", {})
        else:
            if self._phase() == "shadow_async":
                self._change("switch", {"to": "shadow_sync"})
            self.process.job(self._name, "verify")
            status, _ = self._change("switch", {"to": "target_primary"})
        if status >= 400:
            return []
        self._judge_application(f"the application reads in {self._phase()}", shadow=True)
        return [self._phase()]

    def _compared(self) -> dict:
        with contextlib.redirect_stdout(io.StringIO()):
            # A TTL counts from when each cluster takes the write, which a stall puts apart. Nearer than this verify calls
            # expiries equal (src/sync/jobs/verify.h), and a resync leaves them.
            return comparer.compare(self._stage.sides["source"].contact_point, self._stage.sides["target"].contact_point,
                                    [self._keyspace], tenants=[self._tenant], tenant_column=TENANT, ttl_tolerance=5.0,
                                    ranges=1, max_shown=1000, later_on=SIDES)  # Each may have been the shadow.

    def _mortal_elements(self, table: str, key: str, column: str | None) -> bool:
        """Whether elements of this collection were given a TTL. A Cassandra before 5.0 shows none of elements, so that what
        is read there (copy, resync) has none: docs/promises.md, "What can still differ"."""
        assert self.load
        path = (*_row(table, key), column)
        return any(effect.ttl is not None and len(effect.path) == 5 and effect.path[:4] == path
                   for op in self.load.history.ops for effect in op.effects)

    def _expired(self, row: tuple) -> bool:
        """Whether cells of this row were given a TTL. What is read from the other cluster cannot tell whether a row that
        lives by cells was INSERTed too, for longer: src/sync/rows/README.md, "Row markers"."""
        assert self.load
        return any(effect.ttl is not None and effect.path[:3] == row and effect.path[3] != MARKER
                   for op in self.load.history.ops for effect in op.effects if len(effect.path) > 3)

    def _cut_short(self, table: str, key: str) -> bool:
        """Whether a request to this row was under way when Penumbra was killed. Nobody acknowledged it, and nothing was on disk
        before it went to both clusters: it may be on one of them. So may one that failed before because the disk was
        full, since what stood for it was in the killed process's memory alone."""
        assert self.load
        row = _row(table, key)
        for op in self.load.history.ops:
            if op.outcome != UNKNOWN or not (op.lost or self._forgets):
                continue
            for effect in op.effects:
                if all(mine is None or theirs is None or mine == theirs for mine, theirs in zip(row, (*effect.path, None, None))):
                    return True
        return False

    def _against_history(self, where: str, execute: Callable[[str], Any], shadow: bool) -> None:
        """`shadow`: the cluster that answers was the shadow when the load ended."""
        assert self.load
        history = self.load.history

        def report(problem: str) -> None:
            self.problems.append(f"{where}: {problem}")

        def report_cell(path: tuple, wrong: str) -> None:
            report(f"{path}: {wrong}")
        asked = now_micros()
        seen = self._read_all(execute)
        answered = now_micros()
        for path in history.cells():
            if path[0] in ("lists", "shifting"):
                continue    # Judged below, and by comparing alone.
            here = seen.get(path)
            if path[0] == "locks":
                if wrong := history.wrong(path, here, asked, answered):
                    # Past the quota ranges are resynced, and no SELECT shows how long such a row lives.
                    if self._forgets_ends and shadow and wrong.endswith(" s to live"):
                        self._immortal += 1
                    else:
                        report_cell(path, wrong)
                continue
            if path[3] == MARKER and here is True and any(other[:3] == path[:3] for other in seen if other[3] not in (MARKER, "s")):
                continue    # It lives by its cells, whether or not by itself.
            if path[3] == MARKER and here is True and not history.wrong(path, None, asked, answered):
                continue    # Bare, and need not be there: counted above.
            if path[3] == MARKER and here is None and path[:3] in self._bare and self._expired(path[:3]):
                continue    # Gone with the cells by which a copy or a resync dated it: counted above.
            if wrong := history.wrong(path, here, asked, answered):
                if len(path) == 5 and wrong.endswith(" s to live"):
                    self._immortal += 1
                else:
                    report_cell(path, wrong)
        for path, value in seen.items():
            if path[0] in ("plain", "wide", "made") and path[3] != MARKER and (wrong := history.wrong(path, value, asked, answered)):
                report_cell(path, wrong) if path not in history._by_path else None
        for ident in {ident for writer in self.load.writers for ident in writer.lists}:
            path = ("lists", ident, None, "l")
            for wrong in wrong_list(history, path, seen.get(path, []), asked, answered, any(map(self._stage.is_scylla, SIDES))):
                report(f"list {ident}: {wrong}")
        for path in history.counters:
            if wrong := history.wrong_counter(path, seen.get(path)):
                report(f"{path}: {wrong}")
        may_miss = shadow and not self._intent
        for writer in self.load.writers:
            for ident, register in writer.registers().items():
                if wrong := register.wrong(seen.get(("cas", ident, None, "v")), may_miss):
                    report(f"conditional row {ident}: {wrong}")

    def _read_all(self, execute: Callable[[str], Any]) -> dict[tuple, Any]:
        """Every cell of the tenant."""
        seen: dict[tuple, Any] = {}

        def rows(table: str, columns: str) -> Any:
            return execute(f"SELECT {columns} FROM {self._keyspace}.{table} WHERE {TENANT} = {self._tenant} ALLOW FILTERING")
        for row in rows("plain", "id, c, a, b, s, tags, props"):
            if row.c is not None:
                seen["plain", row.id, row.c, MARKER] = True
            if row.s is not None:
                seen["plain", row.id, None, "s"] = row.s
            for name in "ab":
                if getattr(row, name) is not None:
                    seen["plain", row.id, row.c, name] = getattr(row, name)
            for tag in row.tags or ():
                seen["plain", row.id, row.c, "tags", tag] = True
            for name, value in (row.props or {}).items():
                seen["plain", row.id, row.c, "props", name] = value
        for row in rows("wide", "c, n, v"):
            seen["wide", None, row.c, MARKER] = True
            for name in "nv":
                if getattr(row, name) is not None:
                    seen["wide", None, row.c, name] = getattr(row, name)
        for row in rows("lists", "id, l"):
            seen["lists", row.id, None, "l"] = list(row.l or [])
        for row in rows("counts", "id, n, m"):
            for name in "nm":
                if getattr(row, name) is not None:
                    seen["counts", row.id, None, name] = getattr(row, name)
        for row in rows("cas", "id, v"):
            if row.v is not None:
                seen["cas", row.id, None, "v"] = row.v
        for row in rows("locks", "id"):
            seen["locks", row.id, None, MARKER] = True
        for row in rows("made", "id, u, t, note"):
            for name in ("u", "t", "note"):
                if getattr(row, name) is not None:
                    seen["made", row.id, None, name] = getattr(row, name)
        return seen

    def write_down(self, where: Path) -> Path:
        """All that is known of a round that failed."""
        where.mkdir(parents=True, exist_ok=True)
        path = where / f"{self._name}.json"
        requests = [op.told() for op in self.load.history.ops] if self.load else []
        path.write_text(json.dumps({"tenant": str(self._tenant), "keyspace": self._keyspace, "problems": self.problems,
                                    "requests": requests}, indent=1))
        for number, log in enumerate(self.process.logs if self.process else []):
            if log.exists():
                shutil.copy(log, where / f"{self._name}{f'-proxy{number}' if number else ''}.log")
        return path


def _row(table: str, key: str) -> tuple[str, int | None, int | None]:
    """As the history names it, from the comparer's words."""
    parts = dict(part.split("=") for part in key.split(", "))
    return (table.partition(".")[2], int(parts["id"]) if "id" in parts else None, int(parts["c"]) if "c" in parts else None)


def make_tables(stage: Stage, keyspace: str) -> None:
    for side in SIDES:
        stage.execute(side, f"CREATE KEYSPACE IF NOT EXISTS {keyspace} WITH replication = {{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}}")
        for name, definition in TABLES.items():
            stage.execute(side, f"CREATE TABLE IF NOT EXISTS {keyspace}.{name} {definition}")


def drop_tables(stage: Stage, keyspace: str) -> None:
    for side in SIDES:
        stage.execute(side, f"DROP KEYSPACE IF EXISTS {keyspace}")
