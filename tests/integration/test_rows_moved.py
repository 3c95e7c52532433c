"""What a SELECT does not show of a row, and what two reads of different moments do not: counters that are counted while
they are copied, rows that end, tables WITH COMPACT STORAGE."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from cassandra.concurrent import execute_concurrent_with_args
from support import CommandFailed, eventually

pytestmark = pytest.mark.cassandra_only("DDL of Cassandra, and its rows read behind the proxy")


@pytest.fixture
def moved(penumbra, connect, keyspace):
    """A process, a session through it whose keyspace is made on both clusters, and what moves all tables of it."""
    # The clients of these tables count milliseconds.
    process = penumbra("--accept-schema-loss", "*.tags=tombstones,*.links=tombstones")
    session = connect(process)
    session.execute(f"CREATE KEYSPACE {keyspace} WITH replication = "
                    f"{{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}}", timeout=60)
    session.set_keyspace(keyspace)

    def move(to: str = "target_primary") -> None:
        process.cli("migration", "create", "rows", "--table", f"{keyspace}.*")
        process.cli("switch", "rows", "--to", "shadow_async")
        process.cli("copy", "rows")
        process.settled()
        if to == "shadow_async":
            return
        process.cli("switch", "rows", "--to", "shadow_sync")
        process.cli("verify", "rows")
        process.cli("switch", "rows", "--to", "target_primary")
    return process, session, move


@pytest.fixture
def both_sides(source, target, keyspace, connect, moved):
    """Sessions of source and target, in the keyspace of `moved`."""
    sessions = [connect(cluster) for cluster in (source, target)]
    for session in sessions:
        session.set_keyspace(keyspace)
    return sessions


def rows(session, query: str) -> list[tuple]:
    return sorted(tuple(row) for row in session.execute(query))


@pytest.mark.slow
def test_counters_that_are_counted_while_they_are_copied_and_repaired(moved, both_sides) -> None:
    process, session, move = moved
    session.execute("CREATE TABLE views (tenant int, page int, n counter, PRIMARY KEY (tenant, page))", timeout=60)
    add = session.prepare("UPDATE views SET n = n + 8 WHERE tenant = 1 AND page = ?")
    pages = [(page,) for page in range(1000)]

    def count() -> None:
        execute_concurrent_with_args(session, add, pages, concurrency=20)

    count()
    with ThreadPoolExecutor(1) as load:
        during_copy = load.submit(count)
        move("shadow_async")
        during_copy.result()
        process.settled()
        source, target = both_sides
        # Eight that the target never had are as many as each update adds.
        target.execute("UPDATE views SET n = n - 8 WHERE tenant = 1 AND page = 5")
        during_repair = load.submit(count)
        process.cli("verify", "rows", "--repair")
        during_repair.result()
    process.settled()
    assert rows(source, "SELECT page, n FROM views") == rows(target, "SELECT page, n FROM views")
    assert {n for _, n in rows(source, "SELECT page, n FROM views")} == {24}


@pytest.mark.slow
def test_rows_of_their_key_alone_end_on_the_target_too(moved, both_sides) -> None:
    process, session, move = moved
    session.execute("CREATE TABLE seen (id int PRIMARY KEY) WITH default_time_to_live = 12", timeout=60)
    session.execute("CREATE TABLE locks (name text PRIMARY KEY, note text)", timeout=60)
    session.execute("CREATE TABLE followers (who int, whom int, PRIMARY KEY (who, whom))", timeout=60)
    session.execute("INSERT INTO followers (who, whom) VALUES (1, 2)")
    session.execute("INSERT INTO seen (id) VALUES (1)")
    assert session.execute("INSERT INTO locks (name) VALUES ('a') IF NOT EXISTS USING TTL 12").one().applied
    move()

    def taken_again() -> bool:
        return session.execute("INSERT INTO locks (name) VALUES ('a') IF NOT EXISTS USING TTL 60").one().applied

    eventually(taken_again, "the lock can be taken again")
    source, target = both_sides
    eventually(lambda: rows(target, "SELECT id FROM seen") == rows(source, "SELECT id FROM seen") == [], "all ended")
    assert rows(session, "SELECT * FROM followers") == [(1, 2)], "what was for good stays"


@pytest.mark.slow
def test_rows_that_were_only_updated_go_with_their_last_cell(moved, both_sides) -> None:
    process, session, move = moved
    session.execute("CREATE TABLE presence (id int PRIMARY KEY, v text, w text)", timeout=60)
    for id_ in range(3):
        session.execute("UPDATE presence SET v = 'x' WHERE id = %s", (id_,))
    session.execute("INSERT INTO presence (id, v) VALUES (9, 'x')")
    move()
    session.execute("DELETE v FROM presence WHERE id = 1")
    session.execute("UPDATE presence SET v = null WHERE id = 2")
    session.execute("UPDATE presence SET v = null WHERE id = 9")
    source, target = both_sides
    left = [(0,), (9,)]
    eventually(lambda: rows(target, "SELECT id FROM presence") == left, "rows without a marker are gone")
    process.settled()
    assert rows(source, "SELECT id FROM presence") == left


def test_clients_that_count_milliseconds(moved, both_sides) -> None:
    process, session, move = moved
    session.execute("CREATE TABLE tags (id int PRIMARY KEY, v text, tags set<text>)", timeout=60)
    session.execute("CREATE TABLE links (a int, b int, PRIMARY KEY (a, b))", timeout=60)

    def now() -> int:
        time.sleep(0.002)  # a millisecond is one moment to such a client
        return int(time.time() * 1000)

    for id_ in range(3):
        session.execute(f"INSERT INTO tags (id, v, tags) VALUES ({id_}, 'x', {{'a', 'b'}}) USING TIMESTAMP {now()}")
        session.execute(f"INSERT INTO links (a, b) VALUES (1, {id_}) USING TIMESTAMP {now()}")
    move()
    session.execute(f"DELETE FROM tags USING TIMESTAMP {now()} WHERE id = 0")
    session.execute(f"DELETE FROM links USING TIMESTAMP {now()} WHERE a = 1 AND b = 0")
    session.execute(f"UPDATE tags USING TIMESTAMP {now()} SET tags = tags - {{'a'}} WHERE id = 1")
    session.execute(f"INSERT INTO links (a, b) VALUES (1, 0) USING TIMESTAMP {now()}")
    process.settled()
    for cluster in (session, *both_sides):
        assert [(id_, sorted(tags)) for id_, tags in rows(cluster, "SELECT id, tags FROM tags")] == [
            (1, ["b"]), (2, ["a", "b"])]
        assert rows(cluster, "SELECT b FROM links") == [(0,), (1,), (2,)]


def test_compact_tables(moved, both_sides) -> None:
    process, session, move = moved
    for ddl in ("columns (key blob PRIMARY KEY, c0 blob, c1 blob)",
                "cells (key blob, column1 blob, value blob, PRIMARY KEY (key, column1))",
                "keys (key blob, column1 blob, PRIMARY KEY (key, column1))"):
        session.execute(f"CREATE TABLE {ddl} WITH COMPACT STORAGE", timeout=60)
    for key in (b"\1", b"\2"):
        session.execute("INSERT INTO columns (key, c0, c1) VALUES (%s, 0x0a, 0x0b)", (key,))
        session.execute("INSERT INTO cells (key, column1, value) VALUES (%s, 0x0c, 0x0d)", (key,))
        session.execute("INSERT INTO keys (key, column1) VALUES (%s, 0x0e)", (key,))
    move()
    session.execute("DELETE c0, c1 FROM columns WHERE key = 0x01")
    process.settled()
    source, target = both_sides
    for table, count in (("columns", 1), ("cells", 2), ("keys", 2)):
        assert rows(source, f"SELECT * FROM {table}") == rows(target, f"SELECT * FROM {table}")
        assert len(rows(session, f"SELECT * FROM {table}")) == count


def test_a_table_that_is_compact_on_one_cluster_alone_is_refused(penumbra, both, keyspace) -> None:
    source, target = both
    source.execute("CREATE TABLE t (key blob PRIMARY KEY, c0 blob) WITH COMPACT STORAGE", timeout=60)
    target.execute("CREATE TABLE t (key blob PRIMARY KEY, c0 blob)", timeout=60)
    process = penumbra()
    process.cli("migration", "create", "rows", "--table", f"{keyspace}.*")
    with pytest.raises(CommandFailed) as refused:
        process.cli("switch", "rows", "--to", "shadow_async")
    assert "COMPACT STORAGE on only one cluster" in str(refused.value)


def test_a_list_that_is_the_only_static_value(moved, both_sides) -> None:
    process, session, move = moved
    source, target = both_sides
    session.execute("CREATE TABLE carts (id int, n int, tags list<int> STATIC, PRIMARY KEY (id, n))", timeout=60)
    move("shadow_async")
    session.execute("UPDATE carts SET tags = [1, 2] WHERE id = 1 IF tags = null")
    session.execute("UPDATE carts SET tags = tags + [3] WHERE id = 2")
    process.settled()
    assert rows(target, "SELECT id, tags FROM carts") == [(1, [1, 2]), (2, [3])]

    source.execute("UPDATE carts SET tags = [4] WHERE id = 3")
    target.execute("DELETE tags FROM carts WHERE id = 2")
    process.cli("verify", "rows", "--repair")
    assert rows(target, "SELECT id, tags FROM carts") == [(1, [1, 2]), (2, [3]), (3, [4])]


@pytest.mark.parametrize("then, left", [("UPDATE carts SET tags = [7] WHERE id = 1", [(1, [7])]),
                                        ("DELETE FROM carts WHERE id = 1", [])], ids=["overwrite", "delete"])
def test_a_repaired_list_does_not_outlive_the_next_write(moved, both_sides, then, left) -> None:
    """The source's INSERT left a tombstone above the copied elements, so the repair must raise their timestamps."""
    process, session, move = moved
    source, target = both_sides
    session.execute("CREATE TABLE carts (id int PRIMARY KEY, tags list<int>)", timeout=60)
    session.execute("INSERT INTO carts (id, tags) VALUES (1, [1, 2, 3])")
    move()
    session.execute("UPDATE carts SET tags[1] = 5 WHERE id = 1")
    process.settled()
    assert rows(source, "SELECT id, tags FROM carts") == [(1, [1, 5, 3])]

    session.execute(then)
    process.settled()
    assert rows(source, "SELECT id, tags FROM carts") == rows(target, "SELECT id, tags FROM carts") == left
