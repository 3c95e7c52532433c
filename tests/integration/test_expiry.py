"""Expired and deleted data does not return."""

from __future__ import annotations

import threading
import time

import pytest
from cassandra.concurrent import execute_concurrent
from cassandra.protocol import _ProtocolHandler
from cassandra.query import BatchStatement, BatchType
from support import eventually, run_tool
from tenants import FLAGS, behind_relay, closed_gates, create, create_tables, failure, move, restart_with, rows

SESSIONS = "CREATE TABLE sessions (tenant text PRIMARY KEY, v int, s set<int>, m map<int, int>, l list<int>)"
GUESSING = (*FLAGS, "--probe-ttls=off")  # as with a server that cannot be asked
pytestmark = pytest.mark.cassandra_only("it reads the TTL of elements, which only Cassandra 5 shows")


def hours_left(session, column: str) -> list[int | None]:
    session.client_protocol_handler = _ProtocolHandler  # the compiled decoder fails on a null in a list
    [(ttls,)] = rows(session, f"SELECT ttl({column}) FROM sessions")
    return [ttl and round(ttl / 3600) for ttl in ttls]


def write_elements(session) -> None:
    for n, hours in enumerate((1, 0, 500)):
        session.execute(
            f"UPDATE sessions USING TTL {hours * 3600} SET v = 1, s = s + {{{n}}}, m[{n}] = 1, l = l + [{n}]"
            " WHERE tenant = 'acme'"
        )


@pytest.mark.slow
def test_a_deleted_cell_in_an_older_file_keeps_no_row(penumbra, both, keyspace, source) -> None:
    create_tables(both, SESSIONS)
    both[0].execute("INSERT INTO sessions (tenant, v) VALUES ('acme', 1)")
    run_tool("nodetool", source.name, "flush", keyspace)
    both[0].execute("DELETE v FROM sessions WHERE tenant = 'acme'")
    both[0].execute("INSERT INTO sessions (tenant) VALUES ('acme') USING TTL 40")
    process = penumbra(*FLAGS)
    move(process, keyspace, "acme", "shadow_sync")
    process.kill9()
    assert rows(both[1], "SELECT v FROM sessions") == [(None,)]
    eventually(lambda: rows(both[1], "SELECT v FROM sessions") == [], "the row expires", 45)


def test_a_copy_reads_the_ttl_of_each_element(penumbra, both, keyspace) -> None:
    create_tables(both, SESSIONS)
    write_elements(both[0])
    move(penumbra(*FLAGS), keyspace, "acme", "target_primary")
    assert [hours_left(both[1], column) for column in "sml"] == [[1, None, 500]] * 3


@pytest.mark.slow
def test_a_copy_does_not_guess_the_ttl_of_an_element(penumbra, both, keyspace) -> None:
    create_tables(both, SESSIONS)
    write_elements(both[0])
    process = penumbra(*GUESSING)
    move(process, keyspace, "acme", "shadow_sync")
    assert [hours_left(both[1], column) for column in "sml"] == [[None] * 3] * 3
    assert f"{keyspace}.sessions" in closed_gates(process, "switch", "acme", "--to", "target_primary")["ttls_known"]


@pytest.mark.slow
def test_undo_restores_no_element_that_has_expired(penumbra, connect, both, keyspace) -> None:
    create_tables(both, SESSIONS)
    process = penumbra(*GUESSING)
    both[0].execute("INSERT INTO sessions (tenant, v) VALUES ('acme', 1)")
    written = int((time.time() - 3600) * 1e6)  # before the copy's guess
    both[0].execute(
        f"UPDATE sessions USING TTL 20 AND TIMESTAMP {written} SET s = {{1}}, m = {{1: 1}}, l = [1]"
        " WHERE tenant = 'acme'"
    )
    move(process, keyspace, "acme", "shadow_sync")
    select = f"SELECT v, s, m, l FROM {keyspace}.sessions"
    expired = [(1, None, None, None)]
    eventually(lambda: rows(both[0], select) == expired, "the elements expire on the source")
    assert rows(both[1], select) != expired

    process.cli("verify", "acme", "--repair")
    assert "s + {1}" in process.cli("undo", "export", "acme")
    assert failure(process, "undo", "restore", "acme", "--all") == {"done": 0, "kept": 3}
    process.settled()
    assert rows(connect(process), select) == rows(both[1], select) == expired


@pytest.mark.slow
def test_a_hidden_ttl_requires_a_rule(penumbra, both, keyspace) -> None:
    create_tables(both, SESSIONS)
    both[0].execute("INSERT INTO sessions (tenant, v, s, l) VALUES ('acme', 1, {1}, [1]) USING TTL 7200")
    process = penumbra(*GUESSING)
    move(process, keyspace, "acme", "shadow_sync")
    assert hours_left(both[1], "s") == [None]
    switch = ("switch", "acme", "--to", "target_primary")
    assert f"{keyspace}.sessions" in closed_gates(process, *switch)["ttls_known"]

    restart_with(process, "--collection-ttl", f"{keyspace}.sessions=row")
    assert "ttls_known" in closed_gates(process, *switch)
    process.cli("copy", "acme")
    process.cli("run", "acme", "--until", "target_primary")
    assert [hours_left(both[1], column) for column in "sl"] == [[2], [2]]


@pytest.mark.slow
def test_a_write_older_than_gc_grace_is_resynced(penumbra, connect, both, keyspace, target) -> None:
    create_tables(both, "CREATE TABLE items (tenant text, id int, PRIMARY KEY (tenant, id)) WITH gc_grace_seconds = 1")
    with behind_relay(target) as (relayed, relay):
        process = penumbra(*FLAGS, target=relayed)
        move(process, keyspace, "acme", "shadow_sync")
        app = connect(process)
        relay.set("cut")
        for row in (1, 2):
            app.execute(f"INSERT INTO {keyspace}.items (tenant, id) VALUES ('acme', {row})")
        # The target has no tombstone for this row, as after a compaction that purged it.
        both[0].execute("DELETE FROM items WHERE tenant = 'acme' AND id = 1")
        time.sleep(1)  # The pending writes must be older than gc_grace_seconds.
        relay.set("open")
        process.settled()
    assert rows(both[1], "SELECT id FROM items") == [(2,)]


@pytest.mark.slow
def test_a_pending_renewal_of_a_lock_survives_a_rename(penumbra, connect, both, keyspace, target) -> None:
    create_tables(both, "CREATE TABLE locks (tenant text, id int, PRIMARY KEY (tenant, id))")
    with behind_relay(target) as (relayed, relay):
        process = penumbra(*FLAGS, target=relayed)
        move(process, keyspace, "acme", "shadow_sync")
        app = connect(process)
        take = app.prepare(f"INSERT INTO {keyspace}.locks (id, tenant) VALUES (?, ?) USING TTL ?")
        app.execute(take, (1, "acme", 3600))
        relay.set("cut")
        app.execute(take, (1, "acme", 20))
        for session in both:
            session.execute("ALTER TABLE locks RENAME id TO name")
        relay.set("open")
        process.settled()
        assert process.http("GET", "/v1/set-aside")[1]["set_aside"] == []
        process.kill9()
    assert rows(both[1], "SELECT name FROM locks") == [(1,)]
    eventually(lambda: rows(both[1], "SELECT name FROM locks") == [], "the lock expires as renewed", 30)


@pytest.mark.slow
def test_a_short_gc_grace_on_the_target_closes_a_gate(penumbra, both, keyspace) -> None:
    create_tables(both, SESSIONS)
    both[1].execute("ALTER TABLE sessions WITH gc_grace_seconds = 10")
    process = penumbra(*FLAGS)
    create(process, keyspace, "acme")
    named = f"{keyspace}.sessions (source: gc_grace_seconds = 864000; target: gc_grace_seconds = 10)"
    assert named in closed_gates(process, "switch", "acme", "--to", "shadow_async")["tombstones_kept"]
    assert named in str(process.http("GET", "/v1/check")[1])


@pytest.mark.slow
def test_retiring_the_source_names_the_copied_locks(penumbra, both, keyspace, source) -> None:
    create_tables(
        both, "CREATE TABLE locks (tenant text, name int, PRIMARY KEY (tenant, name)) WITH default_time_to_live = 3600"
    )
    both[0].execute("INSERT INTO locks (tenant, name) VALUES ('acme', 1)")
    with behind_relay(source) as (relayed, relay):
        process = penumbra(*GUESSING, source=relayed)
        move(process, keyspace, "acme", "target_primary")
        assert f"{keyspace}.locks" in closed_gates(process, "complete", "acme")["lifetimes_over"]
        relay.set("cut")

        def dry_run() -> tuple[int, dict]:
            return process.http("POST", "/v1/clusters/source/retire", {"dry_run": True})

        eventually(lambda: dry_run()[0] == 200, "the source is down")
        assert any("lifetimes_over" in obstacle for obstacle in dry_run()[1]["obstacles"])
        assert f"{keyspace}.locks" in process.cli("cluster", "retire", "source", "--force", "--reason", "it is lost")


def append_steadily(app, keyspace: str, stop: threading.Event) -> None:
    """Sends 300 appends a second, each of which is pending until its resync."""
    append = app.prepare(f"UPDATE {keyspace}.feeds SET events = events + [1] WHERE tenant = 'acme' AND id = ?")
    began, sent = time.monotonic(), 0
    while not stop.wait(began + sent / 300 - time.monotonic()):
        app.execute_async(append, (sent,))
        sent += 1


@pytest.mark.slow
def test_a_hundred_thousand_copied_locks_end_within_a_minute(penumbra, connect, both, keyspace) -> None:
    create_tables(
        both,
        "CREATE TABLE locks (tenant text, name int, PRIMARY KEY (tenant, name))",
        "CREATE TABLE feeds (tenant text, id int, events list<int>, PRIMARY KEY (tenant, id))",
    )
    process = penumbra(*GUESSING)
    insert = both[0].prepare("INSERT INTO locks (tenant, name) VALUES (?, ?) USING TTL ?")
    expiry = time.time() + 120

    def locks_of(tenant: int) -> tuple[BatchStatement, tuple[()]]:
        batch = BatchStatement(BatchType.UNLOGGED)
        for name in range(50):
            batch.add(insert, (f"t{tenant}", name, max(int(expiry - time.time()), 1)))
        return batch, ()

    def locks_left(tenants: range) -> int:
        return sum(len(rows(both[1], f"SELECT name FROM locks WHERE tenant = 't{tenant}'")) for tenant in tenants)

    execute_concurrent(both[0], map(locks_of, range(2000)), concurrency=8)
    process.cli("migration", "create", "all", "--table", f"{keyspace}.*")
    process.cli("run", "all", "--until", "target_primary")
    assert rows(both[1], "SELECT count(*) FROM locks") == [(100_000,)]
    assert time.time() < expiry, "the locks expired before the switch"

    time.sleep(max(expiry - 5 - time.time(), 0))
    stop = threading.Event()
    appender = threading.Thread(target=append_steadily, args=(connect(process), keyspace, stop))
    appender.start()
    try:
        # A count of all rows would slow the target down, so a sample comes first.
        while locks_left(range(0, 2000, 100)) or rows(both[1], "SELECT count(*) FROM locks") != [(0,)]:
            assert time.time() < expiry + 60, "copied locks are left after a minute"
            time.sleep(2)
    finally:
        stop.set()
        appender.join()
    assert rows(both[1], "SELECT count(*) FROM feeds")[0][0] > 1000
