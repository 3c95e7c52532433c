"""A proxy that reaches both clusters through relays, so that a test can lose either one."""

from __future__ import annotations

import contextlib
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import compare as comparer
import pytest
import support
from cassandra.cluster import Session
from ledger import Ledger, create_schema
from support import CassandraCluster, Penumbra, eventually
from tenants import FLAGS, advance, behind_relay

OTHER = {"source": "target", "target": "source"}
PHASE_ON = {"source": "shadow_sync", "target": "target_primary"}  # By the primary.
either_cluster = pytest.mark.parametrize("lost", list(OTHER), ids=lambda side: f"{side}_lost")


class Site:
    """`lost` is the side that starts as the tenants' primary; `survivor` starts as their shadow."""

    def __init__(
        self,
        home: Path,
        clusters: dict[str, CassandraCluster],
        keyspace: str,
        lost: str,
        *flags: str,
        number: int = 0,
        proxy: Callable[..., Penumbra] = Penumbra,
    ) -> None:
        """Sites that run side by side differ in `number`, from 0 to 2."""
        self.clusters, self.keyspace, self.lost, self.survivor = clusters, keyspace, lost, OTHER[lost]
        self._stack = contextlib.ExitStack()
        self.relays = {
            side: self._stack.enter_context(behind_relay(clusters[side], f"{support.NET}.{last}"))[1]
            for last, side in enumerate(OTHER, 51 + 2 * number)
        }
        addresses = (relay.listen for relay in self.relays.values())
        self.process = proxy(home / f"proxy{number}", *addresses, (*FLAGS, *flags), f"{support.NET}.{9 - number}")

    def close(self) -> None:
        self.process.kill9()
        self._stack.close()
        print(f"--- {self.process.log}\n{self.process.log_tail()}")

    def connect(self, side: str | None = None, **options: Any) -> Session:
        """A new session through the proxy, or directly on one side."""
        session = support.connect((self.clusters[side] if side else self.process).contact_point, **options)
        self._stack.callback(session.cluster.shutdown)
        return session

    def tenant(self, session: Session, name: str = "acme", phase: str | None = None) -> Ledger:
        """A new tenant with some rows, in the migration `name`. In shadow_async it is not copied."""
        ledger = Ledger(self.keyspace, f"{name}-{uuid.uuid4().hex[:8]}")
        ledger.write(session, 1)
        self.cli("migration", "create", name, "--tenant", ledger.tenant, "--table", f"{self.keyspace}.*")
        if phase == "shadow_async":
            self.cli("switch", name, "--to", phase)
        elif phase != "source_only":
            advance(self.process, name, phase or PHASE_ON[self.lost])
            ledger.write(session, 1)
            if phase != "target_only":
                self.wait_in_step(name)
        return ledger

    def cut(self, side: str) -> None:
        self.relays[side].set("cut")
        self.wait_for(side, "down")

    def restore(self, side: str) -> None:
        self.relays[side].set("open")
        self.wait_for(side, "up")

    @contextlib.contextmanager
    def only_in_the_journal(self) -> Iterator[None]:
        """The survivor misses the writes of this block, and returns only after the primary is lost."""
        self.cut(self.survivor)
        yield
        self.cut(self.lost)
        self.restore(self.survivor)

    def fail_over(self, *arguments: str) -> dict[str, dict]:
        return by_name(self.cli("failover", *arguments, "--to", self.survivor))

    def switch_back(self, name: str = "acme") -> None:
        """An ordinary switch: no force and no repair."""
        self.wait_in_step(name)
        assert self.cli("verify", name)["result"]["differences"] == 0
        verb, body = ("reverse", {}) if self.lost == "source" else ("switch", {"to": "target_primary"})

        def switched() -> bool:
            """The gate journal_drained opens by itself."""
            status, answer = self.process.http("POST", f"/v1/migrations/{name}/{verb}", body)
            closed = [gate["gate"] for gate in answer.get("gates", []) if not gate["passed"]]
            assert status == 200 or closed == ["journal_drained"], answer
            return status == 200

        eventually(switched, "the journal allows the switch")
        assert self.migration(name)["phase"] == PHASE_ON[self.lost]

    def assert_equal(self, ledger: Ledger) -> None:
        """Compares the clusters without the proxy. Only a repair of the lost cluster may leave a later write time."""
        self.process.settled()
        found = comparer.compare(
            *(self.clusters[side].inside for side in OTHER),
            [self.keyspace],
            tenants=[ledger.tenant],
            tenant_column="tenant",
            ranges=1,
            later_on=(self.lost,),
        )
        # The shadow gets a conditional write at a time from before Paxos, and no resync dates an equal list again.
        keys = tuple(f" id={number}, c=1" for number in ledger.ids_of("conditional batch"))
        is_list_time = [
            (one["kind"], one["column"]) == ("writetime", "l") and one["key"].endswith(keys) for one in found["shown"]
        ]
        assert found["rows_compared"] > 0 and found["differences"] == sum(is_list_time), found["shown"]

    def cli(self, *arguments: str) -> Any:
        return self.process.cli(*arguments, "-o", "json")

    def get(self, path: str) -> Any:
        status, answer = self.process.http("GET", path)
        assert status == 200, answer
        return answer

    def migration(self, name: str = "acme") -> dict:
        return self.get(f"/v1/migrations/{name}")

    def health(self, name: str = "acme") -> dict:
        return self.migration(name)["health"]

    def metrics(self) -> dict[str, float]:
        lines = (line.rpartition(" ") for line in self.get("/metrics").splitlines() if line.startswith("penumbra"))
        return {name: float(value) for name, _, value in lines}

    def wait_for(self, side: str, state: str) -> None:
        eventually(lambda: self.get("/v1/status")["clusters"][side]["state"] == state, f"the {side} is {state}")

    def wait_in_step(self, name: str = "acme", within: float = 60) -> None:
        def in_step() -> bool:
            migration = self.migration(name)
            return migration["health"]["sync"] == "in_step" and not migration["owed"]

        try:
            eventually(in_step, f"{name} is in step", within)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.migration(name)}\n{self.get('/v1/journal')}") from None


def by_name(answer: dict) -> dict[str, dict]:
    return {each["name"]: each for each in answer["migrations"]}


def wait_for_writes(ledgers: list[Ledger], count: int) -> None:
    goals = [(ledger, len(ledger.acknowledged_at) + count) for ledger in ledgers]
    eventually(lambda: all(len(each.acknowledged_at) >= goal for each, goal in goals), f"{count} more writes succeed")


@contextlib.contextmanager
def ledger_keyspace(*clusters: CassandraCluster, **options: Any) -> Iterator[str]:
    name = f"t_{uuid.uuid4().hex[:12]}"
    with contextlib.ExitStack() as stack:
        for cluster in clusters:
            session = support.connect(cluster.contact_point, **options)
            stack.callback(session.cluster.shutdown)
            stack.callback(session.execute, f"DROP KEYSPACE IF EXISTS {name}", timeout=60)
            create_schema(session, name)
        yield name


@pytest.fixture(scope="module", name="tables")
def tables_fixture(source: CassandraCluster, target: CassandraCluster) -> Iterator[str]:
    """One keyspace for all tests of a file, since schema changes are slow. Each test has its own tenants."""
    with ledger_keyspace(source, target) as name:
        yield name


def empty_tables(cluster: CassandraCluster, keyspace: str) -> None:
    """The next test begins with an empty state, which would take the moved tenants for somebody else's."""
    session = support.connect(cluster.inside)
    with session.cluster:
        for table in ("items", "counts"):
            session.execute(f"TRUNCATE {keyspace}.{table}", timeout=60)


@pytest.fixture(name="start_site")
def start_site_fixture(tmp_path: Path, source, target, tables: str, lost: str) -> Iterator[Callable[..., Site]]:
    with contextlib.ExitStack() as stack:
        for cluster in (source, target):
            stack.callback(empty_tables, cluster, tables)

        def start(*flags: str, **options: Any) -> Site:
            site = Site(tmp_path, {"source": source, "target": target}, tables, lost, *flags, **options)
            stack.callback(site.close)
            site.process.start(60)
            return site

        yield start
