"""A fleet whose etcd is idle, down, full, restored or emptied."""

from __future__ import annotations

import time
from pathlib import Path

import pytest
from fleet_sites import QUIET, Fleet, fleet_fixture, new_fleet_fixture, refused_start  # noqa: F401
from outage import tables_fixture  # noqa: F401
from support import CommandFailed, eventually

STATES = ("ok", "down", "full", "older")


@pytest.fixture(scope="module")
def shared_fleet(new_fleet: Fleet) -> Fleet:
    new_fleet.start()
    new_fleet.begin(acme="shadow_sync", restored="target_primary", emptied="target_primary")
    return new_fleet


def wait_for_etcd(fleet: Fleet, state: str) -> None:
    leader = fleet.leader()
    eventually(lambda: leader.get("/v1/fleet")["etcd"]["state"] == state, f"etcd is {state}")
    metrics = leader.metrics()
    assert [each for each in STATES if metrics[f'penumbra_etcd_state{{state="{each}"}}']] == [state]


def refused_change(fleet: Fleet) -> str:
    status, answer = fleet.ask("POST", "/v1/migrations/acme/switch", {"to": "shadow_async"})
    assert status >= 400, answer
    return str(answer["error"])


def assert_served(fleet: Fleet, name: str = "acme") -> None:
    for site in fleet.sites:
        if site.process.running():
            fleet.write(name, site)
            fleet.assert_nothing_lost(name, site)


def test_an_idle_fleet_writes_nothing(fleet: Fleet) -> None:
    time.sleep(QUIET)  # The leader stores that the last writes have ended.
    before = fleet.etcd.revision()
    time.sleep(5)  # The observed time: twenty heartbeats.
    assert fleet.etcd.revision() == before


def test_traffic_goes_on_while_etcd_is_down(fleet: Fleet) -> None:
    fleet.etcd.kill()
    try:
        wait_for_etcd(fleet, "down")
        assert_served(fleet)
    finally:
        fleet.etcd.start()
    wait_for_etcd(fleet, "ok")


def test_a_full_etcd_stops_changes_but_no_traffic(fleet: Fleet) -> None:
    _, dying, restarting = fleet.by_role()
    with fleet.etcd.full():
        assert "full" in refused_change(fleet)
        wait_for_etcd(fleet, "full")
        assert_served(fleet)
        time.sleep(5)  # The fleet may lose a follower from this time on.
        restarting.process.restart()
        assert_served(fleet)
        dying.process.kill9()
        end = time.monotonic() + 7  # The leader tries to remove a silent follower within this time.
        while time.monotonic() < end:
            fleet.write("acme", restarting)
        assert_served(fleet)
    wait_for_etcd(fleet, "ok")
    assert fleet.leader().migration()["phase"] == "shadow_sync"
    fleet.leader().cli("verify", "acme")


@pytest.mark.parametrize("how", ["restored", "emptied"])
def test_an_older_etcd_is_detected_and_rebuilt(fleet: Fleet, how: str, tmp_path: Path) -> None:
    leader, _, follower = fleet.by_role()
    rebuild = ("state", "rebuild", "--state", leader.process.state_url)
    fleet.etcd.back_up(tmp_path / "backup")
    leader.cli("complete", how)
    assert_served(fleet, how)  # Only the target has these writes.
    if how == "emptied":
        follower.process.stop()  # It uploads no copy of the state.
        time.sleep(7)  # The leader removes it within this time, and then keeps its lease without it.
    fleet.etcd.restore(tmp_path / "backup" if how == "restored" else None)
    wait_for_etcd(fleet, "older")
    errors = [refused_change(fleet)]
    assert_served(fleet)
    assert_served(fleet, how)
    before = leader.migration()["verify"]["finished_at"]
    if how == "restored":
        follower.process.stop()
        errors.append(refused_start(follower.process))
        leader.process.cli(*rebuild)
    else:
        with pytest.raises(CommandFailed, match="--force"):
            leader.process.cli(*rebuild)
        leader.process.cli(*rebuild, "--force")
    for error in errors:
        assert "older" in error and "penumbra state rebuild" in error

    def in_doubt() -> bool:
        status, migration = fleet.ask("GET", "/v1/migrations/acme")
        return status == 200 and migration["health"]["sync"] == "unknown"

    eventually(in_doubt, "the shadowed migration is unknown")
    fleet.heal()
    wait_for_etcd(fleet, "ok")
    assert fleet.leader().migration()["verify"]["finished_at"] not in (None, before)
    assert fleet.leader().migration(how)["phase"] == "target_only"
    assert_served(fleet, how)
    for _ in ("target", "source"):
        fleet.change_primary("acme")
        fleet.assert_nothing_lost("acme")
