"""The operator: random commands through the admin API, never forced. Every refusal by a gate is legal."""

from __future__ import annotations

import http.client
import random
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field
from typing import Any

from differ.moving import PHASES, SIDE
from faults.fleet import Fleet
from faults.stage import Process
from recovery import CHANGE_OF_PRIMARY
from support import eventually

from .report import Report
from .schema import Key, Table


@dataclass
class Migration:
    name: str
    tables: list[str]
    tenants: Key = ()
    weight: int = 2
    phase: str = "source_only"
    exists: bool = False
    differs: bool = False  # The last verify left differences.
    reached: set[str] = field(default_factory=set)

    @property
    def primary(self) -> str:
        return SIDE[self.phase]


def plan(keyspace: str, tables: list[Table], whole_keyspace: bool) -> list[Migration]:
    if whole_keyspace:
        return [Migration("whole", [table.name for table in tables])]
    # The weights spread the tenants over the phases. No migration names the fourth tenant.
    migrations = [
        Migration(f"tenant{number}", [f"{keyspace}.*"], (tables[0].tenants[number],), weight)
        for number, weight in enumerate((8, 3, 1))
    ]
    if shared := [table.name for table in tables if table.shared]:
        migrations.append(Migration("shared", shared))
    return migrations


class Operator:
    def __init__(self, process: Process, migrations: list[Migration], report: Report) -> None:
        self._process, self.migrations, self._report = process, migrations, report
        self.target_may_answer = False  # A switch of a tenant to the target was requested.
        self._at_risk: list[Any] = []
        self._ended_jobs: set[int] = set()

    def migration_of(self, table: Table, partition: Key) -> Migration | None:
        tenant = table.tenant_of(partition)
        return next((each for each in self.migrations if table.name in each.tables or tenant in each.tenants), None)

    def draw(self, rng: random.Random) -> tuple[str, Migration]:
        weights = [0.5 if each.phase == "target_only" else each.weight for each in self.migrations]
        migration = rng.choices(self.migrations, weights)[0]
        verb = rng.choices(list(VERBS), [weight for weight, _ in VERBS.values()])[0]
        if isinstance(self._process, Fleet):
            return "verify" if verb in NOT_IN_A_FLEET else verb, migration
        return "repair" if verb == "advance" and migration.differs else verb, migration

    def run(self, verb: str, migration: Migration, disturbed: bool = False) -> None:
        try:
            VERBS[verb][1](self, migration)
        except (OSError, http.client.HTTPException) as error:
            self._report.note(f"{verb} {migration.name}: no answer", subject=migration.name)
            if not disturbed:
                self._report.violation("the admin API did not answer", f"{verb} {migration.name}: {error}")

    def refresh(self) -> None:
        """Reads the phases. A command without an answer may have changed one."""
        phases = {each["name"]: each["phase"] for each in self._process.must("GET", "/v1/migrations")["migrations"]}
        for migration in self.migrations:
            migration.exists = migration.name in phases
            migration.phase = phases.get(migration.name, "source_only")
            if migration.exists:
                migration.reached.add(migration.phase)

    def copied(self) -> list[Migration]:
        """The shadowed migrations that can fail over, by the server's account."""
        sync = {each["name"]: each["health"]["sync"] for each in self._status()["migrations"]}
        return [each for each in self.migrations if sync.get(each.name) in ("in_step", "behind", "unknown")]

    def unknown(self) -> set[str]:
        return {each["name"] for each in self._status()["migrations"] if each["health"]["sync"] == "unknown"}

    def pending(self, migrations: list[Migration]) -> int:
        names = {each.name for each in migrations}
        return sum(each["owed"] for each in self._status()["migrations"] if each["name"] in names)

    def wait_until_up(self, side: str) -> None:
        eventually(lambda: self._status()["clusters"][side]["state"] == "up", f"the {side} is up", 60)

    def fail_over(self, survivor: str, left_out: Collection[str]) -> None:
        """Forces what the server refuses for its verdict. Returns when the pending writes are applied."""
        self.wait_until_up(survivor)
        self.target_may_answer |= survivor == "target"
        names = [each.name for each in self.migrations if each.exists and each.name not in left_out]
        chosen = {"migrations": names} if left_out else {"all": True}
        status, answer = self._process.ask("POST", "/v1/failover", {"to": survivor, **chosen})
        reports = [answer]
        if answer.get("force_command"):
            status, answer = self._process.ask("POST", "/v1/failover", {"to": survivor, "force": True, **chosen})
            reports.append(answer)
        assert status == 200, f"the failover to the {survivor} was refused: {answer}"
        moved = {each["name"]: each["verdict"] for report in reports for each in report["migrations"] if each["moved"]}
        self._report.note(f"failover to the {survivor}: {moved}", subject="all")
        self._report.figures["migrations that failed over"] += len(moved)
        self._report.figures.update(f"failovers to the {survivor} as {verdict}" for verdict in moved.values())
        eventually(
            lambda: all(each["health"]["served"] for each in self._status()["migrations"] if each["name"] in moved),
            "the survivor serves the migrations that failed over",
        )
        self.refresh()

    def new_at_risk(self) -> Iterator[Any]:
        """Reads the whole list, since each leader numbers the entries itself."""
        last = 0
        while page := self._process.must("GET", f"/v1/at-risk?after={last}")["at_risk"]:
            last = page[-1]["entry"]
            new = [entry for entry in page if entry not in self._at_risk]
            self._at_risk += new
            yield from new

    def newly_ended_jobs(self) -> Iterator[Any]:
        """Includes the jobs that Penumbra started. The API lists only the last of each migration, but ids count up."""
        last = max((job["id"] for job in self._process.must("GET", "/v1/jobs")["jobs"]), default=0)
        for number in sorted(set(range(1, last + 1)) - self._ended_jobs):
            job = self._process.must("GET", f"/v1/jobs/{number}")
            if job["state"] != "running":
                self._ended_jobs.add(number)
                yield job

    def change_primary(self, migration: Migration) -> bool:
        """False if the change is refused."""
        before = migration.primary
        verb, body = CHANGE_OF_PRIMARY[migration.phase]
        self.post(migration, verb, **body)
        self.refresh()
        return migration.primary != before

    def create(self, migration: Migration) -> None:
        body = {"name": migration.name, "tenants": [*map(str, migration.tenants)]}
        self._ask(migration, "create", "POST", "", body | {"tables": {"allow": migration.tables}})

    def delete(self, migration: Migration) -> None:
        self._ask(migration, "delete", "DELETE", f"/{migration.name}", None)

    def post(self, migration: Migration, verb: str, **body: Any) -> Any:
        if migration.tenants and migration.phase == "shadow_sync" and body.get("to") == "target_primary":
            self.target_may_answer = True
        return self._ask(migration, f"{verb} {body}" if body else verb, "POST", f"/{migration.name}/{verb}", body)

    def job(self, migration: Migration, verb: str, **body: Any) -> None:
        if verb == "verify" and isinstance(self._process, Fleet) and migration not in self.copied():
            return  # It would leave the migration `unknown` for a reason that no change of leader has caused.
        migration.differs = False
        started = self.post(migration, verb, **body)
        if "id" not in started:
            return

        def ended() -> Any:
            job = self._process.ask("GET", f"/v1/jobs/{started['id']}")[1]
            return job.get("state") != "running" and job

        result = eventually(ended, f"{verb} of {migration.name} ends", 120).get("result") or {}
        if result.get("differences"):
            migration.differs = not body.get("repair")
            self._report.figures["differences repaired"] += result["repaired"]
            self._report.note(f"{migration.name}: {verb} found {result}")

    def advance(self, migration: Migration) -> None:
        """Asks for the next phase. If a closed gate wants a job, runs that job and asks again."""
        if not migration.exists:
            self.create(migration)

        def forward() -> Any:
            if migration.phase in ("target_primary", "target_only"):
                return self.post(migration, "complete")
            return self.post(migration, "switch", to=PHASES[PHASES.index(migration.phase) + 1])

        if jobs := [REMEDIES[gate] for gate in _closed_gates(forward()) if gate in REMEDIES]:
            for verb in jobs:
                self.job(migration, verb)
            forward()

    def _status(self) -> Any:
        return self._process.must("GET", "/v1/status")

    def _ask(self, migration: Migration, label: str, method: str, path: str, body: Any) -> Any:
        status, answer = self._process.ask(method, f"/v1/migrations{path}", body)
        if status < 400:
            self._report.note(f"{migration.name}: {label}", subject=migration.name)
            return answer
        self._report.note(f"{migration.name}: {label} refused: {answer['error']['message']}")
        self._report.figures.update(f"refusals by the gate {gate}" for gate in _closed_gates(answer))
        return answer


def _closed_gates(answer: Any) -> list[str]:
    return [gate["gate"] for gate in answer.get("gates", []) if not gate["passed"]]


Verb = Callable[[Operator, Migration], Any]


def _post(verb: str, **body: Any) -> Verb:
    return lambda operator, migration: operator.post(migration, verb, **body)


def _job(verb: str, **body: Any) -> Verb:
    return lambda operator, migration: operator.job(migration, verb, **body)


# A repair could hide what a change of leader lost. A cancel leaves rows on the target that only a repair removes.
NOT_IN_A_FLEET = ("repair", "cancel", "switch to source_only")
REMEDIES = {"copied": "copy", "verified": "verify"}  # The job that opens a gate.
# The weight and the action of each verb.
VERBS: dict[str, tuple[int, Verb]] = {
    "advance": (36, Operator.advance),
    "create": (1, Operator.create),
    "delete": (1, Operator.delete),
    "copy": (1, _job("copy")),
    "detached copy": (1, _post("copy")),
    "verify": (1, _job("verify")),
    "repair": (2, _job("verify", repair=True, discard_newer=True)),
    "reverse": (5, _post("reverse")),
    "cancel": (2, _post("cancel")),
    "complete": (1, _post("complete")),
    **{f"switch to {phase}": (1, _post("switch", to=phase)) for phase in PHASES},
}
