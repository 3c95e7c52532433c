"""A writer that bypasses the proxy is noticed, and a repair of its rows can be undone."""

from __future__ import annotations

import pytest
from support import eventually
from tenants import FLAGS, closed_gates, create_tables, failure, move, restart_with, rows


@pytest.mark.cassandra_only("the shim has no system.clients")
@pytest.mark.usefixtures("both")
def test_status_lists_other_clients(penumbra) -> None:
    def drivers() -> set[tuple[bool, bool]]:
        clusters = process.status()["clusters"]
        found = [one for side in ("source", "target") for one in clusters[side]["other_clients"]["connected"]]
        return {("Python" in one["driver"], one["expected"]) for one in found}

    process = penumbra(start=False)
    process.expects_everyone = False
    process.start()
    assert drivers() == {(True, False)}
    restart_with(process, "--expected-clients", "*Python*")
    assert drivers() == {(True, True)}


@pytest.mark.slow
@pytest.mark.cassandra_only("the shim has no system.clients")
def test_a_direct_client_stops_the_switch_until_its_write_is_copied(penumbra, connect, source, both, keyspace) -> None:
    create_tables(both, "CREATE TABLE items (tenant text PRIMARY KEY, v text)")
    both[0].execute("INSERT INTO items (tenant, v) VALUES ('acme', 'first')")
    for session in both:
        session.cluster.shutdown()
    process = penumbra(*FLAGS, start=False)
    process.expects_everyone = False
    process.start()
    move(process, keyspace, "acme", "shadow_sync")
    process.restart()

    def verdict() -> str:
        return str(process.cli("migration", "show", "acme", "-o", "json")["health"]["failover"]["verdict"])

    eventually(lambda: verdict() == "safe", "Penumbra's own connections do not count")
    job = connect(source)
    job.execute(f"UPDATE {keyspace}.items SET v = 'second' WHERE tenant = 'acme'")
    assert "Python" in closed_gates(process, "switch", "acme", "--to", "target_primary")["other_clients"]
    assert verdict() == "unknown"
    job.cluster.shutdown()
    eventually(lambda: verdict() == "safe", "a verify has followed the client")
    process.cli("switch", "acme", "--to", "target_primary")
    assert rows(connect(process), f"SELECT v FROM {keyspace}.items") == [("second",)]


@pytest.mark.slow
def test_rows_of_a_bypassing_writer_are_not_lost(penumbra, connect, both, keyspace) -> None:
    create_tables(
        both,
        "CREATE TABLE items (tenant text, id int, v text, s set<int>, l list<int>, PRIMARY KEY (tenant, id))",
        "CREATE TABLE hits (tenant text PRIMARY KEY, n counter)",
    )
    old = both[0]
    old.execute("INSERT INTO items (tenant, id, v) VALUES ('acme', 1, 'first')")
    old.execute("UPDATE hits SET n = n + 5 WHERE tenant = 'acme'")
    process = penumbra(*FLAGS)
    move(process, keyspace, "acme", "target_primary")
    old.execute("UPDATE items SET v = %s WHERE tenant = 'acme' AND id = 1", ("it's; --\n",))
    old.execute("INSERT INTO items (tenant, id, v, s, l) VALUES ('acme', 2, 'new', {1, 2}, [2, 1])")
    old.execute("UPDATE hits SET n = n + 2 WHERE tenant = 'acme'")
    written = rows(old, "SELECT * FROM items")

    assert "source_compared" in closed_gates(process, "complete", "acme")
    assert failure(process, "verify", "acme", "--repair")["result"]["newer_on_shadow"] >= 2
    assert rows(old, "SELECT * FROM items") == written
    process.cli("verify", "acme", "--repair", "--discard-newer")
    assert rows(old, "SELECT id, v FROM items") == [(1, "first")]

    process.restart()
    assert "'new'" in process.cli("undo", "export", "acme")
    process.cli("undo", "restore", "acme", "--all")
    assert process.cli("undo", "drop", "acme", "--all", "-o", "json") == {"done": 0}
    process.settled()
    process.cli("complete", "acme")
    app = connect(process)
    assert rows(app, f"SELECT * FROM {keyspace}.items") == written
    assert rows(app, f"SELECT n FROM {keyspace}.hits") == [(7,)]
