"""What the recorder and the tests share: the archives, the clusters' content, etcd's keys, and what the API shows."""

from __future__ import annotations

import contextlib
import json
import os
import sys
import tarfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
# A fleet stores the addresses of its members.
os.environ["PENUMBRA_TEST_NET"] = "127.0.32"
sys.path.insert(0, str(HERE.parent / "integration"))

import support  # noqa: E402
from cassandra.cluster import Session  # noqa: E402
from far_link import FarLink, far_link  # noqa: E402
from members import Etcd, Member  # noqa: E402
from support import CassandraCluster, Penumbra, eventually  # noqa: E402

__all__ = ["CassandraCluster", "Penumbra", "eventually", "support"]

type Json = Any

KEYSPACE = "stored"
YEAR = 365 * 86400
FIRST_TIMESTAMP = 1_767_225_600_000_000  # 2026-01-01
SIDES = ("source", "target")
FLAGS: tuple[str, ...] = ("--tenant-column", "tenant", "--shards", "1")
# Paxos uses gc_grace_seconds as a TTL, and Cassandra would refuse one that ends after 2038.
CAP_TTLS = "-Dcassandra.expiration_date_overflow_policy=CAP_NOWARN"
TOMBSTONE_MODES = {
    "delayed": "{'mode': 'repair', 'propagation_delay_in_seconds': 77}",
    "immediate": "{'mode': 'immediate'}",
    "altered": "{'mode': 'repair'}",
}


def connect(contact_point: str) -> Session:
    return support.connect(contact_point, timeout=60, schema_metadata_enabled=False, token_metadata_enabled=False)


def unpack(archive: Path, home: Path) -> Json:
    """Returns the description of the recording."""
    with tarfile.open(archive) as packed:
        packed.extractall(home, filter="data")
    return json.loads((home / "recording.json").read_text())


@dataclass(frozen=True)
class Node:
    """A cluster of one node, and a direct session with it."""

    cluster: CassandraCluster
    session: Session

    def identity(self) -> Json:
        local = self.session.execute("SELECT host_id, gossip_generation FROM system.local WHERE key = 'local'").one()
        return {"host_id": str(local.host_id), "gossip_generation": local.gossip_generation}

    def show_identity(self, identity: Json) -> None:
        """Penumbra recognizes a cluster by its host ids, and a restart by the generation."""
        changes = ", ".join(f"{column} = {value}" for column, value in identity.items())
        self.session.execute(f"UPDATE system.local SET {changes} WHERE key = 'local'")

    def tables(self) -> list[str]:
        query = f"SELECT table_name FROM system_schema.tables WHERE keyspace_name = '{KEYSPACE}'"
        return [row.table_name for row in self.session.execute(query)]

    def rows(self, table: str) -> list[Json]:
        # No read shows the timestamp of a counter, and Cassandra 4.1 shows none of a list.
        times = "" if table in ("lists", "counts") else ", writetime(v) AS written_at, ttl(v) AS ttl"
        rows = [row._asdict() for row in self.session.execute(f"SELECT tenant, id, v{times} FROM {KEYSPACE}.{table}")]
        for row in rows:
            if ttl := row.pop("ttl", None):
                row["expires_at"] = int(time.time()) + ttl
        return rows

    def content(self) -> Json:
        described = self.session.execute(f"DESCRIBE KEYSPACE {KEYSPACE} WITH INTERNALS")  # This includes the table ids.
        return {
            "identity": self.identity(),
            "schema": [row.create_statement for row in described],
            "rows": {table: self.rows(table) for table in self.tables()},
        }

    def clear(self) -> None:
        self.session.execute(f"DROP KEYSPACE IF EXISTS {KEYSPACE}")

    def load(self, content: Json) -> None:
        self.clear()
        self.show_identity(content["identity"])
        for statement in content["schema"]:
            self.session.execute(statement)
        for table, rows in content["rows"].items():
            for row in rows:
                self.session.execute(_write_of(f"{KEYSPACE}.{table}", row), row)


def _write_of(table: str, row: Json) -> str:
    if table.endswith(".counts"):
        return f"UPDATE {table} SET v = v + %(v)s WHERE tenant = %(tenant)s AND id = %(id)s"
    ttl = row["expires_at"] - int(time.time()) if "expires_at" in row else 0
    using = f"USING TIMESTAMP {row.get('written_at') or FIRST_TIMESTAMP} AND TTL {ttl}"
    return f"INSERT INTO {table} (tenant, id, v) VALUES (%(tenant)s, %(id)s, %(v)s) {using}"


@contextlib.contextmanager
def two_nodes() -> Iterator[dict[str, Node]]:
    """The source and the target. Each gets its own identity back at the end."""
    with contextlib.ExitStack() as stack:
        nodes = {}
        for side, name, version, address in (
            ("source", support.SOURCE_NAME, "4.1", support.SOURCE_ADDRESS),
            ("target", support.TARGET_NAME, "5.0", support.TARGET_ADDRESS),
        ):
            cluster = CassandraCluster.up(name, "--version", version, "--address", address, f"--jvm={CAP_TTLS}")
            if not support.keeps_clusters():
                stack.callback(cluster.down)
            node = nodes[side] = Node(cluster, connect(cluster.contact_point))
            stack.callback(node.session.cluster.shutdown)
            stack.callback(node.show_identity, node.identity())
            stack.callback(node.clear)
        yield nodes


def load_both(nodes: dict[str, Node], content: Json) -> None:
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda side: nodes[side].load(content[side]), SIDES))


def read_keys(etcd: Etcd) -> Json:
    """Leaves out the keys with a lease, which end with their process."""
    found = etcd.call("kv/range", key="AA==", range_end="AA==")
    return {"revision": int(found["header"]["revision"]), "keys": [key for key in found["kvs"] if "lease" not in key]}


def write_keys(etcd: Etcd, stored: Json) -> None:
    """Gives an empty etcd the keys, each with its recorded revision."""
    filler = {"key": "AA=="}
    for revision in range(etcd.revision() + 1, stored["revision"] + 1):
        keys = [key for key in stored["keys"] if revision in (int(key["create_revision"]), int(key["mod_revision"]))]
        puts = [{"request_put": {"key": key["key"], "value": key.get("value", "")}} for key in keys]
        answer = etcd.call("kv/txn", success=puts or [{"request_put": filler}])
        assert int(answer["header"]["revision"]) == revision, answer
    etcd.call("kv/deleterange", **filler)


class Proxy(Penumbra):
    """A single proxy, whose state is in its directory or in etcd."""

    place: tuple[str, ...] = ()

    def serve_flags(self) -> list[str]:
        flags = super().serve_flags()
        at = flags.index("--state")
        return [*flags[:at], *self.place, *flags[at + 2 :]]


@dataclass(frozen=True)
class Site:
    """The proxies of a recording, which reach the target through a link that can be cut."""

    proxies: list[Penumbra]
    link: FarLink
    etcd: Etcd | None
    contact_points: dict[str, str]  # These bypass the link.

    def ask(self, method: str, path: str, body: Json = None) -> Json:
        status, answer = self.proxies[0].http(method, f"/v1/{path}", body)
        assert status < 300, f"{method} {path}: {status} {answer}"
        return answer

    def get(self, path: str) -> Json:
        return self.ask("GET", path)

    def start(self) -> None:
        """The first proxy leads, as it did in the recording, because the API lists only the leader's undo log."""
        first, *others = self.proxies
        first.start(60)
        eventually(lambda: first.http("GET", "/v1/migrations")[0] == 200, "the API has the state", 60)
        for proxy in others:
            proxy.start(60)

    def logs(self) -> str:
        return "\n".join(f"--- {proxy.log}\n{proxy.log_tail()}" for proxy in self.proxies)

    def pending_writes(self) -> int:
        journal = self.get("journal")
        return int(journal["owed"] - journal["set_aside"])

    def finished(self, job: int) -> Json:
        def ended() -> Json:
            shown = self.get(f"jobs/{job}")
            return shown["state"] != "running" and shown

        shown = eventually(ended, f"job {job} ends", 120, 0.1)
        assert shown["state"] == "done", shown
        return shown

    def run(self, migration: str, verb: str, **options: Json) -> Json:
        return self.finished(self.ask("POST", f"migrations/{migration}/{verb}", options)["id"])

    def change(self, migration: str, verb: str, **options: Json) -> None:
        """Waits for the gates that open by themselves."""

        def changed() -> bool:
            status, answer = self.proxies[0].http("POST", f"/v1/migrations/{migration}/{verb}", options)
            closed = {gate["gate"] for gate in answer.get("gates", []) if not gate["passed"]}
            assert status == 200 or (closed and closed <= {"journal_drained", "no_job_running"}), answer
            return status == 200

        eventually(changed, f"{verb} of {migration}", 90, 0.2)

    def tombstone_modes(self) -> Json:
        modes = {}
        for side, contact_point in self.contact_points.items():
            with connect(contact_point).cluster as cluster:
                query = f"SELECT * FROM system_schema.tables WHERE keyspace_name = '{KEYSPACE}'"
                for row in cluster.connect().execute(query):
                    modes[f"{side}.{row.table_name}"] = row.extensions["tombstone_gc"].decode("latin-1")
        return modes


@contextlib.contextmanager
def site(kind: str, home: Path, nodes: dict[str, Node], flags: tuple[str, ...]) -> Iterator[Site]:
    """The proxies are not started yet. Each has its files in `home/proxyN/state`."""
    with contextlib.ExitStack() as stack:
        clusters = {side: node.cluster for side, node in nodes.items()}
        if kind == "scylla":
            hidden = ("--disable-feature", "WRITETIME_TTL_INDIVIDUAL_ELEMENT")  # Cassandra 4.1 cannot show them.
            for side, address in zip(SIDES, (support.SOURCE_SHIM_ADDRESS, support.TARGET_SHIM_ADDRESS), strict=True):
                shim = support.scylla_shim(clusters[side], address, "--profile", "2026", *hidden)
                clusters[side] = stack.enter_context(shim)
        link = stack.enter_context(far_link(f"{support.NET}.12:9042", clusters["target"].contact_point, 0))
        ends = (clusters["source"].contact_point, clusters["target"].contact_point if kind == "scylla" else link.listen)
        etcd = None
        if kind in ("etcd", "fleet"):
            etcd = Etcd(home, f"{support.NET}.6", "--max-txn-ops", "4096")
            stack.callback(etcd.kill)
            etcd.start()
        proxies: list[Penumbra] = []
        if etcd and kind == "fleet":
            for number in (1, 2):
                address = f"{support.NET}.{6 + number}"
                proxies.append(Member(home / f"proxy{number}", *ends, flags, address, etcd=etcd.address, name=KEYSPACE))
        else:
            proxy = Proxy(home / "proxy1", *ends, flags)
            in_etcd = ("--state", f"etcd://{etcd.address}/{KEYSPACE}", "--data") if etcd else ("--state",)
            proxy.place = (*in_etcd, str(proxy.state))
            proxies.append(proxy)
        for one in proxies:
            stack.callback(one.kill9)
        yield Site(proxies, link, etcd, {side: cluster.contact_point for side, cluster in clusters.items()})
