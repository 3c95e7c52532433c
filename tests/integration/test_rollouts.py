"""The server drives a rollout: no terminal is needed, and no single proxy."""

from __future__ import annotations

import json
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from cassandra import InvalidRequest
from members import Etcd, Member, leader_of
from support import NET, eventually
from tenants import FLAGS, create, create_tables


@pytest.fixture
def webhook() -> Iterator[tuple[str, list[dict]]]:
    posted: list[dict] = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            posted.append({"path": self.path, **json.loads(self.rfile.read(int(self.headers["Content-Length"])))})
            self.send_response(204)
            self.end_headers()

    with HTTPServer((f"{NET}.6", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://{NET}.6:{server.server_port}/hook?key=1", posted
        server.shutdown()


@pytest.fixture
def fleet(tmp_path, source, target, webhook) -> Iterator[list[Member]]:
    etcd = Etcd(tmp_path, f"{NET}.6").start()
    flags = (*FLAGS, "--rollout-webhook", webhook[0])
    clusters = (source.contact_point, target.contact_point)
    members = [Member(tmp_path / f"proxy{n}", *clusters, flags, f"{NET}.{n}", etcd=etcd.address) for n in (7, 8, 9)]
    try:
        yield [member.start(60) for member in members]
    finally:
        for member in members:
            member.kill9()
            print(f"--- {member.log}\n{member.log_tail(40)}")
        etcd.kill()


@pytest.mark.slow
def test_a_rollout_outlives_its_leader_and_reverses_a_failing_wave(both, keyspace, fleet, webhook, connect) -> None:
    create_tables(both, "CREATE TABLE t (tenant text PRIMARY KEY, v int)")
    first = leader_of(fleet)
    others = [member for member in fleet if member is not first]
    for tenant in "abc":
        both[0].execute(f"INSERT INTO t (tenant, v) VALUES ('{tenant}', 1)")
        create(first, keyspace, tenant)
    command = ("run", "a", "b", "c", "--wave", "2", "--soak", "10m", "--detach", "-o", "json")
    assert others[0].cli(*command)["id"] == 1

    def rollout() -> dict:
        return others[0].http("GET", "/v1/rollouts/1")[1]

    eventually(lambda: rollout().get("stage") == "soaking", "the first wave has arrived", 60)
    first.kill9()
    leader = leader_of(others, 60)
    assert leader.cli(*command)["joined"]

    session = connect(next(member for member in others if member is not leader))

    def has_stopped() -> bool:
        with pytest.raises(InvalidRequest):
            session.execute(f"SELECT nothing FROM {keyspace}.t WHERE tenant = 'b'")
        return rollout()["state"] != "running"

    eventually(has_stopped, "the errors of tenant b stop the rollout", 90, interval=0.5)
    phases = {one["name"]: one["phase"] for one in leader.cli("migration", "list", "-o", "json")["migrations"]}
    assert phases == {"a": "shadow_sync", "b": "shadow_sync", "c": "source_only"}, rollout()
    (posted,) = eventually(lambda: webhook[1], "the webhook is called")
    assert (posted["path"], posted["rollout"], posted["state"]) == ("/hook?key=1", 1, "stopped")
    assert "applications got errors" in posted["text"]
    assert "stopped in wave 1 of 2" in leader.cli("rollout", "list")
