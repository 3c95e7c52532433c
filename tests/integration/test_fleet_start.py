"""A fleet starts in any order, and after the loss of disks or of its last leader."""

from __future__ import annotations

import time

import pytest
from fleet_sites import Fleet, new_fleet_fixture, refused_start  # noqa: F401
from outage import Site, tables_fixture  # noqa: F401

PHASES = {"moving": "target_primary", "moved": "target_only"}
STARTS_WITHIN = 25  # Seconds, with room for a busy machine.


@pytest.fixture(scope="module")
def shared_fleet(new_fleet: Fleet) -> Fleet:
    new_fleet.start(reversed(new_fleet.sites))
    new_fleet.begin(**PHASES)
    return new_fleet


@pytest.fixture
def fleet(shared_fleet: Fleet) -> Fleet:
    """A start must also work while the fleet still recovers from the last one."""
    shared_fleet.start()
    return shared_fleet


def assert_starts(fleet: Fleet, order: list[Site]) -> None:
    began = time.monotonic()
    fleet.start(order)
    leader = fleet.leader()
    assert time.monotonic() - began < STARTS_WITHIN
    assert {name: leader.migration(name)["phase"] for name in PHASES} == PHASES
    for name in PHASES:
        for site in order:
            fleet.write(name, site)
        fleet.assert_nothing_lost(name)


def kill(*sites: Site) -> None:
    for site in sites:
        site.process.kill9()


def remove(*followers: Site) -> None:
    kill(*followers)
    time.sleep(7)  # The leader removes a follower after 5 s of silence. The status shows it as lost before and after.


def test_the_last_leader_starts_last(fleet: Fleet) -> None:
    order = fleet.by_role()[::-1]
    for site in order:
        site.process.stop()
    assert_starts(fleet, order)


def test_a_follower_starts_alone_after_a_power_loss(fleet: Fleet) -> None:
    follower = fleet.by_role()[1]
    kill(*fleet.sites)
    assert_starts(fleet, [follower])


def test_the_only_member_loses_its_disk(fleet: Fleet) -> None:
    leader, *followers = fleet.by_role()
    remove(*followers)
    leader.process.lose_disk()
    assert_starts(fleet, [*followers, leader])


def test_removed_proxies_start_without_the_last_leader(fleet: Fleet) -> None:
    leader, *followers = fleet.by_role()
    remove(*followers)
    kill(leader)
    assert_starts(fleet, followers)


def test_a_removed_proxy_requires_force_to_start_alone(fleet: Fleet, monkeypatch: pytest.MonkeyPatch) -> None:
    *members, removed = fleet.by_role()
    remove(removed)
    kill(*members)
    error = refused_start(removed.process)
    assert "--force" in error and "--reason" in error
    monkeypatch.setattr(removed.process, "flags", (*removed.process.flags, "--force", "--reason", "two hosts are lost"))
    assert_starts(fleet, [removed])


def test_all_disks_are_lost_with_pending_writes(fleet: Fleet) -> None:
    fleet.cut("source")
    fleet.write("moving")
    assert fleet.leader().migration("moving")["owed"] > 0
    for site in fleet.by_role():
        site.process.lose_disk()
        site.relays["source"].set("open")
    assert_starts(fleet, fleet.sites[::-1])
    fleet.change_primary("moving")
    fleet.assert_nothing_lost("moving")
