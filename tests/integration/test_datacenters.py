"""A source in two data centres, with a proxy and an application in each. The proxy in the east leads.

The tests share one fleet, and the last two lose the east. Part of ./test --only nodes."""

from __future__ import annotations

import json
import time
import uuid
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass

import pytest
import support
from cassandra import ConsistencyLevel
from cassandra.cluster import Session
from cassandra.concurrent import execute_concurrent_with_args
from cassandra.query import SimpleStatement
from members import Etcd, Member
from silent_loss import COLUMNS, Tombstones
from support import CassandraCluster, CommandFailed, eventually
from tenants import FLAGS, move, rows

pytestmark = [pytest.mark.timeout(900), pytest.mark.cassandra_only("it reads Cassandra's traces")]

NODES = {"east": f"{support.NET}.41", "west": f"{support.NET}.42"}
PROXIES = {"east": f"{support.NET}.7", "west": f"{support.NET}.8"}
KEYSPACE = "dc_" + uuid.uuid4().hex[:12]
TABLE = f"{KEYSPACE}.t"
INSERT = f"INSERT INTO {TABLE} (tenant, id, v) VALUES ('acme', %s, 1)"
SELECT = f"SELECT v FROM {TABLE} WHERE tenant = 'acme' AND id = %s"
TAKEOVER_SECONDS = 15
RING_ROWS = 10_000
NOTICE_SECONDS = 60


@dataclass
class Sites:
    proxies: dict[str, Member]
    applications: dict[str, Session]
    source: Session  # on the node in the west
    target: Session


def replication(*datacenters: str) -> str:
    return str({"class": "NetworkTopologyStrategy", **dict.fromkeys(datacenters, 1)})


@pytest.fixture(scope="module")
def nodes() -> Iterator[dict[str, CassandraCluster]]:
    seeds = [{"class_name": "org.apache.cassandra.locator.SimpleSeedProvider",
              "parameters": [{"seeds": f"{NODES['east']}:7000"}]}]
    with ExitStack() as cleanup:
        started = {}
        for name, address in NODES.items():
            started[name] = CassandraCluster.up(
                f"{support.PREFIX}-{name}", "--version", "4.1", "--address", address, "--datacenter", name,
                "--set", "cluster_name=two-sites", "--set", "auto_bootstrap=false",
                "--set", f"seed_provider={json.dumps(seeds)}", "--jvm=-Dcassandra.ring_delay_ms=10000")
            if not support.keeps_clusters():
                cleanup.callback(started[name].down)
        yield started


@pytest.fixture(scope="module")
def sites(nodes: dict[str, CassandraCluster], target: CassandraCluster,
          tmp_path_factory: pytest.TempPathFactory) -> Iterator[Sites]:
    home = tmp_path_factory.mktemp("datacenters")
    with ExitStack() as cleanup:
        def connect(where: CassandraCluster | Member) -> Session:
            session = support.connect(where.contact_point)
            cleanup.callback(session.cluster.shutdown)
            return session

        east, west, on_target = connect(nodes["east"]), connect(nodes["west"]), connect(target)
        eventually(lambda: all(any(row.tokens for row in node.execute("SELECT tokens FROM system.peers"))
                               for node in (east, west)), "the nodes form one ring", 120)
        for session, settings in ((west, replication(*NODES)), (on_target, replication("datacenter1"))):
            session.execute(f"CREATE KEYSPACE {KEYSPACE} WITH replication = {settings}", timeout=120)
            session.execute(f"CREATE TABLE {TABLE} (tenant text, id int, v int, PRIMARY KEY (tenant, id))", timeout=120)
        cleanup.callback(on_target.execute, f"DROP KEYSPACE {KEYSPACE}", timeout=120)
        etcd = Etcd(home, f"{support.NET}.6").start()
        cleanup.callback(etcd.kill)
        proxies = {}
        for name, address in PROXIES.items():
            flags = (*FLAGS, "--source-datacenter", name, "--proxies", ",".join(PROXIES.values()))
            proxies[name] = Member(home / name, nodes[name].contact_point, target.contact_point, flags, address,
                                   etcd=etcd.address)
            cleanup.callback(proxies[name].kill9)
            proxies[name].start(60)
            eventually(proxies["east"].leads, "the east leads")
        move(proxies["east"], KEYSPACE, "acme", "shadow_sync")
        yield Sites(proxies, {name: connect(proxy) for name, proxy in proxies.items()}, west, on_target)
        for proxy in proxies.values():
            print(f"--- {proxy.log}\n{proxy.log_tail()}")


@pytest.mark.parametrize("site", NODES)
def test_drivers_see_each_proxy_in_its_own_data_centre(sites: Sites, site: str) -> None:
    session = sites.applications[site]
    peers = eventually(lambda: rows(session, "SELECT data_center, rpc_address FROM system.peers"), "the peer is up")
    assert dict(rows(session, "SELECT data_center, rpc_address FROM system.local") + peers) == PROXIES
    session.cluster.refresh_nodes(force_token_rebuild=True)
    replicas = session.cluster.metadata.get_replicas(KEYSPACE, b"acme")
    assert {host.datacenter: host.address for host in replicas} == PROXIES


def test_a_node_of_another_data_centre_is_not_reported_down(sites: Sites) -> None:
    source = sites.proxies["east"].status()["clusters"]["source"]
    assert (source["nodes"], source["nodes_up"], source["down"]) == (1, 1, [])


@pytest.mark.parametrize("site", NODES)
def test_the_coordinator_is_in_the_data_centre_of_the_application(sites: Sites, site: str) -> None:
    assert sites.proxies["east"].leads()
    for text, level in ((INSERT, ConsistencyLevel.LOCAL_QUORUM), (SELECT, ConsistencyLevel.LOCAL_ONE),
                        (SELECT, ConsistencyLevel.LOCAL_SERIAL),
                        (f"{INSERT} IF NOT EXISTS", ConsistencyLevel.LOCAL_QUORUM)):
        statement = SimpleStatement(text, consistency_level=level,
                                    serial_consistency_level=ConsistencyLevel.LOCAL_SERIAL)
        result = sites.applications[site].execute(statement, (1,), trace=True)
        assert str(result.get_query_trace(max_wait_sec=30).coordinator) == NODES[site], text


def test_a_repair_keeps_writes_that_have_not_reached_the_leaders_data_centre(sites: Sites) -> None:
    # The east is no replica during these writes, so it gets neither them nor hints.
    sites.source.execute(f"ALTER KEYSPACE {KEYSPACE} WITH replication = {replication('west')}", timeout=120)
    try:
        sites.applications["west"].execute(INSERT, (2,))
        conditional = SimpleStatement(f"{INSERT} IF NOT EXISTS", serial_consistency_level=ConsistencyLevel.LOCAL_SERIAL)
        assert sites.applications["west"].execute(conditional, (3,)).was_applied
    finally:
        sites.source.execute(f"ALTER KEYSPACE {KEYSPACE} WITH replication = {replication(*NODES)}", timeout=120)
    assert rows(sites.applications["east"], SELECT, (2,)) == []
    sites.proxies["east"].settled()
    sites.proxies["east"].cli("verify", "acme", "--repair", "--discard-newer")
    assert [rows(sites.target, SELECT, (key,)) for key in (2, 3)] == [[(1,)], [(1,)]]


def server_reads(session: Session, keyspace: str) -> list[int]:
    """Of the session's node so far: its reads of single partitions of the table `t`, and of ranges."""
    counted = "SELECT count FROM system_views.local_{}_latency WHERE keyspace_name = %s AND table_name = 't'"
    return [session.execute(counted.format(kind), (keyspace,)).one()[0] for kind in ("read", "scan")]


@pytest.mark.parametrize(("kind", "value"), [("text", "'pen'"), ("set<int>", "{1, 2, 3}")])
def test_a_copy_and_a_verify_read_each_row_once(sites: Sites, nodes: dict[str, CassandraCluster], kind: str,
                                                value: str) -> None:
    name, leader = "once_" + uuid.uuid4().hex[:12], sites.proxies["east"]
    for session, settings in ((sites.source, replication(*NODES)), (sites.target, replication("datacenter1"))):
        session.execute(f"CREATE KEYSPACE {name} WITH replication = {settings}", timeout=120)
        session.execute(f"CREATE TABLE {name}.t (id int, line int, v {kind}, PRIMARY KEY (id, line))", timeout=120)
    insert = sites.source.prepare(f"INSERT INTO {name}.t (id, line, v) VALUES (?, 1, {value})")
    insert.consistency_level = ConsistencyLevel.ALL
    execute_concurrent_with_args(sites.source, insert, [(key,) for key in range(RING_ROWS)])
    leader.cli("migration", "create", name, "--table", f"{name}.*")
    leader.cli("run", name, "--until", "shadow_sync", "--wait")
    leader.cli("verify", name)
    with support.connect(nodes["east"].contact_point).cluster as east:
        reads = {"east": server_reads(east.connect(), name), "west": server_reads(sites.source, name)}
    leader.cli("cancel", name, "--force", "--reason", "the test has ended")
    assert rows(sites.target, f"SELECT count(*) FROM {name}.t") == [(RING_ROWS,)]
    sites.target.execute(f"DROP KEYSPACE {name}", timeout=120)
    # The west has writers, so a scan reads a quorum of each data centre. A request has at least 64 rows.
    for partitions, ranges in reads.values():
        assert partitions < RING_ROWS / 100, reads
        assert 0 < ranges < RING_ROWS / 10, reads


@dataclass
class Standby:
    """A migration in `target_primary`, whose shadow can lose the rows of 1 % of the ring."""

    name: str  # also of its keyspace
    lost: list[int]
    tombstones: Tombstones

    def read_lost(self, session: Session) -> list[int]:
        texts = (f"SELECT id FROM {self.name}.t WHERE id = {key}" for key in self.lost)
        statements = (SimpleStatement(text, consistency_level=ConsistencyLevel.LOCAL_ONE) for text in texts)
        return [key for statement in statements for (key,) in rows(session, statement)]


@pytest.fixture
def standby(sites: Sites, nodes: dict[str, CassandraCluster]) -> Iterator[Standby]:
    name, leader = "ring_" + uuid.uuid4().hex[:12], sites.proxies["east"]
    for session, settings in ((sites.source, replication(*NODES)), (sites.target, replication("datacenter1"))):
        session.execute(f"CREATE KEYSPACE {name} WITH replication = {settings}", timeout=120)
        session.execute(f"CREATE TABLE {name}.t {COLUMNS}", timeout=120)
    insert = sites.source.prepare(f"INSERT INTO {name}.t (id, v) VALUES (?, 1)")
    insert.consistency_level = ConsistencyLevel.ALL
    execute_concurrent_with_args(sites.source, insert, [(key,) for key in range(RING_ROWS)])
    span = f"token(id) > {2**61} AND token(id) <= {2**61 + 2**64 // 100}"
    lost = [key for (key,) in rows(sites.source, f"SELECT id FROM {name}.t WHERE {span}")]
    assert len(lost) > RING_ROWS // 200
    sites.source.execute(f"CREATE KEYSPACE {name}_files WITH replication = {replication(*NODES)}", timeout=120)
    tombstones = Tombstones(nodes["west"], sites.source, f"{name}_files", name, lost)
    leader.cli("migration", "create", name, "--table", f"{name}.*")
    leader.cli("run", name, "--until", "target_primary", "--wait")
    yield Standby(name, lost, tombstones)
    leader.cli("cancel", name, "--force", "--reason", "the test has ended")
    sites.target.execute(f"DROP KEYSPACE {name}", timeout=120)


@pytest.mark.parametrize("losers", [("west",), ("east",), ("east", "west")], ids="+".join)
def test_a_lost_part_of_the_ring_ends_the_proof_within_a_minute(
        sites: Sites, nodes: dict[str, CassandraCluster], standby: Standby, losers: tuple[str, ...]) -> None:
    def health() -> dict:
        return sites.proxies["east"].http("GET", f"/v1/migrations/{standby.name}")[1]["health"]

    assert health()["doubt"] is None
    for site in losers:
        standby.tombstones.purge(nodes[site], standby.name, "t")
    doubt = eventually(lambda: health()["doubt"], "the proof ends", NOTICE_SECONDS)
    assert f"{standby.name}.t" in doubt["why"]
    if len(losers) == len(NODES):
        assert health()["sync"] == "unknown"
        eventually(lambda: health()["next_command"], "Penumbra has compared the table", NOTICE_SECONDS)
        sites.proxies["east"].cli("verify", standby.name, "--repair")
    eventually(lambda: health()["sync"] == "in_step", "the shadow has its rows again", NOTICE_SECONDS)
    sites.proxies["east"].cli("reverse", standby.name)
    for application in sites.applications.values():
        assert standby.read_lost(application) == standby.lost


def test_no_switch_follows_a_loss_in_the_other_data_centre(
        sites: Sites, nodes: dict[str, CassandraCluster], standby: Standby) -> None:
    standby.tombstones.purge(nodes["west"], standby.name, "t")
    try:
        sites.proxies["east"].cli("reverse", standby.name, "-o", "json")
    except CommandFailed as refusal:
        assert f"lack rows of {standby.name}.t" in json.dumps(refusal.json)
    assert standby.read_lost(sites.applications["west"]) == standby.lost


@pytest.fixture(scope="module")
def east_lost_at(sites: Sites, nodes: dict[str, CassandraCluster]) -> float:
    assert sites.proxies["east"].leads()
    nodes["east"].do("kill")
    return time.monotonic()


@pytest.mark.usefixtures("east_lost_at")
def test_the_other_application_goes_on_without_the_leaders_data_centre(sites: Sites) -> None:
    keys = range(100, 120)
    for key in keys:
        sites.applications["west"].execute(INSERT, (key,))
        assert rows(sites.applications["west"], SELECT, (key,)) == [(1,)]
    eventually(lambda: all(rows(sites.target, SELECT, (key,)) for key in keys), "the target has every write")


def test_the_other_proxy_takes_the_lead(sites: Sites, east_lost_at: float) -> None:
    eventually(sites.proxies["west"].leads, "the west leads", east_lost_at + TAKEOVER_SECONDS - time.monotonic())
    sites.applications["west"].execute(INSERT, (200,))
    eventually(lambda: rows(sites.target, SELECT, (200,)), "the target has the write")
