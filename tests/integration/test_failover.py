"""The primary is lost, in both directions. The application's own reads judge each test, before any repair."""

from __future__ import annotations

import os
import pty
import subprocess
import time
from collections.abc import Callable

import pytest
from ledger import OUTAGE_ERRORS, SCRIPTS, writing
from outage import (
    PHASE_ON,
    by_name,
    either_cluster,
    start_site_fixture,  # noqa: F401
    tables_fixture,  # noqa: F401
    wait_for_writes,
)
from support import binary, eventually
from tenants import failure, rows


@either_cluster
@pytest.mark.parametrize("crash", [False, True], ids=["running", "proxy_killed"])
@pytest.mark.slow
def test_pending_writes_of_every_kind_survive(start_site, crash) -> None:
    site = start_site()
    session = site.connect()
    ledger = site.tenant(session)
    with site.only_in_the_journal():
        ledger.write(session)
        assert {loss.key.script for loss in ledger.losses(site.connect(site.survivor))} == set(SCRIPTS)
        if crash:
            site.process.kill9()
            site.relays[site.lost].set("cut")
            site.relays[site.survivor].set("open")
            site.process.start()

    moved = site.fail_over("acme")["acme"]
    assert (moved["moved"], moved["to"], moved["at_risk"]) == (True, PHASE_ON[site.survivor], 0)
    assert moved["pending"] > 0
    if crash:  # The failover is stored, and no effect is applied twice.
        site.process.kill9()
        site.process.start()
        session = site.connect()
    assert not ledger.losses(session)
    assert site.get("/v1/at-risk")["at_risk"] == []
    ledger.write(session, 1)
    assert not ledger.losses(session)

    site.restore(site.lost)
    site.process.settled()
    assert not ledger.losses(session)
    assert not ledger.losses(site.connect(site.lost))
    site.switch_back()
    assert site.health()["failed_over_at"] is None
    ledger.write(session, 1)
    assert not ledger.losses(session)
    site.assert_equal(ledger)


@pytest.mark.slow
@either_cluster
def test_a_write_over_several_migrations_is_applied_once(start_site) -> None:
    site = start_site()
    session = site.connect()
    tenants = tuple(site.tenant(session, name).tenant for name in ("acme", "birch"))
    session.set_keyspace(site.keyspace)
    changes = {"UNLOGGED": "items SET l = l + [7]", "COUNTER": "counts SET v = v + 7"}
    with site.only_in_the_journal():
        for kind, change in changes.items():
            each = (f"UPDATE {change} WHERE tenant = '{tenant}' AND id = -1 AND c = 0;" for tenant in tenants)
            session.execute(f"BEGIN {kind} BATCH {' '.join(each)} APPLY BATCH")
        session.execute(f"UPDATE counts SET v = v + 7 WHERE tenant IN {tenants} AND id = -1 AND c = 1")
    assert [each["moved"] for each in site.fail_over("--all").values()] == [True, True]
    for tenant in tenants:
        where = f"WHERE tenant = '{tenant}' AND id = -1"
        assert rows(session, f"SELECT l FROM items {where}") == [([7],)]
        assert rows(session, f"SELECT c, v FROM counts {where}") == [(0, 7), (1, 7)]
    assert site.get("/v1/at-risk")["at_risk"] == []


@pytest.mark.slow
@either_cluster
def test_a_silent_primary_under_load_and_its_late_answers(start_site) -> None:
    site = start_site()
    session = site.connect()
    ledgers = [site.tenant(session, name) for name in ("acme", "birch")]
    key = f"tenant = '{ledgers[0].tenant}' AND id = 0 AND c = 0"
    with writing(session, ledgers):
        wait_for_writes(ledgers, 10)
        site.relays[site.lost].set("stall")
        late = session.execute_async(f"UPDATE {site.keyspace}.items SET v = 1 WHERE {key} IF v = null")
        # The proxy answers this itself on the same connection, so it has read the write by then.
        session.execute(f"USE {site.keyspace}")
        began = time.monotonic()
        # The lists that are being changed may be at risk.
        assert [each["moved"] for each in site.fail_over("--all", "--force").values()] == [True, True]
        assert time.monotonic() - began < 2, "the command waited for the silent cluster"
        site.restore(site.lost)
        with pytest.raises(OUTAGE_ERRORS):
            late.result()
        wait_for_writes(ledgers, 10)
    for ledger in ledgers:
        assert not ledger.losses(session)
    site.switch_back()
    assert not ledgers[0].losses(session)
    site.assert_equal(ledgers[0])


@pytest.mark.slow
@pytest.mark.parametrize(("lost", "link"), [("source", "deaf"), ("source", "mute"), ("target", "deaf")])
def test_writes_at_risk_are_counted_before_and_listed_after(start_site, link) -> None:
    """A mute shadow applies a write and a deaf one does not. The proxy cannot tell them apart."""
    site = start_site("--shadow-timeout", "500ms")
    session = site.connect()
    ledger = site.tenant(session)
    table, key = f"{site.keyspace}.counts", f"tenant = '{ledger.tenant}' AND id = 0 AND c = 7"
    session.execute(f"UPDATE {table} SET v = v + 1 WHERE {key}")
    site.wait_in_step()
    site.relays[site.survivor].set(link)
    session.execute(f"UPDATE {table} SET v = v + 10 WHERE {key}")
    with site.only_in_the_journal():
        ledger.write(session, 1)
        eventually(lambda: site.health()["at_risk"] == 1, "one write is at risk")
    refused = by_name(failure(site.process, "failover", "acme", "--to", site.survivor))["acme"]
    assert (refused["verdict"], refused["at_risk"], refused["moved"]) == ("at_risk", 1, False)
    assert site.get("/v1/at-risk")["at_risk"] == []

    assert site.fail_over("acme", "--force")["acme"]["may_have_lost"]
    assert not ledger.losses(session)
    assert rows(session, f"SELECT v FROM {table} WHERE {key}") == [(11 if link == "mute" else 1,)]
    site.process.restart()
    (listed,) = site.cli("at-risk", "list", "acme")["at_risk"]
    assert (listed["migration"], listed["cluster"], listed["table"]) == ("acme", site.survivor, table)
    assert listed["key"].replace("'", "") == f"tenant={ledger.tenant}, id=0, c=7"
    assert site.health()["at_risk_listed"] == 1 and site.health()["unsafe_failover"]
    if link == "mute":
        assert site.cli("at-risk", "drop", "acme")["done"] == 1
        assert site.get("/v1/at-risk") == {"at_risk": [], "failovers": []}
        return

    site.restore(site.lost)  # Only this cluster has the increment. The undo log must keep it.
    site.process.settled()
    # Earlier tests truncate the table. `--all` then keeps a value of the target, which may be from an earlier move.
    (saved,) = site.cli("undo", "list", "acme")["entries"]
    site.cli("undo", "restore", "acme", *(["--all"] if site.lost == "source" else ["--entry", str(saved["entry"])]))
    session = site.connect()
    assert rows(session, f"SELECT v FROM {table} WHERE {key}") == [(11,)]
    assert not ledger.losses(session)


@pytest.mark.slow
@pytest.mark.parametrize("lost", ["source"])
def test_a_yes_on_a_terminal_holds_only_for_the_phase_that_was_shown(start_site, lost) -> None:
    site = start_site()
    site.tenant(site.connect())
    site.connect(site.survivor).execute(f"TRUNCATE {site.keyspace}.items")

    def fail_over(before_the_answer: Callable[[], object]) -> subprocess.Popen[str]:
        keyboard, terminal = pty.openpty()
        command = [binary(), "failover", "acme", "--to", site.survivor, "--admin", site.process.admin]
        with subprocess.Popen(command, stdin=terminal, stderr=subprocess.PIPE, text=True) as process:
            os.close(terminal)
            try:
                assert any("may lose acknowledged writes" in line for line in process.stderr)
                before_the_answer()
                os.write(keyboard, b"yes\n")
                process.wait(30)
            finally:
                os.close(keyboard)
        return process

    assert fail_over(lambda: site.cli("switch", "acme", "--to", "shadow_async")).returncode == 1
    assert site.migration()["phase"] == "shadow_async"
    assert fail_over(lambda: None).returncode == 0
    assert "may have lost writes" in site.process.cli("status")


@pytest.mark.slow
@either_cluster
def test_a_dry_run_and_tenants_that_the_survivor_does_not_hold(start_site, lost) -> None:
    site = start_site()
    session = site.connect()
    safe, pending = site.tenant(session, "eu-safe"), site.tenant(session, "eu-pending")
    there = site.tenant(session, "there", PHASE_ON[site.survivor])
    phases = ("source_only", "shadow_async") if lost == "source" else ("target_only",)
    absent = {phase: site.tenant(session, phase, phase) for phase in phases}
    with site.only_in_the_journal():
        pending.write(session, 1)
        assert site.process.http("POST", "/v1/failover", {"to": site.survivor, "all": True})[0] == 503

    def routes() -> dict[str, tuple]:
        return {name: (each["phase"], each["epoch"]) for name, each in by_name(site.get("/v1/migrations")).items()}

    before = routes()
    plan = by_name(failure(site.process, "failover", "--all", "--to", site.survivor, "--dry-run"))
    expected = {"eu-safe": "safe", "eu-pending": "pending", "there": "already"} | dict.fromkeys(absent, "not_copied")
    assert {name: each["verdict"] for name, each in plan.items()} == expected
    assert set(site.fail_over("eu-*", "--dry-run")) == {"eu-safe", "eu-pending"}
    assert set(site.fail_over(safe.tenant, "--dry-run")) == {"eu-safe"}
    assert site.process.http("POST", "/v1/failover", {"to": site.survivor, "migrations": ["eu-*", "us-*"]})[0] == 404
    assert site.process.http("POST", "/v1/failover", {"to": site.survivor})[0] == 400
    assert routes() == before

    done = failure(site.process, "failover", "--all", "--to", site.survivor)
    assert routes() == before | dict.fromkeys(("eu-safe", "eu-pending"), (PHASE_ON[site.survivor], done["epoch"]))
    for ledger in (safe, pending, there):
        assert not ledger.losses(session)
    for name, ledger in absent.items():
        with pytest.raises(OUTAGE_ERRORS):
            ledger.read(session)
        with pytest.raises(OUTAGE_ERRORS):
            ledger.write(session, 1)
        assert site.health(name)["severity"] == "down"
    with pytest.raises(OUTAGE_ERRORS):  # A scan would lack the absent tenants' rows.
        rows(session, f"SELECT id FROM {site.keyspace}.items")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lost", "commands", "phase"),
    [
        ("target", ["cancel acme"], "source_only"),
        ("target", ["reverse acme", "cancel acme"], "source_only"),
        ("source", ["switch acme --to target_primary", "complete acme"], "target_only"),
    ],
    ids=["cancel", "reverse_cancel", "switch_complete"],
)
def test_no_command_discards_writes_for_the_cluster_that_stays(start_site, commands, phase) -> None:
    site = start_site("--replay.writes-per-second", "20")  # A slow replay stands for a long backlog.
    session = site.connect()
    ledger = site.tenant(session)
    with site.only_in_the_journal():
        ledger.write(session)
    assert site.migration()["owed"] > 0
    for command in commands:
        site.cli(*command.split(), "--force", "--reason", "the cluster is lost")
    assert site.migration()["phase"] == phase
    assert not ledger.losses(session)


@pytest.mark.slow
@either_cluster
def test_health_follows_an_outage_until_the_cluster_is_retired(start_site, lost) -> None:
    site = start_site()
    session = site.connect()
    ledger = site.tenant(session)

    def expect(**wanted) -> None:
        for health in (site.health(), by_name(site.cli("status"))["acme"]["health"]):
            assert {name: health[name] for name in wanted} == wanted
        metrics = site.metrics()
        assert metrics['penumbra_migration_served{migration="acme"}'] == wanted["served"]
        assert metrics[f'penumbra_migration_sync{{migration="acme",state="{wanted["sync"]}"}}'] == 1

    expect(served=True, sync="in_step", rpo_seconds=0, at_risk=0, client_errors=0, severity="ok")
    with site.only_in_the_journal():
        began = time.monotonic()
        ledger.write(session, 1)
        eventually(lambda: site.health()["rpo_seconds"] >= 1, "the RPO grows")
        assert site.health()["rpo_seconds"] <= time.monotonic() - began + 1
        expect(served=True, sync="behind", at_risk=0, client_errors=0)
    with pytest.raises(OUTAGE_ERRORS):
        ledger.read(session)
    eventually(lambda: site.health()["client_errors"] == 1, "the client's error is counted")
    command = f"penumbra failover acme --to {site.survivor}"
    expect(served=False, sync="behind", severity="down", next_action="failover", next_command=command)
    assert site.health()["summary"] in site.process.cli("status")
    assert site.process.http("POST", f"/v1/clusters/{lost}/retire", {})[0] == 409

    site.cli(*command.split()[1:])
    ledger.write(session, 1)
    expect(served=True, sync="behind")
    assert site.health()["failed_over_at"]
    assert site.metrics()['penumbra_failovers_total{trigger="operator"}'] == 1
    # Nothing has compared a lost source with the target since the failover.
    retire = ["cluster", "retire", lost, *(["--force", "--reason", "it is lost"] if lost == "source" else [])]
    assert site.cli(*retire, "--dry-run")["migrations"] == ["acme"]
    assert site.migration()["owed"] > 0

    site.cli(*retire)
    site.process.restart()
    session = site.connect()
    ledger.write(session, 1)
    assert not ledger.losses(session)
    expect(served=True, sync="none", rpo_seconds=None)
    status = site.cli("status")
    assert (status["clusters"][lost]["state"], status["journal"]["owed"]) == ("retired", 0)
    assert site.migration()["phase"] == f"{site.survivor}_only"
    assert site.metrics()[f'penumbra_cluster_retired{{cluster="{lost}"}}'] == 1
    assert "is down" not in site.process.cli("status")
