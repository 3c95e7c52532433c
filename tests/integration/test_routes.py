"""Three nodes that advertise addresses on which nothing listens, and are reached through nginx: by a port for each
node, through a load balancer, by ScyllaDB's client routes, and by TLS server name with a bundle like Astra's.

No hosted service takes part. Its cluster costs a minute to start: ./test --only nodes."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import signal
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import gateway as gateways
import pytest
import support
from cassandra.cluster import Cluster, Session
from cassandra.metadata import Murmur3Token
from gateway import Gateway
from support import NET, CassandraCluster, Penumbra, eventually
from tenants import FLAGS, advance, create, rows

pytestmark = [pytest.mark.timeout(600), pytest.mark.cassandra_only("its source is its own")]

KEYSPACE = "routed"
PATIENT = (*FLAGS, "--request-timeout", "1m", "--speculate-after", "0s", "--shards", "1")


@dataclass(frozen=True)
class Node:
    listens: str     # only nginx and the test know this address as one for clients
    advertises: str
    host_id: str
    tokens: list[int]


def create_keyspace(session: Session, name: str, replicas: int) -> None:
    session.execute(f"CREATE KEYSPACE IF NOT EXISTS {name} WITH replication = "
                    f"{{'class': 'NetworkTopologyStrategy', 'datacenter1': {replicas}}}", timeout=120)


@pytest.fixture(scope="module")
def source() -> Iterator[CassandraCluster]:
    cluster = CassandraCluster.up(f"{support.PREFIX}-routes", "--version", "4.1", "--nodes", "3", "--address",
                                  f"{NET}.101", "--set", f"broadcast_rpc_address={NET}.11{{node}}")
    yield cluster
    if not support.keeps_clusters():
        cluster.down()


@pytest.fixture(scope="module")
def nodes(source: CassandraCluster) -> list[Node]:
    """KEYSPACE has one replica, so each key has one right coordinator."""
    found = []
    for number in (1, 2, 3):
        with support.connect(f"{NET}.10{number}:9042", schema_metadata_enabled=False).cluster as cluster:
            local = cluster.connect().execute("SELECT host_id, tokens FROM system.local").one()
        found.append(Node(f"{NET}.10{number}", f"{NET}.11{number}", str(local.host_id), list(map(int, local.tokens))))
    with support.connect(source.contact_point, schema_metadata_enabled=False).cluster as cluster:
        session = cluster.connect()
        create_keyspace(session, KEYSPACE, 1)
        create_keyspace(session, "moving", 3)
        session.execute(f"CREATE TABLE IF NOT EXISTS {KEYSPACE}.k (id int PRIMARY KEY)", timeout=120)
        reads = [f"SELECT schema_version FROM system.{table}" for table in ("local", "peers")]
        eventually(lambda: len({row for read in reads for row in rows(session, read)}) == 1, "schema agreement")
    return found


@pytest.fixture(scope="module")
def gateway(tmp_path_factory: pytest.TempPathFactory, nodes: list[Node]) -> Iterator[Gateway]:
    behind = {one.host_id: f"{one.listens}:9042" for one in nodes}
    with gateways.nginx(tmp_path_factory.mktemp("nginx"), behind) as made:
        yield made


def at(source: CassandraCluster, contact_point: str) -> CassandraCluster:
    return dataclasses.replace(source, contact_point=contact_point)


def by_port(gateway: Gateway, nodes: list[Node], leads_to: list[Node] | None = None) -> tuple[str, str]:
    pairs = zip(nodes, leads_to or nodes, strict=True)
    return "--source-routes", ",".join(f"{one.advertises}={gateway.route_to(other.host_id)}" for one, other in pairs)


def advice(process: Penumbra, about: str = "source_nodes") -> str:
    return next((one["detail"] for one in process.http("GET", "/v1/check")[1]["checks"] if one["check"] == about), "")


def await_nodes(process: Penumbra, count: int) -> None:
    eventually(lambda: process.status()["clusters"]["source"]["nodes_up"] == count, f"{count} nodes are up", 90, 0.3)


def owner_of(nodes: list[Node], key: int) -> Node:
    token = Murmur3Token.from_key(key.to_bytes(4, "big", signed=True)).value
    ring = sorted(((one, node) for node in nodes for one in node.tokens), key=lambda entry: entry[0])
    return next((node for end, node in ring if token <= end), ring[0][1])


def assert_token_aware(session: Session, nodes: list[Node]) -> None:
    read = session.prepare(f"SELECT id FROM {KEYSPACE}.k WHERE id = ?")

    def coordinator(key: int) -> str:
        return str(session.execute(read, (key,), trace=True).get_query_trace(max_wait_sec=30).coordinator)
    for node in nodes:
        first, *others = [key for key in range(200) if owner_of(nodes, key) == node][:4]
        eventually(lambda node=node, first=first: coordinator(first) == node.listens, f"a connection to {node.listens}")
        assert [coordinator(key) for key in others] == [node.listens] * 3


def test_the_stock_driver_and_then_penumbra_connect_with_a_bundle(penumbra, connect, source, nodes, gateway) -> None:
    host_ids = {node.host_id for node in nodes}
    with Cluster(cloud={"secure_connect_bundle": str(gateway.bundle), "connect_timeout": 30}, connect_timeout=30,
                 control_connection_timeout=30, schema_metadata_enabled=False) as stock:
        session = stock.connect(wait_for_all_pools=True)
        assert {str(session.execute("SELECT host_id FROM system.local", host=host).one().host_id)
                for host in stock.metadata.all_hosts()} == host_ids

    weaker = "--accept-weaker-links=applications,target"
    process = penumbra(*PATIENT, weaker, source=at(source, f"bundle:{gateway.bundle}"))
    await_nodes(process, 3)
    assert_token_aware(connect(process), nodes)
    assert "--shadow-consistency" in advice(process)
    process.stop()
    assert set(gateway.announced.read_text().split()) == host_ids


def test_init_and_check_name_the_nodes_and_what_the_target_holds(penumbra, connect, source, target, nodes, gateway,
                                                                 tmp_path: Path) -> None:
    theirs = connect(target)
    try:
        for keyspace in (KEYSPACE, "billing"):
            create_keyspace(theirs, keyspace, 1)
            theirs.execute(f"CREATE TABLE {keyspace}.k (id int PRIMARY KEY)", timeout=60)
            theirs.execute(f"INSERT INTO {keyspace}.k (id) VALUES (1)")
        contact_point = gateway.route_to(nodes[0].host_id)
        process = penumbra(*PATIENT, source=at(source, contact_point))

        def init(*flags: str) -> str:
            return process.cli("init", "--source", contact_point, "--target", target.contact_point, "--overwrite",
                               "--output", str(tmp_path / "penumbra.yaml"), *flags)
        for said in (init(), advice(process) + advice(process, "target_contents")):
            for word in (nodes[1].advertises, nodes[2].advertises, "--source-routes", "billing", f"{KEYSPACE}.k",
                         f"--map-keyspace {KEYSPACE}="):
                assert word in said
        assert "do not respond" not in init(*by_port(gateway, nodes))
        process.cli("config", "check", str(tmp_path / "penumbra.yaml"))
    finally:
        for keyspace in (KEYSPACE, "billing"):
            theirs.execute(f"DROP KEYSPACE IF EXISTS {keyspace}", timeout=60)


def test_a_route_to_the_wrong_node_is_refused(penumbra, connect, source, nodes, gateway) -> None:
    process = penumbra(*PATIENT, *by_port(gateway, nodes, [nodes[0], nodes[2], nodes[1]]),
                       source=at(source, gateway.balancer))
    eventually(lambda: advice(process).count("leads to the wrong node") == 2, "check names both routes")
    await_nodes(process, 1)
    assert rows(connect(process), f"SELECT id FROM {KEYSPACE}.k") == []


def test_one_load_balancer(penumbra, connect, source, nodes, gateway) -> None:
    process = penumbra(*PATIENT, "--source-routes", f"any={gateway.balancer}", source=at(source, gateway.balancer))
    await_nodes(process, 3)
    assert_token_aware(connect(process), nodes)
    assert "can cost 3 logins" in advice(process)


@contextlib.contextmanager
def shim_with_routes(node: Node, address: str, routes: Path) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen([sys.executable, "-m", "scylla_shim", "--listen", f"{address}:9042", "--backend",
                           f"{node.listens}:9042", "--profile", "2026", "--client-routes", routes, "--shards", "2",
                           "--shard-aware-port", "19042"],
                          cwd=support.ROOT / "tests", stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout.readline().startswith("listening")
            yield process
        finally:
            process.terminate()


def test_client_routes_follow_their_event(penumbra, connect, source, nodes, tmp_path: Path) -> None:
    file = tmp_path / "routes.json"
    shown = {node.host_id: f"{NET}.{121 + number}" for number, node in enumerate(nodes)}
    with contextlib.ExitStack() as stack:
        behind = {one: f"{where}:9042" for one, where in shown.items()}
        link = stack.enter_context(gateways.nginx(tmp_path, behind, 9201))

        def publish(routed: list[Node]) -> None:
            ours = [{"connection_id": "ours", "host_id": one.host_id, "address": gateways.ADDRESS,
                     "port": link.ports[one.host_id]} for one in routed]
            others = [{"connection_id": "another", "host_id": one.host_id, "address": gateways.ADDRESS,
                       "port": link.ports[nodes[0].host_id]} for one in nodes]
            file.write_text(json.dumps(others + ours))
        publish(nodes[:2])
        shims = [stack.enter_context(shim_with_routes(node, shown[node.host_id], file)) for node in nodes]
        process = penumbra(*PATIENT, "--source-routes", "client-routes=ours",
                           source=at(source, link.route_to(nodes[0].host_id)))
        await_nodes(process, 2)
        assert nodes[2].advertises in advice(process)
        publish(nodes)
        for shim in shims:
            shim.send_signal(signal.SIGHUP)
        await_nodes(process, 3)
        assert_token_aware(connect(process), nodes)
        assert "shard-aware port" not in process.log.read_text()
        process.stop()


def test_a_tenant_moves_by_port_and_a_restart_outlives_the_contact_point(penumbra, connect, source, target, nodes,
                                                                         gateway) -> None:
    direct = connect(target)
    create_keyspace(direct, "moving", 1)
    process = penumbra(*PATIENT, *by_port(gateway, nodes), source=at(source, gateway.route_to(nodes[2].host_id)))
    session = connect(process)
    await_nodes(process, 3)
    assert advice(process) == ""
    assert_token_aware(session, nodes)
    try:
        session.execute("CREATE TABLE moving.t (tenant text, id int, PRIMARY KEY ((tenant, id)))", timeout=120)
        for number in range(30):
            session.execute("INSERT INTO moving.t (tenant, id) VALUES ('acme', %s)", (number,))
        create(process, "moving", "acme")
        advance(process, "acme", "target_primary")
        assert len(rows(direct, "SELECT id FROM moving.t")) == 30

        source.do("kill", "--node", "3")
        await_nodes(process, 2)
        process.restart()
        await_nodes(process, 2)
        assert "known before the restart" in process.log.read_text()
        connect(process).execute("INSERT INTO moving.t (tenant, id) VALUES ('birch', 1)")
    finally:
        process.stop()
        direct.execute("DROP KEYSPACE moving", timeout=60)
