"""Many tenants by one command, and a rehearsal with one that does not exist."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import time
import uuid

import pytest
import support
from support import CommandFailed, eventually

TENANTS = [uuid.UUID(int=0xACE0 + i) for i in range(4)]
LEFTOVERS = "SELECT keyspace_name FROM system_schema.keyspaces"


@pytest.fixture
def shop(penumbra, connect, keyspace):
    """A process in front of both clusters, and a table with a row of each tenant."""
    process = penumbra()
    session = connect(process)
    session.execute(f"CREATE KEYSPACE {keyspace} WITH replication = "
                    f"{{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}}", timeout=60)
    session.execute(f"CREATE TABLE {keyspace}.t (system_domain_id uuid PRIMARY KEY, v text)", timeout=60)
    for tenant in TENANTS:
        session.execute(f"INSERT INTO {keyspace}.t (system_domain_id, v) VALUES (%s, 'before')", (tenant,))
    return process


def phases(process) -> dict[str, str]:
    return {one["name"]: one["phase"] for one in process.cli("migration", "list", "-o", "json")["migrations"]}


@pytest.mark.slow
def test_tenants_from_a_file_go_in_waves(shop, tmp_path) -> None:
    file = tmp_path / "tenants.txt"
    file.write_text("".join(f"{tenant}\n" for tenant in TENANTS[:3]))
    done = shop.cli("run", "--tenants-file", str(file), "--create", "--wave", "2", "--soak", "6s", "-o", "json")
    assert done["done"] and [len(wave["migrations"]) for wave in done["waves"]] == [2, 1], done
    assert set(phases(shop).values()) == {"target_primary"}
    # Again there is nothing to do.
    assert shop.cli("run", "--tenants-file", str(file), "--wave", "2", "-o", "json")["waves"] == []
    assert shop.cli("reverse", "00000000-*", "-o", "json")["not_done"] == []
    assert set(phases(shop).values()) == {"shadow_sync"}

    file.write_text(f"\ufeffname,system_domain_id\r\nnew,{TENANTS[3]}\r\ntypo,0000-ace4\r\n")
    with pytest.raises(CommandFailed, match=r"tenants.txt:3: tenant '0000-ace4' is not a valid value"):
        shop.cli("run", "--tenants-file", str(file), "--create")
    assert len(phases(shop)) == 3


@pytest.mark.slow
def test_a_rejected_write_stops_the_run(shop, connect, keyspace, target) -> None:
    """The target loses the table past Penumbra while the first wave is watched: the second one does not begin."""
    for name, tenant in zip(("first", "second"), TENANTS, strict=False):
        shop.cli("migration", "create", name, "--tenant", str(tenant), "--table", f"{keyspace}.*")
    run = subprocess.Popen([str(support.binary()), "run", "first", "second", "--wave", "1", "--soak", "2m", "--until",
                            "shadow_sync"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                           env={**os.environ, "PENUMBRA_ADMIN": shop.admin})
    try:
        eventually(lambda: phases(shop)["first"] == "shadow_sync", "the first wave has arrived", 60)
        time.sleep(6)       # The run does not tell of its first look, which has to find the gates open.
        connect(target).execute(f"ALTER TABLE {keyspace}.t DROP v", timeout=60)
        out, err = run.communicate(timeout=100)
    finally:
        run.kill()
    assert run.returncode == 1, out + err
    assert "penumbra: stopped during the wave's soak: " in err and "Not started: second" in err, err
    assert phases(shop)["second"] == "source_only"


@pytest.mark.slow
def test_what_takes_too_long_goes_back(shop, keyspace) -> None:
    shop.cli("migration", "create", "slow", "--tenant", str(TENANTS[0]), "--table", f"{keyspace}.*")
    with pytest.raises(CommandFailed) as late:
        shop.cli("run", "slow", "--timeout", "1ms")
    assert "slow was not in target_primary after 1ms, and is in source_only again" in late.value.err
    assert phases(shop) == {"slow": "source_only"}


def leftovers(connect, *clusters) -> list[str]:
    return [row.keyspace_name for cluster in clusters for row in connect(cluster).execute(LEFTOVERS)
            if "rehearsal" in row.keyspace_name]


def test_a_rehearsal_measures_and_leaves_nothing(penumbra, connect, source, target) -> None:
    process = penumbra()
    found = process.cli("rehearse", "-o", "json")
    assert found["passed"] and found["rpo"] == 0 and found["errors"] == 0, found
    assert [change["to"] for change in found["changes"]] == [
        "shadow_async", "shadow_sync", "target_primary", "shadow_sync", "shadow_async", "source_only"]
    assert found["compared"]["target"]["acknowledged"] > 100
    assert found["compared"]["source"]["acknowledged"] > found["compared"]["target"]["acknowledged"]
    assert phases(process) == {} and leftovers(connect, source, target) == []


@pytest.mark.slow
@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGKILL])
def test_an_interrupted_rehearsal_leaves_nothing(penumbra, connect, source, target, how) -> None:
    process = penumbra()
    run = subprocess.Popen([str(support.binary()), "rehearse", "--dwell", "20s", "-o", "json"], stdout=subprocess.PIPE,
                           text=True, env={**os.environ, "PENUMBRA_ADMIN": process.admin})
    try:
        eventually(lambda: leftovers(connect, source, target), "it has begun", 60)
        time.sleep(1)       # In the middle of its load, not while it makes its tables.
        run.send_signal(how)
        out, _ = run.communicate(timeout=60)
    finally:
        run.kill()
    if how == signal.SIGKILL:
        assert leftovers(connect, source, target), "nothing could remove it"
        with pytest.raises(CommandFailed) as refused:
            process.cli("rehearse")
        assert "penumbra rehearse --clean" in refused.value.err
        process.cli("rehearse", "--clean")
    else:
        assert run.returncode == 1 and json.loads(out)["why"] == "interrupted", out
    assert phases(process) == {} and leftovers(connect, source, target) == []


def test_a_tenant_without_rows_stops_only_a_rollout_that_has_no_other(shop, keyspace) -> None:
    process = shop
    for name, tenant in (("empty", uuid.uuid4()), ("full", TENANTS[0])):
        process.cli("migration", "create", name, "--tenant", str(tenant), "--table", f"{keyspace}.*")
    process.cli("run", "empty", "--until", "shadow_sync")
    with pytest.raises(CommandFailed, match="the tenants of empty match no row"):
        process.cli("run", "empty")
    process.cli("run", "empty", "full", "--wave", "1")
    assert process.cli("migration", "show", "empty", "-o", "json")["phase"] == "target_primary"


@pytest.mark.slow
def test_a_command_over_many_migrations_prints_a_summary(shop) -> None:
    tenants = [str(uuid.UUID(int=0xACE0 + number)) for number in range(14)]
    assert "\n14 migrations to shadow_sync" in shop.cli("run", *tenants, "--create", "--purpose", "standby")
    assert shop.cli("verify", "--all") == "14 of 14 migrations done.\n"
    assert shop.cli("verify", "--all", "--verbose").count("no difference") == 14
    with pytest.raises(CommandFailed, match="The same applies to 13 more") as refused:
        shop.cli("complete", "--all")
    assert str(refused.value).count("only target_primary can be completed") == 1
