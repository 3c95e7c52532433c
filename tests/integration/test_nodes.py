"""A source of three nodes: requests go to replicas, a node dies and comes back, the shadow dies and comes back.
Also a cluster that is rebuilt empty.

Its clusters cost minutes to start: ./test --only nodes, not in the default suites."""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import re
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from cassandra import ConsistencyLevel, ReadTimeout, WriteTimeout
from cassandra.cluster import Session
from cassandra.concurrent import execute_concurrent_with_args
from cassandra.metadata import Murmur3Token
from cassandra.policies import HostStateListener
from cassandra.query import BatchStatement, BatchType, PreparedStatement

import support
import test_phases as phases
from ledger import OUTAGE_ERRORS, create_schema
from load import Load
from outage import OTHER, Site, either_cluster
from support import CassandraCluster, eventually
from tenants import FLAGS, create, failure, move, rows
from test_phases import made, tenants  # noqa: F401  (fixtures)

pytestmark = [pytest.mark.timeout(600), pytest.mark.cassandra_only("it counts Cassandra's own nodes")]

VICTIM = 2


@pytest.fixture(scope="module")
def source() -> Iterator[CassandraCluster]:
    cluster = CassandraCluster.up(support.NODES_NAME, "--version", "5.0", "--nodes", "3", "--address", support.NODES_ADDRESS)
    yield cluster
    if not support.keeps_clusters():
        cluster.down()


def node_address(cluster: CassandraCluster, number: int) -> str:
    return next(node["address"] for node in cluster.status()["nodes"] if node["node"] == number)


def endpoints_by_token(cluster: CassandraCluster, keyspace: str) -> list[tuple[int, int, set[str]]]:
    """(after, up to, replicas) of each range, as the server itself counts them."""
    told = support.run_tool("nodetool", cluster.name, "describering", keyspace).stdout
    found = re.findall(r"TokenRange\(start_token:(-?\d+), end_token:(-?\d+), endpoints:\[([^\]]*)\]", told)
    assert found, told
    return [(int(start), int(end), set(nodes.split(", "))) for start, end, nodes in found]


def replicas_of(ranges: list[tuple[int, int, set[str]]], key: int) -> set[str]:
    token = Murmur3Token.from_key(key.to_bytes(4, "big", signed=True)).value
    holding = [nodes for start, end, nodes in ranges
               if (start < token <= end if start < end else token > start or token <= end)]
    assert len(holding) == 1, (token, holding)
    return holding[0]


def coordinator(session: Session, statement: PreparedStatement | str, values: tuple = ()) -> str:
    result = session.execute(statement, values or None, trace=True)
    return str(result.get_query_trace(max_wait_sec=30).coordinator)


def prepare(session: Session, text: str) -> PreparedStatement:
    statement = session.prepare(text)
    statement.consistency_level = ConsistencyLevel.ONE
    statement.is_idempotent = True
    return statement


def make_table(session: Session, keyspace: str, replication: str) -> tuple[PreparedStatement, PreparedStatement]:
    """A table there; its read and its write by key."""
    session.execute(f"CREATE KEYSPACE {keyspace} WITH replication = {replication}", timeout=120)
    # A coordinator reads the data from two replicas, so it never waits for one that died. This requires a third replica:
    # with two, Cassandra asks one for the data and the other for a digest.
    session.execute(f"CREATE TABLE {keyspace}.k (id int PRIMARY KEY, v int) WITH speculative_retry = 'ALWAYS'", timeout=120)
    return (prepare(session, f"SELECT v FROM {keyspace}.k WHERE id = ?"),
            prepare(session, f"INSERT INTO {keyspace}.k (id, v) VALUES (?, ?)"))


def assert_requests_reach_replicas(session, source, keyspace, read, write) -> None:
    # Without a token nodes take turns: once each has coordinated, there are connections to all.
    nodes = {node["address"] for node in source.status()["nodes"]}
    seen: set[str] = set()
    eventually(lambda: seen.add(coordinator(session, f"SELECT id FROM {keyspace}.k")) or seen == nodes,
               f"requests without a key reach all of {nodes}", 60)
    ranges = endpoints_by_token(source, keyspace)
    for key in range(20):
        replicas = replicas_of(ranges, key)
        assert coordinator(session, write, (key, key)) in replicas, f"write of {key}"
        assert coordinator(session, read, (key,)) in replicas, f"read of {key}"


# --- replicas --------------------------------------------------------------------------------------------------------

@pytest.mark.parametrize("replication", ["{'class': 'SimpleStrategy', 'replication_factor': 2}",
                                         "{'class': 'NetworkTopologyStrategy', 'datacenter1': 2}",
                                         "{'class': 'NetworkTopologyStrategy', 'datacenter1': 1}"],
                         ids=["simple-2", "topology-2", "topology-1"])
def test_prepared_requests_are_coordinated_by_a_replica(penumbra, connect, source, keyspace, replication) -> None:
    session = connect(penumbra("--request-timeout", "1m"))
    read, write = make_table(session, keyspace, replication)
    assert_requests_reach_replicas(session, source, keyspace, read, write)


def test_pending_writes_are_coordinated_by_a_replica(penumbra, connect, source, target, keyspace) -> None:
    """The three nodes are the target here."""
    for cluster in (source, target):
        make_table(connect(cluster), keyspace, "{'class': 'SimpleStrategy', 'replication_factor': 1}")
    process = penumbra("--phase", "shadow_sync", source=target, target=source)
    session = connect(process)
    write = prepare(session, f"INSERT INTO {keyspace}.k (id, v) VALUES (7, ?)")
    source.do("pause")
    try:
        eventually(lambda: process.http("GET", "/v1/status")[1]["clusters"]["target"]["state"] == "down", "the outage", 90)
        execute_concurrent_with_args(session, write, [(value,) for value in range(3000)])
    finally:
        source.do("resume")
    process.settled(120)

    count = f"SELECT count FROM system_views.coordinator_write_latency WHERE keyspace_name = '{keyspace}'"
    (replica,) = replicas_of(endpoints_by_token(source, keyspace), 7)
    on_replica = connect(dataclasses.replace(source, contact_point=f"{replica}:9042"))
    # The first writes may go elsewhere, until the replica has a connection again.
    assert on_replica.execute(count).one()[0] > 2000


def test_three_nodes_with_the_manners_of_scylla(penumbra, connect, source, keyspace) -> None:
    """Each node behind a shim of its own, which shows the others at theirs."""
    nodes = sorted(node["address"] for node in source.status()["nodes"])
    shown = {node: f"{support.NET}.{41 + at}" for at, node in enumerate(nodes)}
    peers = [flag for node, address in shown.items() for flag in ("--peer", f"{node}={address}")]
    with contextlib.ExitStack() as stack:
        shims = [stack.enter_context(support.scylla_shim(
            dataclasses.replace(source, contact_point=f"{node}:9042"), address, "--shards", "2", "--shard-aware-port", "19042", *peers))
            for node, address in shown.items()]
        process = penumbra("--request-timeout", "1m", source=shims[0])
        session = connect(process)
        read, write = make_table(session, keyspace, "{'class': 'NetworkTopologyStrategy', 'datacenter1': 1}")
        assert_requests_reach_replicas(session, source, keyspace, read, write)
        _, metrics = process.http("GET", "/metrics")
        assert 'penumbra_cluster_nodes{cluster="source"} 3' in metrics



# --- a node dies -----------------------------------------------------------------------------------------------------

class _Notices(HostStateListener):
    """What a driver is told about its contact points."""

    def __init__(self) -> None:
        self.down: list[str] = []

    def on_down(self, host: object) -> None:
        self.down.append(str(host))

    def on_up(self, host: object) -> None: ...

    def on_add(self, host: object) -> None: ...

    def on_remove(self, host: object) -> None: ...


class _Client(threading.Thread):
    """One request at a time, reads and writes in turns; remembers when each failed one began."""

    def __init__(self, number: int, session: Session, read: PreparedStatement, write: PreparedStatement) -> None:
        super().__init__(daemon=True, name=f"client {number}")
        self._number, self._session, self._read, self._write = number, session, read, write
        self.stopping = threading.Event()
        self.requests = 0
        self.failures: list[tuple[float, Exception]] = []

    def run(self) -> None:
        while not self.stopping.is_set():
            key, began = self._number * 1000 + self.requests % 50, time.monotonic()
            try:
                if self.requests % 2:
                    self._session.execute(self._read, (key,))
                else:
                    self._session.execute(self._write, (key, self.requests))
            except Exception as error:  # noqa: BLE001  (every failure is judged below)
                self.failures.append((began, error))
            self.requests += 1


def test_a_node_dies_under_load_and_comes_back(penumbra, connect, source, keyspace) -> None:
    process = penumbra("--shards", "1", "--request-timeout", "1m")
    session = connect(process)
    notices = _Notices()
    session.cluster.register_listener(notices)
    read, write = make_table(session, keyspace, "{'class': 'SimpleStrategy', 'replication_factor': 3}")
    victim, keys = node_address(source, VICTIM), itertools.count()
    eventually(lambda: coordinator(session, read, (next(keys),)) == victim, f"{victim} coordinates", 60)

    clients = [_Client(number, session, read, write) for number in range(8)]

    def more(count: int) -> None:
        goals = [client.requests + count for client in clients]
        eventually(lambda: all(client.requests >= goal for client, goal in zip(clients, goals)),
                   f"each client makes {count} requests", 120)
    for client in clients:
        client.start()
    try:
        more(100)
        source.do("kill", "--node", str(VICTIM))
        died = time.monotonic()
        try:
            more(200)
            # The rule: a request may fail, as one whose outcome is unknown, only if it was in flight on the node that died.
            # A client has one in flight at a time: at most one failure each, of a request begun before the node was gone.
            for client in clients:
                assert len(client.failures) <= 1, client.failures
                for began, error in client.failures:
                    assert isinstance(error, ReadTimeout | WriteTimeout), error
                    assert began < died, error
        finally:
            source.do("restart", "--node", str(VICTIM))
        failed = [len(client.failures) for client in clients]
        eventually(lambda: coordinator(session, read, (next(keys),)) == victim, f"{victim} coordinates again", 120)
        more(100)
        assert [len(client.failures) for client in clients] == failed, [client.failures for client in clients]
    finally:
        for client in clients:
            client.stopping.set()
        for client in clients:
            client.join(90)
    assert not notices.down, "a client connection was lost"
    assert all(host.is_up for host in session.cluster.metadata.all_hosts())


@contextlib.contextmanager
def repeating(request: Callable[[int], object], threads: int) -> Iterator[Callable[[int], float]]:
    """Repeats a request that must never fail. Yields a function that waits for more requests and returns the longest
    time that one has taken."""
    stop, numbers, times = threading.Event(), itertools.count(), []

    def repeat() -> None:
        while not stop.is_set():
            began = time.monotonic()
            request(next(numbers))
            times.append(time.monotonic() - began)

    def more(count: int) -> float:
        goal = len(times) + count
        eventually(lambda: len(times) >= goal, f"{count} more requests succeed", 60)
        return max(times)

    with ThreadPoolExecutor(threads) as pool:
        clients = [pool.submit(repeat) for _ in range(threads)]
        try:
            yield more
        finally:
            stop.set()
            for client in clients:
                client.result()


@contextlib.contextmanager
def dead_node(cluster: CassandraCluster) -> Iterator[None]:
    cluster.do("pause", "--node", str(VICTIM))
    time.sleep(1)  # Requests gather on the silent node, so some are in flight when it dies.
    cluster.do("kill", "--node", str(VICTIM))
    try:
        yield
    finally:
        cluster.do("restart", "--node", str(VICTIM))


def test_no_read_fails_while_a_node_dies(penumbra, connect, source, keyspace) -> None:
    session = connect(penumbra("--shards", "1"))
    read, write = make_table(session, keyspace, "{'class': 'SimpleStrategy', 'replication_factor': 3}")
    write.consistency_level = ConsistencyLevel.ALL
    execute_concurrent_with_args(session, write, [(key, key) for key in range(100)])
    victim, keys = node_address(source, VICTIM), itertools.cycle(range(100))
    eventually(lambda: coordinator(session, read, (next(keys),)) == victim, f"{victim} coordinates", 60)

    def check(number: int) -> None:
        assert session.execute(read, (number % 100,)).one().v == number % 100

    with contextlib.ExitStack() as outage, repeating(check, 16) as more:
        more(500)
        outage.enter_context(dead_node(source))
        more(1000)


COUNTERS = 1500


def fill_counters(session: Session, keyspace: str) -> PreparedStatement:
    add = session.prepare(f"UPDATE {keyspace}.counts SET v = v + 1 WHERE tenant = 'acme' AND id = 0 AND c = ?")
    execute_concurrent_with_args(session, add, [(c,) for c in range(COUNTERS)], concurrency=10)
    return add


def test_holds_stay_short_when_a_shadow_node_dies_during_a_counter_copy(penumbra, connect, source, target, keyspace) -> None:
    """The three nodes are the target here."""
    primary, shadow = connect(target), connect(source)
    create_schema(primary, keyspace)
    create_schema(shadow, keyspace, replicas=3)
    process = penumbra(*FLAGS, "--copy.rows-per-second", "300", source=target, target=source)
    session = connect(process)
    add = fill_counters(session, keyspace)
    create(process, keyspace, "acme")
    process.cli("switch", "acme", "--to", "shadow_async")

    def count(number: int) -> None:
        session.execute(add, (number * 7 % COUNTERS,))
        time.sleep(0.05)  # Sets the rate: 600 updates outlast a request timeout of 10 s.

    counters = f"SELECT c, v FROM {keyspace}.counts WHERE tenant = 'acme' AND id = 0"
    with contextlib.ExitStack() as outage, repeating(count, 3) as more:
        job = process.cli("copy", "acme", "--detach", "-o", "json")
        more(30)
        outage.enter_context(dead_node(source))
        assert process.http("GET", f"/v1/jobs/{job['id']}")[1]["state"] == "running", "the copy ended too early"
        longest_request = more(600)
        held = re.search(r"^penumbra_longest_hold_for_rows_seconds (\S+)", process.http("GET", "/metrics")[1], re.M)
    assert 0 < float(held[1]) < 0.15  # The limit is 100 ms. Its timer may fire late beside four servers.
    assert longest_request < 1
    process.cli("copy", "acme")
    process.settled(120)
    assert rows(shadow, counters) == rows(primary, counters)


def test_a_copy_does_what_it_can_while_a_replica_is_down(penumbra, connect, source, target, keyspace) -> None:
    """Counters may wait for the replica. Other tables and other tenants may not. The first switch has to."""
    shadow = connect(target)
    create_schema(connect(source), keyspace, replicas=3)
    create_schema(shadow, keyspace)
    process = penumbra(*FLAGS)
    session = connect(process)
    fill_counters(session, keyspace)
    insert = session.prepare(f"INSERT INTO {keyspace}.items (tenant, id, c, v) VALUES (?, ?, 0, 1)")
    execute_concurrent_with_args(session, insert, list(itertools.product(("acme", "birch"), range(100))))
    create(process, keyspace, "acme")
    process.cli("switch", "acme", "--to", "shadow_async")
    with dead_node(source):
        process.cli("copy", "acme", "--detach")
        eventually(lambda: len(rows(shadow, f"SELECT id FROM {keyspace}.items")) == 100, "plain rows are copied", 90)
        create(process, keyspace, "birch")
        assert "not every replica of the source" in str(failure(process, "run", "birch")["error"])
        assert len(rows(shadow, f"SELECT id FROM {keyspace}.items")) == 200
    process.cli("run", "birch")
    process.cli("run", "acme")
    assert rows(shadow, f"SELECT c, v FROM {keyspace}.counts") == [(c, 1) for c in range(COUNTERS)]


# --- a node is paused --------------------------------------------------------------------------------------------------

class _Batches(threading.Thread):
    """Logged batches over three partitions, a list among what they write, until told to stop."""

    def __init__(self, number: int, session: Session, keyspace: str) -> None:
        super().__init__(daemon=True, name=f"batches {number}")
        self._number, self._session = number, session
        self._insert = session.prepare(f"INSERT INTO {keyspace}.k (id, v) VALUES (?, ?)")
        self._append = session.prepare(f"UPDATE {keyspace}.l SET l = l + ? WHERE id = ?")
        self.stopping = threading.Event()
        self.sent = 0
        self.timeouts = 0

    def run(self) -> None:
        while not self.stopping.is_set():
            self.sent += 1
            first = (self._number * 100_000 + self.sent) * 3
            batch = BatchStatement(BatchType.LOGGED, consistency_level=ConsistencyLevel.LOCAL_QUORUM)
            for key in range(first, first + 3):
                batch.add(self._insert, (key, self.sent))
            if self._number % 2:
                batch.add(self._append, ([self.sent], self._number))
            try:
                self._session.execute(batch)
            except WriteTimeout:
                self.timeouts += 1


def test_a_paused_node_does_late_what_it_was_sent(penumbra, connect, source, target, keyspace) -> None:
    """Its clients were told of a timeout long before, and the shadow was made equal to a primary without these rows."""
    for cluster, replicas in ((source, 3), (target, 1)):
        direct = connect(cluster)
        direct.execute(f"CREATE KEYSPACE {keyspace} WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': {replicas}}}",
                       timeout=120)
        direct.execute(f"CREATE TABLE {keyspace}.k (id int PRIMARY KEY, v int)", timeout=120)
        direct.execute(f"CREATE TABLE {keyspace}.l (id int PRIMARY KEY, l list<int>)", timeout=120)
    process = penumbra("--phase", "shadow_sync", "--shards", "1", "--request-timeout", "3s", "--late-writes", "20s")
    session = connect(process)
    clients = [_Batches(number, session, keyspace) for number in range(12)]
    for client in clients:
        client.start()
    eventually(lambda: all(client.sent > 20 for client in clients), "batches are written", 60)
    source.do("pause", "--node", str(VICTIM))
    try:
        eventually(lambda: sum(client.timeouts for client in clients) >= 3, "batches time out", 60)
        for client in clients:
            client.stopping.set()
        for client in clients:
            client.join(60)
        process.settled(within=60)   # By now the shadow has been made equal to what the others have.
    finally:
        source.do("resume", "--node", str(VICTIM))
    readers = [connect(cluster, consistency=ConsistencyLevel.ALL) for cluster in (source, target)]

    def rows(direct: Session) -> dict[object, object]:
        found: dict[object, object] = {row.id: (row.v, row.at) for row in direct.execute(f"SELECT id, v, writetime(v) AS at FROM {keyspace}.k")}
        found |= {("list", row.id): sorted(row.l or ()) for row in direct.execute(f"SELECT id, l FROM {keyspace}.l")}
        return found

    def differing() -> list[object]:
        here, there = map(rows, readers)
        return sorted((key for key in here.keys() | there.keys() if here.get(key) != there.get(key)), key=str)
    eventually(lambda: not differing(), "both clusters have the same rows", 90)
    assert process.status()["journal"]["owed"] == 0


# --- the shadow dies -------------------------------------------------------------------------------------------------

@pytest.mark.parametrize("phase", ["shadow_async", "shadow_sync"])
def test_the_shadow_dies_and_nobody_notices(penumbra, connect, both, made, tenants, source, target, phase) -> None:  # noqa: F811
    process = penumbra("--phase", phase)
    session = connect(process)
    notices = _Notices()
    session.cluster.register_listener(notices)
    tenant = tenants[0]
    with Load(session, made, [tenant], threads=4) as load:
        load.more(100)
        before = time.monotonic()
        target.do("kill")
        try:
            gone = time.monotonic()
            load.more(200, within=120)
            assert process.status()["journal"]["owed"] > 0
        finally:
            target.do("restart")
        load.more(50)
    assert not load.errors, load.errors
    load.write_again_lost(before, gone)
    assert not notices.down, "a client connection was lost"
    process.settled(within=120)
    phases.assert_equal(process, source, target, made, tenant)
    assert not load.wrong_on(connect(source), tenant) and not load.wrong_on(connect(target), tenant)


# --- a cluster is rebuilt --------------------------------------------------------------------------------------------

@either_cluster
def test_a_rebuilt_cluster_is_recognised_adopted_and_refilled(tmp_path, connect, target, lost) -> None:
    def build() -> CassandraCluster:
        return CassandraCluster.up(support.SPARE_NAME, "--version", "5.0", "--address", support.SPARE_ADDRESS, "--fresh")

    keyspace = f"rebuilt_{lost}"
    with contextlib.ExitStack() as stack:
        spare = build()
        stack.callback(spare.down)
        stack.callback(connect(target).execute, f"DROP KEYSPACE IF EXISTS {keyspace}", timeout=60)
        site = stack.enter_context(contextlib.closing(Site(tmp_path, {lost: spare, OTHER[lost]: target}, keyspace, lost)))
        for side in OTHER:
            create_schema(site.connect(side), keyspace)
        site.process.start()
        session = site.connect()
        ledger = site.tenant(session)

        build()  # It has the same name and address.
        rebuilt = site.connect(lost)
        # One direction has empty tables, which could give empty answers. In the other, adopt must copy the schema.
        if lost == "source":
            create_schema(rebuilt, keyspace)
        site.wait_for(lost, "replaced")
        with pytest.raises(OUTAGE_ERRORS):
            ledger.read(session)
        assert failure(site.process, "cluster", "adopt", lost)["error"]["code"] == "conflict"
        site.fail_over("acme")
        ledger.write(session)
        site.process.restart()
        site.wait_for(lost, "replaced")
        session = site.connect()
        assert not ledger.losses(session)
        assert site.health()["next_action"] == "adopt"
        if lost == "source":
            assert not ledger.read(rebuilt), "writes reached a cluster that was not adopted"

        # The tenants without a migration had their rows only on the source.
        force = ["--force", "--reason", "no other tenant has rows"] if lost == "source" else []
        assert site.cli("cluster", "adopt", lost, *force)["migrations"] == ["acme"]
        ledger.write(session, 1)
        site.wait_in_step(within=120)
        assert not ledger.losses(rebuilt)
        site.switch_back()
        ledger.write(session, 1)
        assert not ledger.losses(session)
        site.assert_equal(ledger)


@pytest.mark.slow
def test_new_replicas_of_the_shadow_get_the_rows_of_a_view(penumbra, source, target, both, keyspace) -> None:
    shadow, primary = both  # The three nodes are the shadow here.
    for session in both:
        session.execute("CREATE TABLE users (tenant text, id int, email text, PRIMARY KEY ((tenant, id)))", timeout=60)
        session.execute("CREATE MATERIALIZED VIEW by_email AS SELECT * FROM users WHERE email IS NOT NULL"
                        " AND tenant IS NOT NULL AND id IS NOT NULL PRIMARY KEY (email, tenant, id)", timeout=60)
    emails = [(f"m{number}",) for number in range(100)]
    for number, (email,) in enumerate(emails):
        primary.execute("INSERT INTO users (tenant, id, email) VALUES ('acme', %s, %s)", (number, email))
    process = penumbra(*FLAGS, source=target, target=source)
    move(process, keyspace, "acme", "shadow_sync")
    process.cli("verify", "acme")

    def is_in(state: str) -> bool:
        return process.cli("migration", "show", "acme", "-o", "json")["health"]["sync"] == state

    jobs = process.cli("jobs", "-o", "json")
    shadow.execute(f"ALTER KEYSPACE {keyspace} WITH replication = "
                   "{'class': 'NetworkTopologyStrategy', 'replication_factor': 3}", timeout=60)
    eventually(lambda: process.cli("jobs", "-o", "json") != jobs and is_in("in_step"), "a new proof", 120, 0.5)
    for number in (1, 2, 3):
        node = support.connect(f"{node_address(source, number)}:9042", consistency=ConsistencyLevel.LOCAL_ONE)
        read = node.prepare(f"SELECT id FROM {keyspace}.by_email WHERE email = ?")
        found = sum(result.one() is not None for _, result in execute_concurrent_with_args(node, read, emails))
        node.cluster.shutdown()
        assert found == len(emails), f"on node {number}"
