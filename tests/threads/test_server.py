"""ThreadSanitizer watches the whole server under load and commands, alone and as a fleet. Any report fails the test.

    tools/build tsan penumbra && tools/build release sim_cluster_program && tools/venv pytest tests/threads

The clusters are simulated (tests/sim/cluster) and listen on real sockets. A sanitized server is slow, so requests may
time out. Each stage waits until requests of every kind have succeeded.
"""

from __future__ import annotations

import contextlib
import http.client
import logging
import os
import random
import signal
import socket
import subprocess
import sys
import threading
import uuid
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import pytest
from cassandra import DriverException
from cassandra.cluster import NoHostAvailable, Session
from cassandra.connection import ConnectionException
from cassandra.protocol import ErrorMessage

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))

import support
from members import Etcd, Member, leader_of
from support import NET, ROOT, Penumbra, eventually

logging.getLogger("cassandra").setLevel(logging.CRITICAL)
pytestmark = pytest.mark.timeout(1500)

PROGRAM = ROOT / "build/tsan/penumbra"
SIM_CLUSTER = ROOT / "build/release/sim_cluster"
PATIENCE = 180  # Seconds for one stage.
REQUEST_ERRORS = (DriverException, NoHostAvailable, ConnectionException, ErrorMessage)

TENANTS = {name: uuid.uuid5(uuid.NAMESPACE_OID, name) for name in ("acme", "birch", "staying")}
KEY = "system_domain_id uuid, bucket int, id int"
PRIMARY_KEY = "PRIMARY KEY ((system_domain_id, bucket), id)"
SCHEMA = (
    "CREATE KEYSPACE app WITH replication = {'class': 'NetworkTopologyStrategy', 'replication_factor': 3}",
    f"CREATE TABLE app.items ({KEY}, v int, tags set<int>, {PRIMARY_KEY})",
    f"CREATE TABLE app.lists ({KEY}, l list<int>, {PRIMARY_KEY})",
    f"CREATE TABLE app.hits ({KEY}, n counter, {PRIMARY_KEY})",
    f"CREATE TABLE app.locks ({KEY}, {PRIMARY_KEY})",
)
ROW = "system_domain_id = {tenant} AND bucket = {bucket} AND id = {id}"
STAYING_ROW = ROW.replace("{tenant}", str(TENANTS["staying"]))
INSERT = "INSERT INTO app.items (system_domain_id, bucket, id, v, tags) VALUES ({tenant}, {bucket}, {id}, 1, {{1}})"
STATEMENTS = (
    INSERT,
    f"SELECT * FROM app.items WHERE {ROW}",
    f"DELETE FROM app.items WHERE {ROW}",
    f"UPDATE app.items USING TTL 3600 SET tags = tags + {{{{2}}}} WHERE {ROW}",
    f"UPDATE app.items SET v = 2 WHERE {ROW} IF EXISTS",
    f"UPDATE app.lists SET l = [1, 2] WHERE {ROW}",
    f"UPDATE app.hits SET n = n + 1 WHERE {ROW}",
    "INSERT INTO app.locks (system_domain_id, bucket, id) VALUES ({tenant}, {bucket}, {id}) "
    "IF NOT EXISTS USING TTL 600",
    f"BEGIN BATCH {INSERT}; DELETE FROM app.lists WHERE {STAYING_ROW}; APPLY BATCH",
    "SELECT * FROM app.items LIMIT 20",
    "SELECT count(*) FROM app.locks",
    "SELECT * FROM system.peers",
)
PAGES = (
    "/metrics", "/readyz", "/v1/status", "/v1/overview", "/v1/migrations", "/v1/jobs", "/v1/journal", "/v1/fleet",
    "/v1/settings", "/v1/tenants", "/v1/at-risk", "/v1/set-aside", "/v1/rollouts", "/v1/audit", "/v1/schema/changes",
)  # fmt: skip
FLAGS = ("--shards", "2", "--background.shards", "2", "--late-writes", "1s", "--stop-timeout", "30s")
FLAGS += ("--collection-ttl", "app.*=row")
SETTINGS = "hold-timeout: 20s\nshadow-reads: '{share}%'\nverify.continuous: {period}s\ncopy.parallelism: {period}\n"


def connect(contact_point: str) -> Session:
    return support.connect(contact_point, schema_metadata_enabled=False, token_metadata_enabled=False)


class SimulatedCluster:
    """Three nodes in one process."""

    def __init__(self, name: str, release: str, first: int) -> None:
        self.name = name
        self._hosts = [f"{NET}.{first + node}" for node in range(3)]
        self.contact_point = f"{self._hosts[0]}:9042"
        self.process = subprocess.Popen([SIM_CLUSTER, name, release, *self._hosts])

    def listens(self) -> bool:
        assert self.process.poll() is None, f"the {self.name} has exited"
        with socket.socket() as probe:
            return probe.connect_ex((self._hosts[-1], 9042)) == 0

    def close(self) -> None:
        self.process.kill()
        self.process.wait()

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)


class Load:
    """Applications and a monitor for each proxy. They go on when their proxy stops or restarts."""

    def __init__(self, proxies: list[Penumbra]) -> None:
        self._stopping = threading.Event()
        self._lock = threading.Lock()
        self._succeeded: Counter[str] = Counter()
        self._last_errors: dict[str, str] = {}
        self._pool = ThreadPoolExecutor(max_workers=16)
        applications = proxies * (4 // len(proxies))
        self._runs: list[Future[None]] = [self._pool.submit(self._monitor, proxy) for proxy in proxies]
        self._runs += [self._pool.submit(self._apply, proxy, random.Random(n)) for n, proxy in enumerate(applications)]

    def close(self) -> None:
        self._stopping.set()
        self._pool.shutdown()
        for run in self._runs:
            run.result()

    def await_successes(self, kinds: tuple[str, ...] = (*STATEMENTS, *PAGES)) -> None:
        with self._lock:
            before = self._succeeded.copy()

        def missing() -> dict[str, str | None]:
            with self._lock:
                return {kind: self._last_errors.get(kind) for kind in kinds if self._succeeded[kind] == before[kind]}

        try:
            eventually(lambda: not missing(), "requests of every kind succeed", PATIENCE)
        except AssertionError as error:
            raise AssertionError(f"{error}: {missing()}") from None

    def _record(self, kind: str, error: object = None) -> None:
        with self._lock:
            if error is None:
                self._succeeded[kind] += 1
            else:
                self._last_errors[kind] = repr(error)

    def _apply(self, proxy: Penumbra, dice: random.Random) -> None:
        """Connects again and again, so that each shard gets clients."""
        while not self._stopping.wait(0.2):
            try:
                session = connect(proxy.contact_point)
            except REQUEST_ERRORS as error:
                self._record("connect", error)
                continue
            with session.cluster:
                for statement in STATEMENTS * 8:
                    if self._stopping.wait(0.02):
                        return
                    self._send(session, statement, dice)

    def _send(self, session: Session, statement: str, dice: random.Random) -> None:
        tenant, bucket, row = dice.choice(list(TENANTS.values())), dice.randrange(8), dice.randrange(4)
        try:
            if dice.random() < 0.3:
                prepared = session.prepare(statement.format(tenant=tenant, bucket=bucket, id="?"))
                session.execute(prepared, [row] * statement.count("{id}"))
            else:
                session.execute(statement.format(tenant=tenant, bucket=bucket, id=row))
        except REQUEST_ERRORS as error:
            self._record(statement, error)
        else:
            self._record(statement)

    def _monitor(self, proxy: Penumbra) -> None:
        while True:
            for page in PAGES:
                if self._stopping.wait(0.1):
                    return
                try:
                    status, answer = proxy.http("GET", page)
                except (OSError, http.client.HTTPException) as error:
                    self._record(page, error)
                else:
                    self._record(page, None if status == 200 else answer)


class Deployment:
    def __init__(self, home: Path, stack: contextlib.ExitStack, size: int) -> None:
        self.source = stack.enter_context(contextlib.closing(SimulatedCluster("source", "4.1", 61)))
        self.target = stack.enter_context(contextlib.closing(SimulatedCluster("target", "5.0", 64)))
        for cluster in (self.source, self.target):
            eventually(cluster.listens, f"the {cluster.name} listens")
        self._fill_source()
        self._settings = home / "penumbra.yaml"
        self._settings.write_text(SETTINGS.format(share=10, period=4))
        flags = (*FLAGS, "--config", str(self._settings))
        clusters = (self.source.contact_point, self.target.contact_point)
        addresses = [f"{NET}.{9 - number}" for number in range(size)]
        self.members: list[Member] = []
        if size > 1:
            etcd = Etcd(home, f"{NET}.6")
            stack.callback(etcd.kill)
            etcd.start()
            flags += ("--proxies", ",".join(addresses))
            self.members = [Member(home / one, *clusters, flags, one, etcd=etcd.address) for one in addresses]
        self.proxies: list[Penumbra] = [*self.members] or [Penumbra(home / "proxy", *clusters, flags, addresses[0])]
        for proxy in self.proxies:
            stack.callback(lambda proxy=proxy: print(f"--- {proxy.log}\n{proxy.log_tail()}"))
            stack.callback(proxy.kill9)
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda proxy: proxy.start(PATIENCE), self.proxies))

    def _fill_source(self) -> None:
        session = connect(self.source.contact_point)
        with session.cluster:
            for statement in SCHEMA:
                session.execute(statement)
            for tenant in TENANTS.values():
                for bucket in range(100, 200):
                    session.execute(INSERT.format(tenant=tenant, bucket=bucket, id=0))

    def leader(self) -> Penumbra:
        return leader_of(self.members, PATIENCE) if self.members else self.proxies[0]

    def cli(self, *arguments: str) -> None:
        self.leader().cli(*arguments)

    def wait_until(self, what: str, path: str, holds: Callable[[dict], object]) -> None:
        def seen() -> object:
            status, answer = self.leader().http("GET", path)
            return status == 200 and holds(answer)

        eventually(seen, what, PATIENCE, interval=0.3)

    def wait_for(self, cluster: SimulatedCluster, state: str) -> None:
        def has_state(status: dict) -> bool:
            assert cluster.process.poll() is None, f"the {cluster.name} has exited with {cluster.process.returncode}"
            return status["clusters"][cluster.name]["state"] == state

        self.wait_until(f"the {cluster.name} is {state}", "/v1/status", has_state)

    def change(self, name: str, verb: str, **body: str) -> None:
        """Waits for the gates that open by themselves."""

        def changed() -> bool:
            status, answer = self.leader().http("POST", f"/v1/migrations/{name}/{verb}", body)
            closed = {gate["gate"] for gate in answer.get("gates", []) if not gate["passed"]}
            assert status == 200 or (closed and closed <= {"journal_drained", "no_job_running"}), answer
            return status == 200

        eventually(changed, f"the gates allow {verb} {body}", PATIENCE, interval=0.3)

    def reload(self) -> None:
        self._settings.write_text(SETTINGS.format(share=50, period=2))
        for proxy in self.proxies:
            os.kill(proxy.pid, signal.SIGHUP)
        for proxy in self.proxies:
            eventually(lambda proxy=proxy: "settings read again" in proxy.log.read_text(), "the reload", PATIENCE)


def move_there_and_back(deployment: Deployment, load: Load) -> None:
    for name in ("acme", "birch"):
        deployment.cli("migration", "create", name, "--tenant", str(TENANTS[name]))
    deployment.cli("run", "birch", "--until", "shadow_sync")
    deployment.change("acme", "switch", to="shadow_async")
    deployment.cli("copy", "acme")
    deployment.change("acme", "switch", to="shadow_sync")
    deployment.cli("verify", "acme", "--repair")
    deployment.change("acme", "switch", to="target_primary")
    load.await_successes()
    deployment.change("acme", "reverse")


def change_schema(deployment: Deployment) -> None:
    session = connect(deployment.proxies[-1].contact_point)
    with session.cluster:
        for statement in (
            "ALTER TABLE app.items ADD note text",
            f"CREATE TABLE app.later ({KEY}, {PRIMARY_KEY})",
            f"INSERT INTO app.later (system_domain_id, bucket, id) VALUES ({TENANTS['acme']}, 0, 0)",
            "TRUNCATE app.later",
            "DROP TABLE app.later",
        ):
            session.execute(statement, timeout=PATIENCE)


def lose_each_cluster(deployment: Deployment, load: Load) -> None:
    with deployment.target.frozen():
        deployment.wait_for(deployment.target, "down")
        load.await_successes((INSERT,))
    deployment.wait_for(deployment.target, "up")
    load.await_successes()
    with deployment.source.frozen():
        deployment.wait_for(deployment.source, "down")
        deployment.cli("failover", "--all", "--to", "target", "--force", "--reason", "a test")
        load.await_successes((INSERT,))
    deployment.wait_for(deployment.source, "up")
    load.await_successes()


@pytest.fixture
def _fails_on_reports(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    assert b"__tsan_init" in PROGRAM.read_bytes(), f"{PROGRAM} is not built with ThreadSanitizer"
    monkeypatch.setenv("PENUMBRA_BIN", str(PROGRAM))
    monkeypatch.setenv("TSAN_OPTIONS", f"log_path={tmp_path}/report second_deadlock_stack=1")
    yield
    if reports := "".join(file.read_text() for file in sorted(tmp_path.glob("report.*"))):
        pytest.fail(f"ThreadSanitizer has reported:\n{reports}", pytrace=False)


@pytest.mark.usefixtures("_fails_on_reports")
@pytest.mark.parametrize("size", [1, 3], ids=["alone", "fleet"])
def test_the_server_has_no_data_race(tmp_path: Path, size: int) -> None:
    with contextlib.ExitStack() as stack:
        deployment = Deployment(tmp_path, stack, size)
        deployment.cli("schema", "copy")
        load = stack.enter_context(contextlib.closing(Load(deployment.proxies)))
        load.await_successes()
        move_there_and_back(deployment, load)
        deployment.reload()
        change_schema(deployment)
        lose_each_cluster(deployment, load)
        leader = deployment.leader()
        leader.stop(PATIENCE)
        leader.start(PATIENCE)
        load.await_successes()
        for proxy in deployment.proxies:
            assert proxy.running(), f"a proxy has exited:\n{proxy.log_tail()}"
            proxy.stop(PATIENCE)
