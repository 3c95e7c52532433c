"""Moves to and from the shim's profile of ScyllaDB 2026, without a manual ALTER."""

import contextlib
import os
import signal
import time
import uuid

import pytest
import support
from cassandra import InvalidRequest
from support import CommandFailed, eventually

TENANT = uuid.UUID("88888888-8888-4888-8888-888888888888")
NEIGHBOUR = uuid.UUID("99999999-9999-4999-8999-999999999999")
LAST_YEAR = int((time.time() - 365 * 86400) * 1e6)
KEY = "system_domain_id uuid, k int"
PRIMARY_KEY = "PRIMARY KEY (system_domain_id, k)"


@pytest.fixture
def scylla(source, target):
    """scylla(target) stands before Cassandra 5.0. scylla(source) stands before 4.1, which shows no element times."""
    with contextlib.ExitStack() as stack:

        def start(cluster):
            address = support.SPARE_SHIM_ADDRESS if cluster is target else support.SECOND_SPARE_SHIM_ADDRESS
            hidden = () if cluster is target else ("--disable-feature", "WRITETIME_TTL_INDIVIDUAL_ELEMENT")
            return stack.enter_context(support.scylla_shim(cluster, address, "--profile", "2026", *hidden))

        yield start


def create_keyspace(session, keyspace, strategy="NetworkTopologyStrategy"):
    replication = f"{{'class': '{strategy}', 'replication_factor': 1}}"
    session.execute(f"CREATE KEYSPACE {keyspace} WITH replication = {replication}", timeout=60)


def options(session, keyspace, table):
    query = "SELECT * FROM system_schema.tables WHERE keyspace_name = %s AND table_name = %s"
    stored = session.execute(query, (keyspace, table)).one()._asdict()
    return {**stored, "id": None, "extensions": dict(stored["extensions"])}


def indexes(session, keyspace):
    rows = session.execute("SELECT * FROM system_schema.indexes WHERE keyspace_name = %s", (keyspace,))
    return [row.index_name for row in rows]


def findings(process):
    return {one["check"]: one for one in process.http("GET", "/v1/check")[1]["checks"]}


def test_a_move_to_it_restores_what_it_suspends(source, target, keyspace, scylla, penumbra, connect):
    shown = scylla(target)
    old, new = connect(source), connect(shown)
    create_keyspace(old, keyspace, "SimpleStrategy")
    for statement in (
        f"CREATE TABLE {keyspace}.a ({KEY}, v int, {PRIMARY_KEY}) WITH compaction = "
        "{'class': 'LeveledCompactionStrategy', 'fanout_size': 5, 'log_all': true}",
        f"CREATE TABLE {keyspace}.events ({KEY}, v int, {PRIMARY_KEY}) WITH default_time_to_live = 31536000 AND "
        "compaction = {'class': 'TimeWindowCompactionStrategy'}",
        f"CREATE INDEX by_v ON {keyspace}.a (v)",
    ):
        old.execute(statement, timeout=60)
    for tenant in (TENANT, NEIGHBOUR):
        for k in range(20):
            insert = f"INSERT INTO {keyspace}.a (system_domain_id, k, v) VALUES ({tenant}, {k}, 1)"
            old.execute(f"{insert} USING TIMESTAMP {LAST_YEAR}")
    process = penumbra("--defer-indexes", target=shown)
    assert "read_repair" in process.cli("schema", "copy")
    new.execute(f"ALTER TABLE {keyspace}.a WITH cdc = {{'enabled': true, 'preimage': true}}", timeout=60)
    before = options(new, keyspace, "a")
    assert b"repair" in before["extensions"]["tombstone_gc"]
    assert f"{keyspace}.a" in findings(process)["cdc"]["detail"]
    process.cli("check")
    process.cli("rehearse", "--dwell", "100ms", "--rate", "50")

    process.cli("migration", "create", "acme", "--tenant", str(TENANT), "--table", f"{keyspace}.*")
    process.cli("switch", "acme", "--to", "shadow_async")
    during = options(new, keyspace, "a")["extensions"]
    assert b"timeout" in during["tombstone_gc"] and b"true" not in during["cdc"]
    assert indexes(new, keyspace) == []
    process.kill9()
    process.start()
    assert f"the index by_v of {keyspace}.a on the target" in findings(process)["suspended"]["detail"]
    process.cli("run", "acme", "--wait")
    assert indexes(new, keyspace) == ["by_v"]
    assert len(connect(process).execute(f"SELECT k FROM {keyspace}.a WHERE system_domain_id = {TENANT}").all()) == 20
    process.cli("complete", "acme")
    assert options(new, keyspace, "a") == before
    assert "suspended" not in findings(process)

    # The target's log is now the only one that has the changes of acme.
    process.cli("migration", "create", "next", "--tenant", str(NEIGHBOUR), "--table", f"{keyspace}.*")
    with pytest.raises(CommandFailed, match=f"add {keyspace}.a=cdc to the setting accept-schema-loss"):
        process.cli("switch", "next", "--to", "shadow_async")
    assert options(new, keyspace, "a") == before


def test_a_move_from_it_with_cdc_and_back(source, target, keyspace, scylla, penumbra, connect):
    clusters = {"source": scylla(target), "target": scylla(source)}
    old, new = connect(clusters["source"]), connect(clusters["target"])
    table, row = f"{keyspace}.a", f"system_domain_id = {TENANT} AND k"
    create_keyspace(old, keyspace)
    old.execute(f"CREATE TYPE {keyspace}.pair (a int, b int)", timeout=60)
    old.execute(
        f"CREATE TABLE {table} ({KEY}, v int, s set<int>, m map<int, text>, u pair, l list<int>, {PRIMARY_KEY}) WITH "
        "comment = 'it''s' AND per_partition_rate_limit = {'max_writes_per_second': 5000} AND "
        "compression = {'sstable_compression': ''}",
        timeout=60,
    )
    for k in range(7):
        old.execute(
            f"INSERT INTO {table} (system_domain_id, k, v, s, m, u) VALUES ({TENANT}, {k}, 1, {{1, 2, 3}}, {{1: 'x'}}, "
            f"{{a: 1}}) USING TIMESTAMP {LAST_YEAR}"
        )
    old.execute(f"UPDATE {table} USING TIMESTAMP {LAST_YEAR + 10} SET s = s + {{4}} WHERE {row} = 6")
    old.execute(f"ALTER TABLE {table} WITH cdc = {{'enabled': true}}", timeout=60)
    before = options(old, keyspace, "a")
    process = penumbra(**clusters)
    assert not [line for line in process.cli("schema", "copy", "-o", "json")["not_carried"] if keyspace in line]
    assert options(new, keyspace, "a") == before

    process.cli("migration", "create", "acme", "--table", f"{keyspace}.*")
    gates = process.cli("switch", "acme", "--to", "shadow_async", "--dry-run", "-o", "json")["gates"]
    assert [gate for gate in gates if f"CDC is on in {table}" in gate["detail"] and "readers" in gate["detail"]]
    process.cli("run", "acme")
    assert b"timeout" in options(old, keyspace, "a")["extensions"]["tombstone_gc"]

    # A deletion just after the first write removes exactly the elements that were copied with that timestamp.
    for behind in (connect(source.inside), connect(target.inside)):
        behind.execute(f"DELETE s, m, u FROM {table} USING TIMESTAMP {LAST_YEAR + 5} WHERE {row} = 6")
    assert tuple(new.execute(f"SELECT s, m, u FROM {table} WHERE {row} = 6").one()) == ({4}, None, None)

    # Each of these makes a resync delete or write on the source at a timestamp that its CDC refuses.
    application = connect(process)
    for statement in (
        f"UPDATE {table} SET v = 2 WHERE {row} = 1 IF v = 1",
        f"DELETE FROM {table} WHERE {row} = 2 IF EXISTS",
        f"UPDATE {table} SET s = s - {{2}}, l = l + [7] WHERE {row} = 3 IF v = 1",
        f"UPDATE {table} SET v = null WHERE {row} = 4 IF v = 1",
        f"UPDATE {table} SET m = {{5: 'y'}} WHERE {row} = 5 IF v = 1",
    ):
        application.execute(statement)
    process.settled()
    everything = f"SELECT k, v, s, m, l FROM {table}"
    assert old.execute(everything).all() == new.execute(everything).all()
    application.execute(f"SELECT * FROM {table}_scylla_cdc_log")
    process.cli("reverse", "acme")

    process.cli("run", "acme")
    process.cli("complete", "acme")
    assert options(old, keyspace, "a") == options(new, keyspace, "a") == before
    with pytest.raises(InvalidRequest, match="Connect the reader to the target"):
        application.execute(f"SELECT * FROM {table}_scylla_cdc_log")


def test_lost_expiry_closes_the_gate_until_accepted(source, target, keyspace, scylla, penumbra, connect, tmp_path):
    shown = scylla(target)
    old = connect(shown)
    create_keyspace(old, keyspace)
    old.execute(f"CREATE TABLE {keyspace}.a ({KEY}, ends timestamp, {PRIMARY_KEY})", timeout=60)
    old.execute(f"ALTER TABLE {keyspace}.a TTL ends", timeout=60)
    settings = tmp_path / "penumbra.yaml"
    settings.write_text("accept-schema-loss: []\n")
    process = penumbra("--config", str(settings), source=shown, target=source)
    with pytest.raises(CommandFailed, match="rows never expire"):
        process.cli("schema", "copy")
    assert findings(process)["schema_losses"]["verdict"] == "problem"
    process.cli("migration", "create", "acme", "--table", f"{keyspace}.*")
    with pytest.raises(CommandFailed, match=f"add {keyspace}.a=row-ttl"):
        process.cli("run", "acme")

    settings.write_text(f"accept-schema-loss: ['{keyspace}.*=row-ttl']\n")
    os.kill(process.pid, signal.SIGHUP)
    eventually(lambda: "schema_losses" not in findings(process), "the loss is accepted")
    process.cli("run", "acme")
    assert "rows never expire" in process.cli("schema", "diff")


def test_a_dry_run_finds_an_unmapped_data_centre(source, target, keyspace, penumbra, connect):
    create_keyspace(connect(source), keyspace)
    datacenter = connect(source).execute("SELECT data_center FROM system.local").one().data_center
    process = penumbra("--map-datacenter", f"{datacenter}=elsewhere")
    with pytest.raises(CommandFailed, match="the cluster has no data centre 'elsewhere'"):
        process.cli("schema", "copy", "--dry-run")
