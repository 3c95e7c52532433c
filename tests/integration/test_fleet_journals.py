"""Pending writes outlive their leader. No test orders a repair. tests/sim/scenarios has the cases that wait."""

from __future__ import annotations

import pytest
from cassandra.cluster import NoHostAvailable
from fleet_sites import Fleet, fleet_fixture, new_fleet_fixture  # noqa: F401
from ledger import FULL_ROUNDS
from outage import Site, tables_fixture  # noqa: F401
from recovery import open_gates
from support import eventually
from tenants import rows

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def shared_fleet(new_fleet: Fleet) -> Fleet:
    new_fleet.start()
    new_fleet.begin(**dict.fromkeys(("busy", "stop", "kill9", "after", "listed", "schema"), "shadow_sync"))
    return new_fleet


def takes_sessions(site: Site) -> bool:
    try:
        site.connect().cluster.shutdown()
    except NoHostAvailable:
        return False
    return True


def leave_pending(fleet: Fleet, name: str, shadow: str) -> list[Site]:
    """Cuts the shadow off and sends every kind of write. Returns the proxies, the leader first."""
    fleet.cut(shadow)
    sites = fleet.by_role()
    eventually(lambda: takes_sessions(sites[1]), "the follower has noticed the loss, too")
    fleet.write(name, sites[1], FULL_ROUNDS)
    assert sites[0].migration(name)["owed"] > 0
    return sites


def verified(fleet: Fleet, name: str) -> dict:
    fleet.leader().cli("verify", name)
    return fleet.leader().migration(name)["verify"]


def test_every_proxy_shows_the_fleet(fleet: Fleet) -> None:
    leader = fleet.leader()
    roles = {site.process.contact_point: "leader" if site is leader else "follower" for site in fleet.sites}
    for site in fleet.sites:
        shown, metrics = site.get("/v1/fleet"), site.metrics()
        assert shown["term"] == leader.get("/v1/fleet")["term"] > 0
        assert shown["leader"] == leader.process.contact_point
        assert {each["address"]: each["role"] for each in shown["proxies"]} == roles
        assert (shown["journals"], shown["etcd"]["state"]) == ([], "ok")
        assert metrics["penumbra_fleet_leader"] == (site is leader)
        assert metrics["penumbra_fleet_members_lost"] == metrics["penumbra_fleet_journals_missing"] == 0


@pytest.mark.parametrize("stopped", [1, 3], ids=["leader", "whole_fleet"])
def test_an_orderly_restart_voids_no_verify(fleet: Fleet, stopped: int) -> None:
    before = verified(fleet, "busy")
    fleet.write("busy")
    for site in fleet.by_role()[:stopped]:
        site.process.stop()
    fleet.heal()
    assert fleet.leader().migration("busy")["verify"] == before
    assert {"verified", "in_step"} <= open_gates(fleet.ask, "busy", "shadow_sync")


@pytest.mark.parametrize("end", ["stop", "kill9"])
def test_a_failover_applies_the_journal_of_the_former_leader(fleet: Fleet, end: str) -> None:
    former, *_ = leave_pending(fleet, end, "target")
    getattr(former.process, end)()
    leader = fleet.leader()
    if end == "kill9":
        fleet.start()
    fleet.wait_for_journals()
    eventually(lambda: leader.health(end)["sync"] == "behind", "the leader knows the pending writes")
    fleet.cut("source")
    fleet.restore("target")
    assert fleet.leader().fail_over(end, "--force")[end]["moved"]
    fleet.assert_nothing_lost(end)


def test_a_journal_that_returns_after_a_failover_is_applied(fleet: Fleet) -> None:
    former, follower, _ = leave_pending(fleet, "after", "target")
    session, table = follower.connect(), f"{former.keyspace}.counts"
    key = f"tenant = '{fleet.ledgers['after'].tenant}' AND id = 0 AND c = 0"
    session.execute(f"UPDATE {table} SET v = v + 1 WHERE {key}")
    former.process.kill9()
    leader = fleet.leader()
    session.execute(f"UPDATE {table} SET v = v + 10 WHERE {key}")
    fleet.cut("source")
    fleet.restore("target")
    assert leader.fail_over("after", "--force")["after"]["verdict"] == "unknown"
    fleet.start()
    fleet.wait_for_journals()
    assert rows(session, f"SELECT v FROM {table} WHERE {key}") == [(11,)]
    fleet.assert_nothing_lost("after")


def test_the_at_risk_list_is_handed_over(fleet: Fleet) -> None:
    def listed() -> list[tuple[str, str]]:
        entries = fleet.leader().cli("at-risk", "list", "listed")["at_risk"]
        return [(each["table"], each["key"]) for each in entries]

    former = fleet.leader()
    session, key = former.connect(), f"tenant = '{fleet.ledgers['listed'].tenant}' AND id = 0 AND c = 0"
    former.relays["target"].set("mute")
    session.execute(f"UPDATE {former.keyspace}.counts SET v = v + 1 WHERE {key}")
    fleet.cut("target")
    fleet.cut("source")
    fleet.restore("target")
    former.fail_over("listed", "--force")
    before = eventually(listed, "the counter is listed")
    former.process.stop()
    fleet.wait_for_journals()
    assert listed() == before


def test_rejected_writes_and_pending_schema_changes_are_handed_over(fleet: Fleet) -> None:
    def rejected() -> list[str]:
        return [each["where"] for each in fleet.leader().get("/v1/set-aside")["set_aside"]]

    former = fleet.leader()
    session, target, table = former.connect(), former.connect("target"), f"{former.keyspace}.items"
    key = f"tenant = '{fleet.ledgers['schema'].tenant}' AND id = 0"
    session.execute(f"ALTER TABLE {table} ADD long text")
    target.execute(f"CREATE INDEX short_values ON {table} (long)")  # An index rejects values over 64 KiB.
    session.execute(f"UPDATE {table} SET long = '{'x' * 70_000}' WHERE {key} AND c = 0")
    before = eventually(rejected, "the target rejects the write", 60)
    target.execute(f"DROP INDEX {former.keyspace}.short_values")
    fleet.cut("target")
    session.execute(f"ALTER TABLE {table} ADD added int")
    session.execute(f"UPDATE {table} SET added = 1 WHERE {key} AND c = 1")
    former.process.stop()
    fleet.wait_for_journals()
    assert rejected() == before

    fleet.restore("target")
    eventually(lambda: fleet.leader().migration("schema")["owed"] == len(before), "only the rejected write is left")
    fleet.leader().cli("rejected", "retry")
    fleet.leader().process.settled()
    found = rows(target, f"SELECT long, added FROM {table} WHERE {key}")
    assert [(len(long or ""), added) for long, added in found] == [(70_000, None), (0, 1)]
