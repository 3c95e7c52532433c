"""Three proxies of one fleet: applications reach any of them while a tenant moves."""

from __future__ import annotations

import base64
import json
import time
import urllib.request
import uuid
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
import support
from cassandra.cluster import NoHostAvailable
from cassandra.concurrent import execute_concurrent_with_args
from load import TABLE, Load
from members import Etcd, Member, leader_of
from support import Penumbra, eventually
from test_phases import bring_to, change, phase_of

ADDRESSES = [f"{support.NET}.{last}" for last in (7, 8, 9)]


@pytest.fixture
def etcd(tmp_path: Path) -> Iterator[str]:
    """The address of a real etcd of this test's own."""
    process = Etcd(tmp_path, f"{support.NET}.6").start()
    yield process.address
    process.kill()


@pytest.fixture
def fleet(tmp_path: Path, etcd: str, source, target) -> Iterator[list[Member]]:
    members = [Member(tmp_path / f"proxy{n}", source.contact_point, target.contact_point, (), address, etcd=etcd)
               for n, address in enumerate(ADDRESSES)]
    for member in members:
        member.start(60)
    yield members
    for member in members:
        if member.running():
            member.kill9()
    for member in members:
        print(f"--- {member.log}\n{member.log_tail(60)}")


@pytest.fixture
def made(both, keyspace) -> str:
    for session in both:
        session.execute(TABLE.replace("{ks}", keyspace), timeout=60)
    return keyspace


@pytest.fixture
def load_on(made: str, connect: Callable) -> Iterator[Callable[[Penumbra, uuid.UUID], Load]]:
    with ExitStack() as running:
        yield lambda process, tenant: running.enter_context(Load(connect(process), made, [tenant], threads=2))


def test_clients_of_every_proxy_while_their_tenants_move_there_and_back(fleet, load_on, made, source, target) -> None:
    tenants = [uuid.uuid4() for _ in fleet]
    loads = [load_on(process, tenant) for process, tenant in zip(fleet, tenants, strict=True)]
    leader = leader_of(fleet)
    follower = next(member for member in fleet if member is not leader)
    follower.cli("migration", "create", "acme", *(word for tenant in tenants for word in ("--tenant", str(tenant))),
                 "--table", f"{made}.*", "-o", "json")
    bring_to(follower, "acme", "target_primary")
    for load in loads:
        load.more(100)
    change(follower, "acme", "reverse")
    change(follower, "acme", "cancel")
    for load in loads:
        load.more(100)
        load.stop()
        assert not load.errors, load.errors
    assert phase_of(follower, "acme") == "source_only"


@pytest.mark.cassandra_only("it requires a function that only Cassandra 5.0 has removed")
def test_the_gates_know_the_statements_of_a_follower_that_is_gone(fleet, etcd, both, keyspace, connect) -> None:
    for session in both:
        session.execute("CREATE TABLE events (id timeuuid PRIMARY KEY)", timeout=60)
    leader = leader_of(fleet)
    follower, last = (member for member in fleet if member is not leader)
    connect(follower).execute(f"SELECT dateOf(id) FROM {keyspace}.events")

    def is_stored() -> bool:
        request = json.dumps({"key": "AA==", "range_end": "AA=="}).encode()  # all keys
        with urllib.request.urlopen(f"http://{etcd}/v3/kv/range", request) as answer:
            return any(b"dateOf" in base64.b64decode(one.get("value", "")) for one in json.load(answer)["kvs"])
    eventually(is_stored, "the leader has stored the follower's statement")
    follower.kill9()
    leader.kill9()
    assert leader_of(fleet) is last
    assert "the target refuses `select dateof (id)" in str(last.http("GET", "/v1/check"))


def metric(member: Member, name: str = "penumbra_leased_rows_total") -> float:
    with urllib.request.urlopen(f"http://{member.admin}/metrics", timeout=5) as page:
        return float(page.read().decode().partition(f"\n{name} ")[2].split()[0])


@pytest.mark.slow
def test_followers_and_a_worker_copy_at_the_jobs_rate_and_one_may_die(fleet, etcd, tmp_path, source, target, both,
                                                                     keyspace, connect) -> None:
    items = f"{keyspace}.items"
    for session in both:
        session.execute(f"CREATE TABLE {items} (id int PRIMARY KEY, v int, l list<int>)", timeout=60)
    insert = both[0].prepare(f"INSERT INTO {items} (id, v, l) VALUES (?, 1, ?)")
    execute_concurrent_with_args(both[0], insert, [(id_, [2, 1] if id_ % 50 == 0 else None) for id_ in range(6000)])
    worker = Member(tmp_path / "worker", source.contact_point, target.contact_point, ("--worker",),
                    f"{support.NET}.10", etcd=etcd).start(60)
    try:
        with pytest.raises(NoHostAvailable, match="is a worker"):
            connect(worker)
        leader = leader_of(fleet)
        followers = [member for member in fleet if member is not leader]
        eventually(lambda: metric(leader, "penumbra_lease_members") == 3, "the leader has found the worker")
        assert leader.cli("fleet", "-o", "json")["workers"] == [worker.contact_point]
        leader.cli("migration", "create", "all", "--table", items)
        leader.cli("run", "all", "--until", "shadow_async")
        began = time.monotonic()
        path = f"/v1/jobs/{leader.cli('copy', 'all', '--rate', '1000', '--detach', '-o', 'json')['id']}"
        eventually(lambda: metric(worker) > 0, "the worker copies")
    finally:
        worker.kill9()
    eventually(lambda: leader.http("GET", path)[1]["state"] != "running", "the copy ends", 120)
    job = leader.http("GET", path)[1]
    assert (job["state"], job["result"]["rows"]) == ("done", 6000)
    assert time.monotonic() - began > 4
    assert all(metric(member) > 0 for member in followers)
    assert sorted(both[1].execute(f"SELECT * FROM {items}")) == sorted(both[0].execute(f"SELECT * FROM {items}"))
