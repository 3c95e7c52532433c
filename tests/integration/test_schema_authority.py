"""A table's schema and its reads come from its authority."""

from __future__ import annotations

import pytest
from cassandra import InvalidRequest, Unavailable
from cassandra.cluster import NoHostAvailable
from cassandra.protocol import OverloadedErrorMessage
from cassandra.query import SimpleStatement
from support import eventually, known_tables
from tenants import FLAGS, advance, behind_relay, create_tables, failure, move, rows

ITEMS = "CREATE TABLE items (tenant text, id int, v text, PRIMARY KEY (tenant, id))"
FILL = "UPDATE items SET v = 'old' WHERE tenant IN ('acme', 'stays') AND id IN (1, 2, 3, 4)"


def move_keyspace(process, keyspace: str, until: str) -> None:
    process.cli("migration", "create", "whole", "--table", f"{keyspace}.*")
    advance(process, "whole", until)


def application(connect, process, keyspace):
    session = connect(process)
    session.set_keyspace(keyspace)
    return session


def test_a_cursor_passes_between_proxied_and_direct_clients(penumbra, connect, both, keyspace) -> None:
    create_tables(both, ITEMS)
    both[0].execute(FILL)
    process = penumbra(*FLAGS)
    app = application(connect, process, keyspace)
    listing = SimpleStatement("SELECT id FROM items WHERE tenant = 'acme'", fetch_size=2)
    cursor = app.execute(listing).paging_state
    assert [row.id for row in both[0].execute(listing, paging_state=cursor)] == [3, 4]
    move(process, keyspace, "acme", "target_primary")
    assert [row.id for row in app.execute(listing, paging_state=cursor)] == [3, 4]
    process.cli("complete", "acme")
    cursor = app.execute(listing).paging_state
    assert [row.id for row in both[1].execute(listing, paging_state=cursor)] == [3, 4]


@pytest.mark.slow
def test_a_rename_cannot_give_rows_another_owner(penumbra, connect, both, keyspace) -> None:
    create_tables(both, ITEMS, "CREATE TABLE invoices (customer text PRIMARY KEY)")
    process = penumbra(*FLAGS)
    move(process, keyspace, "acme", "target_only")
    app = application(connect, process, keyspace)
    for change in ("invoices RENAME customer TO tenant", "items RENAME tenant TO customer"):
        with pytest.raises(InvalidRequest, match="tenant column"):
            app.execute(f"ALTER TABLE {change}")
    app.execute("ALTER TABLE items RENAME id TO number")


@pytest.mark.slow
def test_no_verify_proves_a_shadow_without_a_renamed_table(penumbra, both, keyspace) -> None:
    def health() -> dict:
        return process.cli("migration", "show", "acme", "-o", "json")["health"]

    create_tables(both, ITEMS, "CREATE TABLE users (tenant text PRIMARY KEY)")
    both[0].execute(FILL)
    process = penumbra(*FLAGS)
    move(process, keyspace, "acme", "shadow_sync")
    create_tables(both, "ALTER TABLE items RENAME tenant TO customer")
    eventually(lambda: "Rename the column back" in health()["summary"], "the status names the remedy")
    assert "Rename the column back" in failure(process, "verify", "acme")["error"]
    assert health()["sync"] == "unknown"
    create_tables(both, "ALTER TABLE items RENAME customer TO tenant")
    eventually(lambda: health()["sync"] == "in_step", "the automatic verify", within=90)


@pytest.mark.slow
def test_a_delete_spares_the_only_copy_of_a_dropped_table(penumbra, connect, both, keyspace) -> None:
    create_tables(both, ITEMS, "CREATE TABLE users (tenant text PRIMARY KEY)")
    both[0].execute(FILL)
    process = penumbra(*FLAGS)
    move_keyspace(process, keyspace, "shadow_sync")
    app = application(connect, process, keyspace)
    app.execute("DELETE FROM items WHERE tenant = 'acme' AND id = 1")
    create_tables(both[:1], "DROP TABLE items")
    eventually(lambda: known_tables(app, keyspace) == {"users"}, "the application hears of the DROP")
    with pytest.raises(InvalidRequest, match="items"):
        app.execute("DELETE FROM items WHERE tenant = 'acme' AND id = 2")
    assert rows(both[1], "SELECT id FROM items WHERE tenant = 'acme'") == [(2,), (3,), (4,)]


@pytest.mark.slow
def test_an_authority_that_was_away_gets_every_change(penumbra, connect, both, target, keyspace) -> None:
    create_tables(both, ITEMS)
    both[0].execute(FILL)
    with behind_relay(target) as (relayed, _):
        process = penumbra(*FLAGS, target=relayed)
        move(process, keyspace, "acme", "target_only")
    app = connect(process)
    table = f"{keyspace}.items"
    for change in (f"ALTER TABLE {table} DROP v", f"ALTER TABLE {table} ADD v text",
                   f"CREATE INDEX by_v ON {table} (v)"):
        app.execute(change, timeout=90)

    def values() -> list[tuple]:
        try:
            return rows(app, f"SELECT v FROM {table} WHERE tenant = 'acme'")
        except (NoHostAvailable, OverloadedErrorMessage, Unavailable):
            return []

    with behind_relay(target):
        assert set(eventually(values, "the target serves the table again", within=90)) == {(None,)}
        assert rows(both[1], "SELECT index_name FROM system_schema.indexes WHERE keyspace_name = %s",
                    (keyspace,)) == [("by_v",)]


@pytest.mark.slow
def test_a_complete_keyspace_is_dropped_on_the_source(penumbra, connect, both, keyspace) -> None:
    create_tables(both, ITEMS)
    both[0].execute(FILL)
    process = penumbra(*FLAGS)
    move_keyspace(process, keyspace, "target_only")
    app = application(connect, process, keyspace)
    read = app.prepare("SELECT v FROM items WHERE tenant = 'acme' AND id = 1")
    both[0].execute(f"DROP KEYSPACE {keyspace}", timeout=60)
    app.execute("CREATE TABLE more (id int PRIMARY KEY)")
    assert rows(app, read) == [("old",)]
    eventually(lambda: known_tables(app, keyspace) == {"items", "more"}, "the driver keeps the keyspace")
    fresh = application(connect, process, keyspace)
    assert known_tables(fresh, keyspace) == {"items", "more"}
    columns = fresh.prepare("SELECT column_name AS name, type FROM system_schema.columns "
                            "WHERE keyspace_name = ? AND table_name = ?")
    assert rows(fresh, columns, (keyspace, "more")) == [("id", "int")]
    assert rows(fresh, "SELECT count(*) FROM system.local") == [(1,)]
    assert keyspace not in process.cli("schema", "copy", "--dry-run")
    app.execute(f"DROP KEYSPACE {keyspace}")
    assert keyspace not in connect(process).cluster.metadata.keyspaces


@pytest.mark.cassandra_only("SAI and vectors of Cassandra 5.0")
def test_a_complete_keyspace_uses_what_only_the_target_has(penumbra, connect, both, keyspace) -> None:
    create_tables(both, ITEMS)
    both[0].execute(FILL)
    process = penumbra(*FLAGS)
    move_keyspace(process, keyspace, "target_only")
    app = application(connect, process, keyspace)
    app.execute("ALTER TABLE items ADD embedding vector<float, 2>")
    app.execute("CREATE TABLE docs (id int PRIMARY KEY, embedding vector<float, 2>)")
    app.execute("CREATE CUSTOM INDEX near ON docs (embedding) USING 'StorageAttachedIndex'")
    app.execute("INSERT INTO docs (id, embedding) VALUES (1, [1.0, 0.5])")
    assert "embedding" in connect(process).cluster.metadata.keyspaces[keyspace].tables["items"].columns
    both[1].execute("CREATE TABLE chunks (id int PRIMARY KEY, embedding vector<float, 2>)", timeout=60)
    app.execute(app.prepare("INSERT INTO chunks (id, embedding) VALUES (?, [1.0, 0.5])"), (1,))
    eventually(lambda: "chunks" in known_tables(app, keyspace), "the driver hears of the table")
    assert rows(app, "SELECT id FROM docs ORDER BY embedding ANN OF [1.0, 0.4] LIMIT 1") == [(1,)]
    process.cli("schema", "report")


@pytest.mark.slow
def test_schema_copy_gives_the_source_only_its_own_tables(penumbra, connect, both, keyspace) -> None:
    create_tables(both, ITEMS)
    process = penumbra(*FLAGS)
    move_keyspace(process, keyspace, "target_primary")
    both[1].execute("CREATE TABLE more (id int PRIMARY KEY)", timeout=60)
    both[0].execute("DROP TABLE items", timeout=60)
    process.cli("schema", "copy")
    tables = f"SELECT table_name FROM system_schema.tables WHERE keyspace_name = '{keyspace}'"
    assert rows(both[0], tables) == [("items",)]
