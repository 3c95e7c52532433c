"""The stored state of a single proxy: restart, backup, restore and rebuild. tests/stored has earlier releases."""

from __future__ import annotations

import os
import shutil
import signal
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import support
from far_link import far_link
from load import TABLE, Load
from members import Etcd
from support import CassandraCluster, CommandFailed, Penumbra, eventually
from test_phases import assert_equal, bring_to, change, create, phase_of


class Single(Penumbra):
    place: tuple[str, ...] = ()

    def serve_flags(self) -> list[str]:
        flags = super().serve_flags()
        at = flags.index("--state")
        return [*flags[:at], *self.place, *flags[at + 2 :]]


@pytest.fixture
def etcd(tmp_path: Path) -> Iterator[Etcd]:
    server = Etcd(tmp_path, f"{support.NET}.6").start()
    yield server
    server.kill()


@pytest.fixture(params=["directory", "etcd"])
def proxy(
    request: pytest.FixtureRequest, tmp_path: Path, keyspace: str, source: CassandraCluster, target: CassandraCluster
) -> Iterator[Single]:
    for session in request.getfixturevalue("both"):
        session.execute(TABLE.replace("{ks}", keyspace), timeout=60)
    process = Single(tmp_path / "proxy", source.contact_point, target.contact_point)
    process.place = ("--state", str(process.state))
    if request.param == "etcd":
        address = request.getfixturevalue("etcd").address
        process.place = ("--state", f"etcd://{address}/single", "--data", str(process.state))
    yield process
    process.kill9()


@pytest.mark.parametrize("proxy", ["etcd"], indirect=True)
def test_etcds_password_rotates_without_a_restart(proxy: Single, etcd: Etcd, keyspace: str, tmp_path: Path) -> None:
    etcd.call("auth/user/add", name="root", password="first")
    etcd.call("auth/user/grant", user="root", role="root")
    assert "error" not in etcd.call("auth/enable")
    file = tmp_path / "password"
    file.touch(0o600)
    file.write_text("first")
    proxy.place += ("--state-user", "root", "--state-password-file", str(file))
    create(proxy.start(), "before", uuid.uuid4(), keyspace)

    file.write_text("second")
    os.kill(proxy.pid, signal.SIGHUP)
    eventually(lambda: "settings read again" in proxy.log.read_text(), "the file is read again")
    create(proxy, "between", uuid.uuid4(), keyspace)

    token = etcd.call("auth/authenticate", name="root", password="first")["token"]
    assert "error" not in etcd.call("auth/user/changepw", token, name="root", password="second")
    assert "error" in etcd.call("auth/authenticate", name="root", password="first")
    create(proxy, "after", uuid.uuid4(), keyspace)
    proxy.kill9()
    proxy.start()
    assert [phase_of(proxy, name) for name in ("before", "between", "after")] == ["source_only"] * 3


@pytest.mark.slow
@pytest.mark.parametrize("proxy", ["etcd"], indirect=True)
def test_an_emptied_etcd_returns_no_tenant(proxy: Single, etcd: Etcd, keyspace: str, tmp_path: Path) -> None:
    backup = str(tmp_path / "backup")
    create(proxy.start(), "acme", uuid.uuid4(), keyspace)
    assert "saved 1 migration" in proxy.cli("state", "backup", *proxy.place, "--to", backup)
    bring_to(proxy, "acme", "target_primary")
    proxy.stop()
    etcd.kill()
    shutil.rmtree(tmp_path / "etcd")
    etcd.start()

    with pytest.raises(AssertionError, match=r"is older .* `penumbra state rebuild"):
        proxy.start()
    restore = ("state", "restore", *proxy.place, "--from", backup, "--force")
    with pytest.raises(CommandFailed, match="that they left: acme"):
        proxy.cli(*restore)
    assert "1 unknown" in proxy.cli("state", "rebuild", *proxy.place)
    assert phase_of(proxy.start(), "acme") == "target_primary"
    proxy.stop()
    proxy.cli(*restore, "--allow-rollback")
    assert phase_of(proxy.start(), "acme") == "source_only"


STORED_PROGRESS = ("done", "total", "rows", "rows_per_second", "seconds_left", "waits")


def stored(proxy: Single) -> list[Any]:
    found = []
    for table, members in {
        "migrations": ("name", "phase", "epoch", "copy", "verify", "last_switch"),
        "jobs": ("id", "kind", "state", "migration", "progress", "pace"),
        "audit": ("at", "migration", "command", "outcome", "epoch"),
    }.items():
        status, body = proxy.http("GET", f"/v1/{table}")
        assert status == 200, body
        (records,) = (value for value in body.values() if isinstance(value, list))
        assert records
        for record in records if table == "jobs" else ():
            record["progress"] = {member: record["progress"][member] for member in STORED_PROGRESS}
        found.append([{member: record[member] for member in members} for record in records])
    return found


@pytest.mark.slow
def test_a_restart_keeps_migrations_jobs_and_audit(proxy: Single, keyspace: str) -> None:
    create(proxy.start(), "acme", uuid.uuid4(), keyspace)
    bring_to(proxy, "acme", "target_primary")
    written = stored(proxy)
    assert stored(proxy.restart()) == written
    change(proxy, "acme", "reverse")


@pytest.mark.slow
def test_unverified_migrations_are_verified_after_a_restart(
    proxy: Single, keyspace: str, connect: Callable[..., Any]
) -> None:
    tenants = {phase: uuid.uuid4() for phase in ("shadow_async", "shadow_sync", "target_primary", "target_only")}
    with Load(connect(proxy.start()), keyspace, tenants.values()) as load:
        load.more(200)
    for phase, tenant in tenants.items():
        create(proxy, phase, tenant, keyspace)
        bring_to(proxy, phase, phase)
    session = connect(proxy.restart())
    for phase, tenant in tenants.items():
        assert phase_of(proxy, phase) == phase
        assert not load.wrong_on(session, tenant)
        if phase != "target_only":
            path = f"/v1/migrations/{phase}"
            eventually(lambda path=path: proxy.http("GET", path)[1]["health"]["sync"] == "in_step", "the proof", 60)


def test_a_copy_resumes_after_a_kill(proxy: Single, keyspace: str, connect: Callable[..., Any]) -> None:
    tenant = uuid.uuid4()
    with Load(connect(proxy.start()), keyspace, [tenant]) as load:
        load.more(200)
    create(proxy, "acme", tenant, keyspace)
    change(proxy, "acme", "switch", "--to", "shadow_async")
    job = f"/v1/jobs/{proxy.cli('copy', 'acme', '--rate', '1', '--detach', '-o', 'json')['id']}"
    proxy.kill9()
    resumed = proxy.start().http("GET", job)[1]
    assert (resumed["state"], resumed["pace"]["rows_per_second"]) == ("running", 1)
    eventually(lambda: proxy.http("POST", f"{job}/pace", {"rows_per_second": 0})[0] == 200, "the copy runs")
    eventually(lambda: proxy.http("GET", job)[1]["state"] == "done", "the copy ends")


@pytest.mark.slow
@pytest.mark.parametrize("proxy", ["directory"], indirect=True)
def test_pending_writes_are_replayed_after_a_restart(proxy: Single, keyspace, connect, source, target) -> None:
    tenant = uuid.uuid4()
    with far_link(f"{support.NET}.12:9042", target.contact_point, 0) as link:
        proxy.flags = ("--target", link.listen)
        create(proxy.start(), "acme", tenant, keyspace)
        bring_to(proxy, "acme", "shadow_sync")
        session = connect(proxy)
        link.set(None)
        with Load(session, keyspace, [tenant]) as load:
            load.more(200)
        proxy.stop()
    proxy.flags = ()
    assert proxy.cli("journal", "dump", *proxy.place).count("\n") > 20
    assert_equal(proxy.start(), source, target, keyspace, tenant)
    assert not load.wrong_on(connect(target), tenant)


@pytest.mark.slow
def test_a_pending_schema_change_is_applied_after_a_restart(proxy: Single, keyspace, connect, target) -> None:
    tables = f"SELECT table_name FROM system_schema.tables WHERE keyspace_name = '{keyspace}'"
    on_target = connect(target)
    with far_link(f"{support.NET}.12:9042", target.contact_point, 0) as link:
        proxy.flags = ("--target", link.listen)
        create(proxy.start(), "acme", uuid.uuid4(), keyspace)
        bring_to(proxy, "acme", "shadow_sync")
        session = connect(proxy)
        link.set(None)
        session.execute(f"CREATE TABLE {keyspace}.added (tenant_id uuid PRIMARY KEY, n int)", timeout=60)
        proxy.stop()
        assert ("added",) not in list(on_target.execute(tables))
        link.set(0)
        proxy.start()
        eventually(lambda: ("added",) in list(on_target.execute(tables)), "the table on the target", 60)


@pytest.mark.slow
@pytest.mark.parametrize("proxy", ["directory"], indirect=True)
def test_a_backup_replaces_a_lost_directory(proxy: Single, keyspace, connect, tmp_path: Path) -> None:
    tenants = {phase: uuid.uuid4() for phase in ("shadow_sync", "target_primary", "target_only")}
    backup = str(tmp_path / "backup")
    with Load(connect(proxy.start()), keyspace, tenants.values()) as load:
        load.more(200)
    for phase, tenant in tenants.items():
        create(proxy, phase, tenant, keyspace)
        bring_to(proxy, phase, phase)
    proxy.cli("state", "backup", *proxy.place, "--to", backup)
    proxy.stop()
    shutil.rmtree(proxy.state)
    assert "restored 3 migrations" in proxy.cli("state", "restore", *proxy.place, "--from", backup)
    session = connect(proxy.start())
    for phase, tenant in tenants.items():
        path = f"/v1/migrations/{phase}"
        eventually(lambda path=path: proxy.http("GET", path)[1]["health"]["served"], "the phase is confirmed", 60)
        assert phase_of(proxy, phase) == phase
        assert not load.wrong_on(session, tenant)
