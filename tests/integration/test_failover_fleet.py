"""A fleet of three loses a cluster. Each proxy has its own relays, so it can be cut off alone."""

from __future__ import annotations

import functools

import pytest
from members import Member, leader_of
from outage import PHASE_ON, Site, either_cluster, start_site_fixture, tables_fixture  # noqa: F401
from test_fleet import etcd  # noqa: F401


@pytest.fixture
def start_fleet(etcd, start_site):  # noqa: F811
    def start(*flags: str) -> list[Site]:
        """The leader comes first."""
        sites = [start_site(*flags, number=number, proxy=functools.partial(Member, etcd=etcd)) for number in range(3)]
        leader = leader_of([site.process for site in sites])
        return sorted(sites, key=lambda site: site.process is not leader)

    return start


def set_links(sites: list[Site], side: str, mode: str) -> None:
    for site in sites:
        site.relays[side].set(mode)


@pytest.mark.slow
@either_cluster
def test_failover_through_a_follower(start_fleet, lost) -> None:
    leader, *followers = fleet = start_fleet()
    sessions = [site.connect() for site in fleet]
    ledger = leader.tenant(sessions[1])
    set_links(followers, leader.survivor, "cut")  # Otherwise the leader would yield.
    with leader.only_in_the_journal():
        for session in sessions:
            ledger.write(session, 1)
        set_links(followers, lost, "cut")
    set_links(followers, leader.survivor, "open")
    moved = followers[0].fail_over("--all")["acme"]
    assert (moved["verdict"], moved["moved"]) == ("pending", True)
    for session in sessions:
        assert not ledger.losses(session)
    followers[1].process.restart()
    for site in fleet:
        session = site.connect()
        ledger.write(session, 1)
        assert not ledger.losses(session)

    set_links(fleet, lost, "open")
    leader.switch_back()
    assert not ledger.losses(sessions[1])
    leader.assert_equal(ledger)
