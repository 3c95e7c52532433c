"""The present program opens what each release stored, before real clusters that are equal to the recorded ones."""

from __future__ import annotations

import contextlib
import itertools
import os
import signal
import socket
import struct
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import recording
from recording import KEYSPACE, Json, Node, Penumbra, Site, eventually, support

# The undo entries get older with each run. A follow-up of a write would otherwise take 30 s.
FLAGS = (*recording.FLAGS, "--undo.retention", "7300d", "--late-writes", "1s")
VERIFIED = ("in_step", "behind")
UNVERIFIED = ("copying", "copied", "differs")
MIGRATION = ("name", "tenants", "tables", "phase", "epoch", "created_at", "shadow_since", "last_switch")


def archives(*kinds: str) -> pytest.MarkDecorator:
    found = sorted(path for kind in kinds for path in recording.HERE.glob(f"*/{kind}.tar.xz"))
    return pytest.mark.parametrize("archive", found, ids=lambda path: f"{path.parent.name}-{path.name.split('.')[0]}")


@pytest.fixture(scope="session")
def nodes() -> Iterator[dict[str, Node]]:
    with recording.two_nodes() as both:
        yield both


@pytest.fixture
def stored(archive: Path, tmp_path: Path) -> Json:
    return recording.unpack(archive, tmp_path)


@pytest.fixture
def site(stored: Json, nodes: dict[str, Node], tmp_path: Path) -> Iterator[Site]:
    with recording.site(stored["kind"], tmp_path, nodes, FLAGS) as made:
        if made.etcd:
            recording.write_keys(made.etcd, stored["etcd"])
        yield made
        print(made.logs())


def as_recorded(present: Json, recorded: Json) -> Json:
    """Leaves out the members that the release did not show."""
    if isinstance(present, dict) and isinstance(recorded, dict):
        return {name: as_recorded(present[name], recorded[name]) for name in recorded.keys() & present.keys()}
    if isinstance(present, list) and isinstance(recorded, list) and len(present) == len(recorded):
        return [as_recorded(*pair) for pair in zip(present, recorded, strict=True)]
    return present


def assert_shows(present: Json, recorded: Json, *members: str) -> None:
    """Compares those of the members that the release had, or all of them."""
    expected = {name: recorded[name] for name in members or recorded if name in recorded}
    assert expected
    assert as_recorded(present, expected) == expected


def assert_keeps_audit(present: list[Json], recorded: list[Json]) -> None:
    """The log has the newest entry first, and the start may have added some."""
    assert recorded
    for kept, entry in zip(present[-len(recorded) :], recorded, strict=True):
        assert_shows(kept, entry)


def sync_of(site: Site, name: str) -> str:
    return site.get(f"migrations/{name}")["health"]["sync"]


def assert_state_is_whole(site: Site, shown: Json) -> None:
    """Requires that the target is cut off, so that no job or replay has changed anything."""
    names = [one["name"] for one in shown["migrations"]]
    assert [one["name"] for one in site.get("migrations")["migrations"]] == names
    for migration in shown["migrations"]:
        name = migration["name"]
        present = site.get(f"migrations/{name}")
        assert_shows(present, migration, *MIGRATION)
        if name != "copying":
            assert_shows(present, migration, "copy")
        assert_shows(present["verify"], migration["verify"], "state", "rows", "differences", "finished_at", "error")
        # A crash outdates a verify, but nothing makes one valid again.
        assert present["verify"]["outdated"] or not migration["verify"].get("outdated")
        assert_keeps_audit(site.get(f"migrations/{name}/audit")["audit"], shown["audit"][name])
    if "whole_audit" in shown:
        assert_keeps_audit(site.get("audit")["audit"], shown["whole_audit"])
    for job in shown["jobs"]:
        present = site.get(f"jobs/{job['id']}")
        assert_shows(present, job, "id", "kind", "state", "migration", "pace", "repair", "started_at", "finished_at")
        if job["state"] != "running":
            assert_shows(present["progress"], job["progress"], "done", "total", "rows", "seconds_left", "waits")
            assert_shows(present, job, "result")
    for rollout in shown.get("rollouts", ()):
        members = ("state", "until", "created_at", "waves_total", "waves_done", "migrations_total", "migrations_done")
        assert_shows(site.get(f"rollouts/{rollout['id']}"), rollout, *members)
    for name in UNVERIFIED:
        assert sync_of(site, name) not in VERIFIED, f"{name} has got a proof"

    (rejected,) = site.get("set-aside")["set_aside"]
    assert_shows(rejected, shown["set_aside"][0], "entry", "migration", "cluster", "written_at", "reason", "where")
    if "undo" in shown:
        assert "only on the target" in str(shown["undo"])
        assert_shows(site.get("migrations/pending/undo"), shown["undo"], "entries")


def execute_by_id(proxy: Penumbra, statement: bytes) -> bytes:
    """Returns the body of the result. A driver would hide that the proxy has forgotten the statement."""
    host, port = proxy.contact_point.split(":")
    startup = b"\0\1\0\x0bCQL_VERSION\0\x053.0.0"
    execute = struct.pack(">H", len(statement)) + statement + b"\0\1\0"  # at ONE, without values
    with socket.create_connection((host, int(port)), 30) as connection, connection.makefile("rb") as answers:
        for opcode, body, expected in ((0x01, startup, 0x02), (0x0A, execute, 0x08)):
            connection.sendall(struct.pack(">BBhBI", 4, 0, 0, opcode, len(body)) + body)
            answered, length = struct.unpack(">4xBI", answers.read(9))
            answer = answers.read(length)
            assert answered == expected, answer
    return answer


def values(rows: list[Json], *tenants: str) -> Json:
    return {(row["tenant"], row["id"]): row["v"] for row in rows if row["tenant"] in tenants}


def assert_serves(proxy: Penumbra, recorded: Json) -> None:
    """An application reads each recorded row of its primary."""
    phases = {one["name"]: one["phase"] for one in recorded["shown"]["migrations"]}
    client = recording.connect(proxy.contact_point)
    with client.cluster:
        for side, content in recorded["clusters"].items():
            for table, rows in content["rows"].items():
                select = f"SELECT v FROM {KEYSPACE}.{table} WHERE tenant = %(tenant)s AND id = %(id)s"
                for row in rows:
                    if phases.get(row["tenant"], "").startswith("target") == (side == "target"):
                        assert client.execute(select, row).all() == [(row["v"],)], f"{table} {row}"


def assert_target_catches_up(site: Site, stored: Json, nodes: dict[str, Node]) -> None:
    target = nodes["target"]
    recorded = {side: content["rows"] for side, content in stored["clusters"].items()}
    eventually(lambda: set(target.tables()) == set(recorded["source"]), "the schema change arrives", 90, 0.2)
    eventually(lambda: site.pending_writes() == 0, "the pending writes arrive", 90, 0.2)
    for table in recorded["source"].keys() - {"notes"}:
        expected = values(recorded["source"][table], "pending")
        assert values(recorded["target"].get(table, []), "pending") != expected, f"no write of {table} was pending"
        assert values(target.rows(table), "pending") == expected
    originals, copies = (
        {row["id"]: row for row in rows if row["tenant"] == "pending"}
        for rows in (recorded["source"]["items"], target.rows("items"))
    )
    assert {key: row["written_at"] for key, row in copies.items()} == {
        key: row["written_at"] for key, row in originals.items()
    }
    assert copies[12]["expires_at"] == pytest.approx(originals[12]["expires_at"], abs=5)

    (copy,) = (job for job in stored["shown"]["jobs"] if job["migration"] == "copying")
    assert copy["state"] == "running"
    if "pace" in copy:  # The first release had the limit only in its settings.
        pace = (f"/v1/jobs/{copy['id']}/pace", {"rows_per_second": 0})
        eventually(lambda: site.proxies[0].http("POST", *pace)[0] == 200, "the copy resumes", 60)
    site.finished(copy["id"])
    assert values(target.rows("items"), "copying") == values(recorded["source"]["items"], "copying")


def finish_rollout(site: Site, path: str) -> None:
    def is_done() -> bool:
        # The rollout limits its verify to one row a second too. A job that has just ended refuses the request.
        for job in site.get("jobs?migration=copying&state=running")["jobs"]:
            site.proxies[0].http("POST", f"/v1/jobs/{job['id']}/pace", {"rows_per_second": 0})
        return site.get(path)["state"] == "done"

    site.ask("POST", f"{path}/resume")
    eventually(is_done, "the rollout ends", 60, 0.2)
    assert site.get("migrations/copying")["phase"] == "shadow_sync"


@archives("directory", "etcd", "fleet")
def test_the_work_of_a_release_goes_on(site: Site, stored: Json, nodes: dict[str, Node]) -> None:
    recording.load_both(nodes, stored["clusters"])
    site.link.set(None)
    site.start()
    assert_state_is_whole(site, stored["shown"])
    if stored["kind"] == "directory":
        for migration in stored["shown"]["migrations"]:
            assert_shows(site.get(f"migrations/{migration['name']}"), migration, "verify")
        assert [sync_of(site, name) in VERIFIED for name in ("pending", "moved")] == [True, True], "a proof is lost"
    if prepared := stored.get("prepared"):
        assert prepared["value"].encode() in execute_by_id(site.proxies[0], bytes.fromhex(prepared["id"]))

    site.link.set(0)
    assert_target_catches_up(site, stored, nodes)
    assert_serves(site.proxies[-1], stored)
    for rollout in stored["shown"].get("rollouts", ()):
        if rollout["state"] == "paused":
            finish_rollout(site, f"rollouts/{rollout['id']}")

    nodes["target"].session.execute(f"DROP INDEX {KEYSPACE}.short_notes")
    assert len(site.ask("POST", "set-aside/retry", {})["done"]) == 1
    notes = values(stored["clusters"]["source"]["rows"]["notes"], "rejected")
    eventually(lambda: values(nodes["target"].rows("notes"), "rejected") == notes, "the rejected write arrives", 60)

    for name in ("copied", "pending", "moved"):
        eventually(lambda name=name: sync_of(site, name) == "in_step", f"Penumbra verifies {name}", 90, 0.2)
    assert sync_of(site, "differs") not in VERIFIED
    site.change("moved", "reverse")
    assert site.run("pending", "verify")["result"]["differences"] == 0


@pytest.fixture(scope="session")
def killer(tmp_path_factory: pytest.TempPathFactory) -> Path:
    library = tmp_path_factory.mktemp("killer") / "kill_at_sync.so"
    source = recording.HERE / "kill_at_sync.c"
    subprocess.run(["cc", "-std=gnu23", "-shared", "-fPIC", "-o", library, source], check=True)
    return library


def is_killed_while_it_starts(proxy: Penumbra, killer: Path, sync: int) -> bool:
    """A process that serves before that sync is killed then."""
    environment = os.environ | {"LD_PRELOAD": str(killer), "KILL_AT_SYNC": str(sync)}
    with proxy.log.open("ab") as log:
        process = subprocess.Popen([support.binary(), "serve", *proxy.serve_flags()], stderr=log, env=environment)

    def serves() -> bool:
        with contextlib.suppress(OSError):
            return proxy.http("GET", "/v1/migrations")[0] == 200
        return False

    try:
        eventually(lambda: process.poll() is not None or serves(), "the start ends", 60)
        assert process.poll() in (None, -signal.SIGKILL)
        return process.poll() is not None
    finally:
        process.kill()
        process.wait()


@pytest.mark.timeout(900)
@archives("directory", "etcd")
def test_kills_during_the_first_start_lose_nothing(
    site: Site, stored: Json, nodes: dict[str, Node], killer: Path
) -> None:
    """Each start is killed one sync later than the one before, and finds what that one has left."""
    recording.load_both(nodes, stored["clusters"])
    site.link.set(None)
    survived = next(sync for sync in itertools.count(1) if not is_killed_while_it_starts(site.proxies[0], killer, sync))
    assert survived > 1
    site.start()
    assert_state_is_whole(site, stored["shown"])
    site.link.set(0)
    assert_target_catches_up(site, stored, nodes)
    assert_serves(site.proxies[0], stored)


@archives("backup")
def test_a_backup_is_restored(site: Site, stored: Json, nodes: dict[str, Node], tmp_path: Path) -> None:
    (proxy,) = site.proxies
    migrations = stored["shown"]["migrations"]
    recording.load_both(nodes, stored["clusters"])
    restored = proxy.cli("state", "restore", "--state", str(proxy.state), "--from", str(tmp_path / "backup"))
    assert f"restored {len(migrations)} migrations" in restored
    site.start()
    for migration in migrations:
        path = f"migrations/{migration['name']}"
        # The clusters have no record of an earlier release's state.
        assert site.get(path)["health"]["served"] == (migration["phase"] == "target_only")
        proxy.cli("switch", migration["name"], "--to", migration["phase"], "--force", "--reason", "restored")
        assert site.get(path)["health"]["served"]
        assert_shows(site.get(path), migration, "tenants", "tables", "phase", "created_at")
    proxy.cli("migration", "create", "unmoved", "--rest")
    proxy.cli("switch", "unmoved", "--to", "source_only", "--force", "--reason", "restored")
    assert_keeps_audit(site.get("audit")["audit"], stored["shown"]["whole_audit"])
    assert_serves(proxy, stored)


@archives("scylla")
def test_the_tombstone_modes_that_a_release_changed_are_restored(
    site: Site, stored: Json, nodes: dict[str, Node]
) -> None:
    recording.load_both(nodes, stored["clusters"])
    assert all("timeout" in mode for mode in site.tombstone_modes().values())
    for contact_point in site.contact_points.values():
        session = recording.connect(contact_point)
        with session.cluster:
            session.execute(f"ALTER TABLE {KEYSPACE}.altered WITH tombstone_gc = {{'mode': 'disabled'}}")
    altered = {table: mode for table, mode in site.tombstone_modes().items() if table.endswith(".altered")}
    assert all("disabled" in mode for mode in altered.values())

    site.start()
    eventually(lambda: site.tombstone_modes() == stored["tombstone_modes"] | altered, "the modes are restored", 60)
    eventually(lambda: all(one["check"] != "suspended" for one in site.get("check")["checks"]), "nothing is suspended")
    assert site.tombstone_modes() == stored["tombstone_modes"] | altered
