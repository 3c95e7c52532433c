"""A fleet is upgraded: one proxy after the other within a protocol, and all at once to another protocol.

PENUMBRA_BIN_BEFORE   Penumbra 0.1.0, which the proxies run before they all restart. Without it they run the present
                      program.
"""

from __future__ import annotations

import base64
import json
import os
import subprocess
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import support
from cassandra.policies import ConstantReconnectionPolicy
from fleet_sites import Fleet, new_fleet_fixture, refused_start  # noqa: F401
from ledger import FULL_ROUNDS
from load import TABLE, Load
from members import Etcd, Member, leader_of
from outage import Site, tables_fixture  # noqa: F401
from recovery import wait_recovered
from support import eventually
from test_fleet_journals import takes_sessions
from test_phases import assert_equal, bring_to, change, create, phase_of

ADDRESSES = [f"{support.NET}.{last}" for last in (7, 8, 9)]
BEFORE = Path(os.environ["PENUMBRA_BIN_BEFORE"]) if os.environ.get("PENUMBRA_BIN_BEFORE") else None
UPGRADE_STEP = "Stop all proxies of the fleet"
LONGEST_RESTART = 10  # Seconds from the first SIGTERM until every proxy serves.


class Client(Load):
    """A driver that knows all proxies. It tells its application what was under way when a connection closed."""

    def __init__(self, *arguments, **more) -> None:
        super().__init__(*arguments, **more)
        self.closed = 0

    def failed(self, text: str, expected: bool) -> None:
        is_closed = text.startswith("ConnectionShutdown")
        self.closed += is_closed
        super().failed(text, expected or is_closed)


@pytest.fixture
def made(both, keyspace: str) -> str:
    """The application's table is there before the proxies are."""
    for session in both:
        session.execute(TABLE.replace("{ks}", keyspace), timeout=60)
    return keyspace


@pytest.fixture
def fleet(tmp_path: Path, made, source, target) -> Iterator[list[Member]]:
    etcd = Etcd(tmp_path, f"{support.NET}.6").start()
    flags = ("--proxies", ",".join(ADDRESSES))
    members = [Member(tmp_path / f"proxy{n}", source.contact_point, target.contact_point, flags, address,
                      etcd=etcd.address) for n, address in enumerate(ADDRESSES)]
    for member in members:
        member.start(60)
    yield members
    for member in members:
        member.kill9()
        print(f"--- {member.log}\n{member.log_tail(60)}")
    etcd.kill()


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def test_a_proxy_of_another_protocol_is_refused(tmp_path: Path) -> None:
    """No cluster is required, because the refusal comes first."""
    etcd = Etcd(tmp_path, f"{support.NET}.6").start()

    def put(key: str, value: object) -> None:
        etcd.call("kv/put", key=encoded(f"/penumbra/fleet/fleet/{key}"), value=encoded(json.dumps(value)))

    try:
        clusters = (f"{support.NET}.61:9042", f"{support.NET}.62:9042")
        member = Member(tmp_path / "proxy", *clusters, ("--start-timeout", "1s"), ADDRESSES[0], etcd=etcd.address)
        version = member.cli("--version").split()[1]
        put("proxies/7", {"cql": f"{ADDRESSES[1]}:9042", "version": "0.1.0"})
        put("present/7", "")
        revision = etcd.revision()
        error = refused_start(member)
        assert f"the proxy {ADDRESSES[1]}:9042 runs Penumbra 0.1.0, and this is {version}" in error
        assert UPGRADE_STEP in error
        assert etcd.revision() == revision and not (member.state / "journal").exists()

        put("proxies/0", {"protocol": 200, "version": "9.0.0"})
        assert f"the fleet runs Penumbra 9.0.0, and this is {version}" in refused_start(member)
    finally:
        etcd.kill()


@pytest.mark.slow
def test_a_rolling_restart_closes_connections_and_no_more(made, fleet, both, connect, source, target) -> None:
    moving, staying = uuid.uuid4(), uuid.uuid4()
    leader = leader_of(fleet)
    create(leader, "acme", moving, made)
    bring_to(leader, "acme", "shadow_sync")
    session = connect(leader, hosts=ADDRESSES, reconnection_policy=ConstantReconnectionPolicy(0.2, None))
    with Client(session, made, [moving, staying]) as load:
        load.more(100)

        def restart(member: Member) -> None:
            member.stop(60)
            member.start(60)
            load.more(200)

        def pass_lead(former: Member, successor: Member, third: Member) -> None:
            """The third proxy is away, so that the successor is certain."""
            eventually(lambda: len(session.get_pool_state()) == len(fleet), "the driver uses every proxy", 60)
            third.stop(60)
            restart(former)
            assert leader_of(fleet, 60) is successor
            restart(third)

        old, (new, third) = leader, (member for member in fleet if member is not leader)
        restart(new)
        pass_lead(old, new, third)
        pass_lead(new, old, third)
        restart(old)
        leader = leader_of(fleet)
        assert phase_of(leader, "acme") == "shadow_sync"
        wait_recovered(leader.http)
        leader.cli("verify", "acme", "-o", "json")
        change(leader, "acme", "switch", "--to", "target_primary")
        load.more(100)
        load.stop()
        load.settle()
        assert not load.errors, load.errors
        assert load.closed <= 7 * len(load.threads), "one request of each thread is under way when a proxy ends"
    assert_equal(leader, source, target, made, moving)
    assert not load.wrong_on(both[1], moving)
    assert not load.wrong_on(both[0], staying)


def restart_upgraded(site: Site) -> None:
    """As `systemctl restart` does after the installation of the package."""
    site.process.stop()
    site.process.program = None
    site.process.start(60)


def refused_start_of_before(member: Member) -> str:
    command = [str(BEFORE), "serve", *member.serve_flags()]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode != 0, done.stderr
    return done.stderr


# It comes last, because `new_fleet` keeps its addresses until the end of the file.
@pytest.mark.slow
def test_a_restart_of_all_proxies_is_short_and_keeps_pending_writes(new_fleet: Fleet, tmp_path: Path) -> None:
    for site in new_fleet.sites:
        site.process.program = BEFORE
    new_fleet.start()
    new_fleet.begin(acme="shadow_sync")
    new_fleet.cut("target")
    for site in new_fleet.sites:
        eventually(lambda site=site: takes_sessions(site), "the proxy has noticed the loss")
        new_fleet.write("acme", site, FULL_ROUNDS)
    assert new_fleet.leader().migration("acme")["owed"] > 0
    clusters = [relay.listen for relay in new_fleet.sites[0].relays.values()]
    added = Member(tmp_path / "added", *clusters, ("--start-timeout", "1s"), f"{support.NET}.10",
                   etcd=new_fleet.etcd.address)
    if BEFORE:
        error = refused_start(added)
        print(error)
        assert "runs Penumbra 0.1.0" in error and UPGRADE_STEP in error

    began = time.monotonic()
    with ThreadPoolExecutor() as pool:
        list(pool.map(restart_upgraded, new_fleet.sites))
    new_fleet.leader()
    took = time.monotonic() - began
    print(f"the restart took {took:.1f} s")
    assert took < LONGEST_RESTART

    for site in new_fleet.sites:
        new_fleet.write("acme", site)
    status = new_fleet.leader().get("/v1/status")
    builds = [(proxy["version"], proxy["commit"]) for proxy in status["fleet"]["proxies"]]
    assert builds == [(status["version"], status["commit"])] * len(new_fleet.sites)
    if BEFORE:
        error = refused_start_of_before(added)
        print(error)
        assert "refuses 0.1.0" in error and UPGRADE_STEP in error

    # The source is lost before the target returns, so only the journals have the writes.
    new_fleet.wait_for_journals()
    new_fleet.cut("source")
    new_fleet.restore("target")
    assert new_fleet.leader().fail_over("acme", "--force")["acme"]["moved"]
    new_fleet.assert_nothing_lost("acme")
