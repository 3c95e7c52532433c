"""The clusters and etcd behind the Services that the guide names. They end with the node's namespaces."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from cassandra.cluster import Session
from isolation import ETCD, GUARDED_ETCD, SOURCE, TARGET
from node import spawn
from shop import LOGIN, Application, Shop, guide
from support import CassandraCluster, connect


def _service(name: str, address: str, port: int) -> list[dict[str, Any]]:
    metadata = {"name": name, "namespace": "shop", "labels": {"kubernetes.io/service-name": name}}
    return [{"apiVersion": "v1", "kind": "Service", "metadata": metadata,
             "spec": {"clusterIP": "None", "ports": [{"port": port}]}},
            {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": metadata, "addressType": "IPv4",
             "ports": [{"port": port}], "endpoints": [{"addresses": [address]}]}]


@pytest.fixture(scope="session")
def clusters() -> Iterator[list[Session]]:
    assert os.uname().nodename == "node", "tests/pods/run starts these tests on a node of their own"
    spawn("etcd", "--data-dir=/run/etcd", f"--listen-client-urls=http://{ETCD}:2379",
          f"--advertise-client-urls=http://{ETCD}:2379", f"--listen-peer-urls=http://{ETCD}:2380")
    os.environ["ETCDCTL_ENDPOINTS"] = f"{ETCD}:2379"
    objects = [
        {"apiVersion": "v1", "kind": "Namespace",
         "metadata": {"name": "shop", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}},
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "shop-superuser", "namespace": "shop"},
         "stringData": {"username": "cassandra", "password": "cassandra"}},
        *_service("shop-dc1-service", SOURCE, 9042), *_service("shop-client", TARGET, 9042),
        *_service("etcd", ETCD, 2379), *_service("guarded-etcd", GUARDED_ETCD, 2379)]
    subprocess.run(["kubectl", "apply", "--filename", "-"], text=True, check=True,
                   input=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def start(name: str, version: str, address: str) -> Session:
        cluster = CassandraCluster.up(name, "--version", version, "--address", address, "--auth")
        return connect(cluster.contact_point, auth_provider=LOGIN)
    with ThreadPoolExecutor() as pool:
        sessions = list(pool.map(start, ("source", "target"), ("4.1", "5.0"), (SOURCE, TARGET)))
    yield sessions
    for session in sessions:
        session.cluster.shutdown()


@pytest.fixture
def shop(clusters: list[Session], tmp_path: Path) -> Iterator[Shop]:
    """Ends with the guide's removal, which must leave nothing."""
    made = Shop(tmp_path)
    yield made
    print(made.run("kubectl -n shop get pods,jobs,pvc; kubectl -n shop logs --prefix --tail=25 --ignore-errors "
                   "-l app.kubernetes.io/instance=penumbra").stdout)
    made.sh(guide("helm uninstall").replace("--wait", "--wait --ignore-not-found"))
    assert not made.get("all,pvc,configmaps,secrets -l app.kubernetes.io/instance=penumbra")["items"]
    assert not made.sh("etcdctl get --prefix --keys-only /penumbra/").strip()
    for session in clusters:
        for row in session.execute("SELECT keyspace_name FROM system_schema.keyspaces"):
            if row.keyspace_name.startswith("shop_"):
                session.execute(f"DROP KEYSPACE {row.keyspace_name}", timeout=60)


@pytest.fixture
def application(shop: Shop, clusters: list[Session]) -> Iterator[Callable[..., Application]]:
    """Starts an application, once Penumbra is installed."""
    started: list[Application] = []

    def start(**options: Any) -> Application:
        started.append(Application(shop, clusters[0], **options))
        started[-1].load.__enter__().more(20)
        return started[-1]
    yield start
    for one in started:
        one.load.stopping.set()
        one.cluster.shutdown()
