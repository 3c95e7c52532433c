"""A fleet is upgraded one proxy after the other, while tenants move: clients see closed connections and nothing else.

The lead goes from the old program to the new one, back, and to the new one again.

PENUMBRA_BIN_BEFORE   the program that the proxies run at first; `./test --only upgrade` builds that of each
                      release. Without it all run the present one, so that the test is of a rolling restart.
"""

from __future__ import annotations

import os
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest
import support
from cassandra.policies import ConstantReconnectionPolicy
from load import TABLE, Load
from members import Etcd, Member, leader_of
from recovery import wait_recovered
from support import eventually
from test_phases import assert_equal, bring_to, change, create, phase_of

ADDRESSES = [f"{support.NET}.{last}" for last in (7, 8, 9)]
BEFORE = os.environ.get("PENUMBRA_BIN_BEFORE")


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
        member.program = Path(BEFORE) if BEFORE else None
        member.start(60)
    yield members
    for member in members:
        member.kill9()
        print(f"--- {member.log}\n{member.log_tail(60)}")
    etcd.kill()


@pytest.mark.slow
def test_a_rolling_upgrade_closes_connections_and_no_more(made, fleet, both, connect, source, target) -> None:
    moving, staying = uuid.uuid4(), uuid.uuid4()
    leader = leader_of(fleet)
    create(leader, "acme", moving, made)
    bring_to(leader, "acme", "shadow_sync")
    session = connect(leader, hosts=ADDRESSES, reconnection_policy=ConstantReconnectionPolicy(0.2, None))
    with Client(session, made, [moving, staying]) as load:
        load.more(100)

        def restart(member: Member, program: Path | None) -> None:
            member.stop(60)
            member.program = program
            member.start(60)
            load.more(200)

        def pass_lead(former: Member, successor: Member, third: Member) -> None:
            """The third proxy is away, so that the successor is certain. It returns upgraded."""
            eventually(lambda: len(session.get_pool_state()) == len(fleet), "the driver uses every proxy", 60)
            third.stop(60)
            restart(former, former.program)
            assert leader_of(fleet, 60) is successor
            restart(third, None)

        old, (new, third) = leader, (member for member in fleet if member is not leader)
        restart(new, None)
        pass_lead(old, new, third)
        pass_lead(new, old, third)
        restart(old, None)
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
