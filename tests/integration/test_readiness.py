"""Gates that foresee an outage: what applications send must work on the next primary."""

from __future__ import annotations

import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import eventually
from tenants import FLAGS, advance, closed_gates, create, create_tables, move, rows

FORWARD = ("switch", "acme", "--to", "target_primary")


@pytest.mark.cassandra_only("it requires a function that only Cassandra 5.0 has removed")
def test_a_statement_that_the_next_primary_refuses_closes_the_gate(penumbra, connect, both, keyspace) -> None:
    create_tables(both, "CREATE TABLE events (tenant text, id timeuuid, v int, PRIMARY KEY (tenant, id))")
    process = penumbra(*FLAGS)
    session = connect(process)
    session.set_keyspace(keyspace)
    move(process, keyspace, "acme", "shadow_sync")
    session.execute(
        "BEGIN BATCH INSERT INTO events (tenant, id) VALUES ('acme', now());"
        " UPDATE events SET v = 1 WHERE tenant = 'acme' AND id = now() APPLY BATCH"
    )
    advance(process, "acme", "target_primary")

    session.execute("SELECT maxwritetime(v) FROM events WHERE tenant = 'acme'")
    closed = closed_gates(process, "reverse", "acme")
    assert list(closed) == ["statements_ready"]
    assert f"the source refuses `select maxwritetime (v) from {keyspace}.events where tenant = ?`" in str(closed)

    process.cli("reverse", "acme", "--force", "--reason", "the application was changed")
    session.execute(session.prepare("SELECT dateOf(id) FROM events WHERE tenant = ?"), ("acme",))
    assert "the target refuses `select dateof (id)" in closed_gates(process, *FORWARD)["statements_ready"]

    def stored() -> bytes:
        return b"".join(file.read_bytes() for file in process.state.glob("state.db*"))

    session.execute("SELECT unixTimestampOf(id) FROM events WHERE tenant = 'private' LIMIT 4711")
    eventually(lambda: b"unixTimestampOf" in stored(), "the shape is stored")
    assert b"private" not in stored() and b"LIMIT 4711" not in stored()
    process.kill9()
    process.start()
    remembered = closed_gates(process, *FORWARD)["statements_ready"]
    assert "`select dateof (id)" in remembered and "`select unixtimestampof (id)" in remembered


@pytest.mark.slow
def test_a_deferred_view_survives_a_crash(penumbra, connect, both, keyspace) -> None:
    source, target = both
    create_tables(
        both,
        "CREATE TABLE people (tenant text, id int, town int, age int, secret int, PRIMARY KEY (tenant, id))",
        "CREATE MATERIALIZED VIEW towns AS SELECT tenant, id, town, age FROM people WHERE tenant IS NOT NULL AND id > 0"
        " AND town IS NOT NULL PRIMARY KEY (tenant, town, id) WITH CLUSTERING ORDER BY (town DESC, id ASC)"
        " AND comment = 'it''s by town' AND gc_grace_seconds = 7777",
    )
    for number in range(20):
        source.execute("INSERT INTO people (tenant, id, town) VALUES ('acme', %s, %s)", (number, number % 3))

    def definition() -> list:
        views = target.execute("SELECT * FROM system_schema.views WHERE keyspace_name = %s", (keyspace,))
        columns = f"SELECT * FROM system_schema.columns WHERE keyspace_name = '{keyspace}' AND table_name = 'towns'"
        return [view._replace(id=None) for view in views] + rows(target, columns)

    before = definition()
    process = penumbra(*FLAGS, "--defer-indexes")
    create(process, keyspace, "acme")
    process.cli("switch", "acme", "--to", "shadow_async")
    assert definition() == []
    process.kill9()
    process.start()
    assert f"the view towns of {keyspace}.people on the target" in process.cli("check")
    assert definition() == []
    process.cli("run", "acme", "--wait")
    assert definition() == before
    read = f"SELECT town, id FROM {keyspace}.towns WHERE tenant = 'acme'"
    assert rows(connect(process), read) == rows(target, read) == rows(source, read)
    assert len(rows(target, read)) == 19


@pytest.mark.slow
def test_filters_and_clients_cause_no_difference_in_a_view(penumbra, connect, both, keyspace) -> None:
    create_tables(
        both,
        "CREATE TABLE people (tenant text, id int, town int, tags set<int>, steps list<int>, PRIMARY KEY (tenant, id))",
        "CREATE MATERIALIZED VIEW towns AS SELECT * FROM people WHERE tenant IS NOT NULL AND id > 10"
        " AND town IS NOT NULL PRIMARY KEY (town, tenant, id)",
        "CREATE MATERIALIZED VIEW ids AS SELECT tenant, id, town FROM people WHERE tenant IS NOT NULL"
        " AND id IS NOT NULL AND town IS NOT NULL PRIMARY KEY (tenant, town, id)",
    )
    for tenant, number in itertools.product(("acme", "birch"), range(100)):
        both[0].execute("INSERT INTO people (tenant, id, town, tags, steps) VALUES (%s, %s, %s, {1}, [2])",
                        (tenant, number, number % 7 or None))
    process = penumbra(*FLAGS)
    move(process, keyspace, "acme", "shadow_sync")
    session = connect(process)
    update = session.prepare(f"UPDATE {keyspace}.people USING TTL 600 SET town = ? WHERE tenant = 'acme' AND id = ?")
    with ThreadPoolExecutor(1) as pool:
        verifies = pool.submit(lambda: [process.cli("verify", "acme") for _ in range(3)])
        for turn in itertools.takewhile(lambda _: not verifies.done(), itertools.count()):
            session.execute(update, (turn % 5, turn % 23))
        verifies.result()
    read = f"SELECT * FROM {keyspace}.ids WHERE tenant = 'acme'"
    eventually(lambda: rows(both[1], read) == rows(both[0], read), "the views are equal")


@pytest.mark.cassandra_only("it edits a system table of the node")
@pytest.mark.slow
def test_an_unfinished_index_or_view_closes_the_gate(penumbra, both, keyspace) -> None:
    create_tables(
        both,
        "CREATE TABLE people (tenant text, id int, town int, PRIMARY KEY (tenant, id))",
        "CREATE INDEX by_town ON people (town)",
        "CREATE MATERIALIZED VIEW towns AS SELECT * FROM people WHERE tenant IS NOT NULL AND id IS NOT NULL"
        " AND town IS NOT NULL PRIMARY KEY (town, tenant, id)",
    )
    # A real build is too short to catch, so the test removes the node's record of it.
    marks = {
        'system."IndexInfo"': {"table_name": keyspace, "index_name": "by_town"},
        "system.built_views": {"keyspace_name": keyspace, "view_name": "towns"},
    }
    target = both[1]
    for table, key in marks.items():
        where = f"{table} WHERE " + " AND ".join(f"{column} = '{value}'" for column, value in key.items())
        # A view's row is written twice, and its last column is true only after the second write.
        eventually(
            lambda where=where: [row for row in rows(target, f"SELECT * FROM {where}") if row[-1] is not False],
            "the target has built it",
        )
        target.execute(f"DELETE FROM {where}")
    process = penumbra(*FLAGS)
    move(process, keyspace, "acme", "shadow_sync")
    detail = closed_gates(process, *FORWARD)["indexes_built"]
    assert f"index {keyspace}.by_town is not built on " in detail
    assert f"view {keyspace}.towns is not built on " in detail
    for table, key in marks.items():
        target.execute(f"INSERT INTO {table} ({', '.join(key)}) VALUES (%s, %s)", list(key.values()))
    advance(process, "acme", "target_primary")
