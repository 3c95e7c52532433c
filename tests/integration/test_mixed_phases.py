"""Reads and writes over tenants of one table that are in different phases."""

from __future__ import annotations

import sqlite3
from contextlib import closing

import pytest
from cassandra import InvalidRequest, WriteTimeout
from cassandra.query import SimpleStatement
from tenants import FLAGS, advance, behind_relay, closed_gates, create, create_tables, move, restart_with, rows

COLUMNS = "(tenant text, id int, v int, PRIMARY KEY (tenant, id))"
TENANTS = ("done", "switched", "shadowed", "unmoved")
WRITES = (
    "UPDATE {t} SET v = 7 WHERE tenant = 'done' AND id IN (1, 2, 100)",
    "DELETE FROM {t} WHERE tenant = 'done' AND id > 3 AND id < 80",
    "DELETE FROM {t} WHERE tenant IN ('done', 'switched', 'unmoved') AND id = 0",
    """INSERT INTO {t} JSON '{{"id": 200, "TENANT": "done", "v": 7}}'""",
    """INSERT INTO {t} JSON '{{"tenant": "unmoved", "id": 201}}' IF NOT EXISTS""",
    """UPDATE {t} SET v = 8 WHERE tenant = fromJson('"done"') AND id = 202""",
    "UPDATE {t} SET v = 9 WHERE tenant = blobAsText(textAsBlob('done')) AND id = 203",
    "BEGIN BATCH UPDATE {t} SET v = 7 WHERE tenant = (text) 'done' AND id = 204;"
    " DELETE FROM {t} WHERE tenant IN ('shadowed', 'unmoved') AND id = 5; APPLY BATCH",
)
READS = (
    "SELECT * FROM {t}",
    "SELECT v, id AS n FROM {t} LIMIT 101",
    "SELECT count(*) FROM {t}",
    "SELECT DISTINCT tenant FROM {t}",
    "SELECT tenant, id FROM {t} WHERE v = 7",
    "SELECT tenant, v FROM {t} WHERE id = 2 ALLOW FILTERING",
    "SELECT tenant, id FROM {t} PER PARTITION LIMIT 2",
    "SELECT tenant, max(id) FROM {t} GROUP BY tenant",
    "SELECT id, v FROM {t} WHERE tenant IN ('unmoved', 'done') AND id < 9",
    "SELECT max(id) FROM {t} WHERE token(tenant) = token('done')",
)


def fill(session, table: str) -> None:
    ids = ", ".join(map(str, range(90)))
    session.execute(f"UPDATE {table} SET v = 1 WHERE tenant IN {TENANTS} AND id IN ({ids})")


def application(connect, process, keyspace):
    session = connect(process)
    session.set_keyspace(keyspace)
    return session


def test_answers_equal_those_of_one_cluster(penumbra, connect, both, keyspace) -> None:
    for table in ("items", "control"):
        create_tables(both, f"CREATE TABLE {table} {COLUMNS}", f"CREATE INDEX ON {table} (v)")
        fill(both[0], table)
    process = penumbra(*FLAGS)
    for tenant, phase in (("done", "target_only"), ("switched", "target_primary"), ("shadowed", "shadow_sync")):
        move(process, keyspace, tenant, phase)
    app = application(connect, process, keyspace)
    for write in WRITES:
        app.execute(write.format(t="items"))
        both[0].execute(write.format(t="control"))
    with pytest.raises(InvalidRequest, match="Unknown function"):
        app.execute("UPDATE items SET v = 1 WHERE tenant = no_such_function('done') AND id = 1")
    for read in READS:
        expected = rows(both[0], read.format(t="control"))
        assert expected, read
        assert rows(app, app.prepare(read.format(t="items"))) == expected, read
        assert rows(app, SimpleStatement(read.format(t="items"), fetch_size=7)) == expected, read
    process.settled()
    assert not rows(both[1], "SELECT * FROM items WHERE tenant = 'unmoved'")


@pytest.mark.slow
def test_a_scan_continues_over_a_switch(penumbra, connect, both, keyspace) -> None:
    create_tables(both, f"CREATE TABLE items {COLUMNS}")
    fill(both[0], "items")
    process = penumbra(*FLAGS)
    move(process, keyspace, "done", "target_only")
    app = application(connect, process, keyspace)
    scan = SimpleStatement("SELECT * FROM items", fetch_size=20)
    first = app.execute(scan)
    for tenant in TENANTS[1:]:
        move(process, keyspace, tenant, "target_only")
    assert [*first.current_rows, *app.execute(scan, paging_state=first.paging_state)] == rows(both[0], scan)


def test_an_unmergeable_read_is_named_and_then_refused(penumbra, connect, both, keyspace) -> None:
    create_tables(both, f"CREATE TABLE items {COLUMNS}")
    fill(both[0], "items")
    process = penumbra(*FLAGS)
    move(process, keyspace, "done", "target_primary")
    read = f"SELECT sum(v) FROM {keyspace}.items"
    assert rows(connect(process), read) == [(360,)]
    process.restart()
    assert "sum" in closed_gates(process, "complete", "done")["reads_mergeable"]

    restart_with(process, "--unmergeable-reads", "refuse")
    process.cli("complete", "done")
    with pytest.raises(InvalidRequest, match=r"Penumbra cannot .* aggregate"):
        connect(process).execute(read)
    process.flags = FLAGS
    restart_with(process, "--unmergeable-reads", "source")
    assert rows(connect(process), read) == [(360,)]


LOGGED_BATCH = """BEGIN BATCH
    UPDATE items SET l = l + ? WHERE tenant IN ('done', 'unmoved') AND id = 1;
    INSERT INTO items JSON '{"tenant": "done", "id": 2, "l": [3]}';
    INSERT INTO items (tenant, id, l) VALUES ('done', 3, [4]);
APPLY BATCH"""


@pytest.mark.parametrize(("fault", "arrived"), [("deaf", 0), ("mute", 3)])
@pytest.mark.slow
def test_a_logged_batch_is_completed_after_a_crash(penumbra, connect, both, keyspace, target, fault, arrived) -> None:
    create_tables(both, "CREATE TABLE items (tenant text, id int, l list<int>, PRIMARY KEY (tenant, id))")
    with behind_relay(target) as (relayed, relay):
        process = penumbra(*FLAGS, "--request-timeout", "2s", target=relayed)
        move(process, keyspace, "done", "target_only")
        app = application(connect, process, keyspace)
        batch = app.prepare(LOGGED_BATCH)
        assert not rows(app, "SELECT * FROM items")
        relay.set(fault)
        with pytest.raises(WriteTimeout):
            app.execute(batch, ([1, 2],))
        process.kill9()
        assert len(rows(both[1], "SELECT * FROM items")) == arrived
        relay.set("open")
        process.start().settled()
        found = rows(application(connect, process, keyspace), "SELECT * FROM items")
        assert sorted(found) == [("done", 1, [1, 2]), ("done", 2, [3]), ("done", 3, [4]), ("unmoved", 1, [1, 2])]


def test_a_logged_batch_that_a_replay_could_not_complete_is_refused(penumbra, connect, both, keyspace) -> None:
    columns = "(tenant text, id int, l list<int>, PRIMARY KEY (tenant, id))"
    create_tables(both, f"CREATE TABLE items {columns} WITH gc_grace_seconds = 599")
    process = penumbra(*FLAGS)
    process.cli("migration", "create", "done", "--tenant", "done", "--table", f"{keyspace}.*")
    for phase in ("shadow_async", "shadow_sync", "target_primary"):
        process.cli("switch", "done", "--to", phase, "--force", "--reason", "an empty table")
    app = application(connect, process, keyspace)
    with pytest.raises(InvalidRequest, match="items has gc_grace_seconds = 599 .* UNLOGGED"):
        app.execute(app.prepare(LOGGED_BATCH), ([1],))
    assert not rows(app, "SELECT * FROM items")
    app.execute(app.prepare(LOGGED_BATCH.replace("BATCH", "UNLOGGED BATCH", 1)), ([1],))
    assert len(rows(app, "SELECT * FROM items")) == 4


@pytest.fixture
def leases(both) -> None:
    create_tables(
        both,
        f"CREATE TABLE items {COLUMNS}",
        "CREATE TABLE leases (shard int, tenant text, v int, PRIMARY KEY (shard, tenant))",
    )
    both[0].execute("UPDATE leases SET v = 1 WHERE shard = 1 AND tenant IN ('done', 'lease')")


CONDITIONAL_DELETE = (
    "BEGIN BATCH DELETE FROM leases WHERE shard = 1 AND tenant = 'done';"
    " UPDATE leases SET v = 2 WHERE shard = 1 AND tenant = 'lease' IF v = 1; APPLY BATCH"
)


@pytest.mark.usefixtures("leases")
def test_shared_partitions_move_with_their_table(penumbra, connect, both, keyspace) -> None:
    process = penumbra(*FLAGS)
    assert [one["table"] for one in create(process, keyspace, "done")["shared_tables"]] == [f"{keyspace}.leases"]
    advance(process, "done", "target_only")
    assert application(connect, process, keyspace).execute(CONDITIONAL_DELETE).one()[0]
    assert not rows(both[1], "SELECT * FROM leases")
    process.cli("migration", "create", "shared", "--table", f"{keyspace}.leases")
    advance(process, "shared", "target_only")
    assert rows(both[1], "SELECT * FROM leases") == [(1, "lease", 2)]


@pytest.mark.usefixtures("leases")
def test_a_stored_migration_still_splits_partitions(penumbra, connect, both, keyspace) -> None:
    process = penumbra(*FLAGS)
    create(process, keyspace, "done")
    process.stop()
    # Released versions stored migrations without this note.
    with closing(sqlite3.connect(process.state / "state.db")) as state, state:
        assert state.execute("DELETE FROM notes WHERE key LIKE 'whole_partitions:%'").rowcount == 1
    advance(process.start(), "done", "target_only")
    app = application(connect, process, keyspace)
    app.execute("UPDATE leases SET v = 5 WHERE shard = 1 AND tenant = 'done'")
    assert rows(both[1], "SELECT * FROM leases") == [(1, "done", 5)]
    with pytest.raises(InvalidRequest, match="a condition requires all its rows on one cluster"):
        app.execute(CONDITIONAL_DELETE)
    assert rows(app, "SELECT * FROM leases WHERE shard = 1") == [(1, "done", 5), (1, "lease", 1)]
    app.execute("DELETE FROM leases WHERE shard = 1")
    assert not rows(app, "SELECT * FROM leases")
