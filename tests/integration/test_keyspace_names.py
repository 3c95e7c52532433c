"""A keyspace has another name on the target, and two sources are merged into one target."""

from __future__ import annotations

from collections.abc import Iterator

import decoy
import pytest
import support
from cassandra import AlreadyExists, InvalidRequest, Unauthorized
from cassandra.auth import PlainTextAuthProvider
from cassandra.protocol import SyntaxException
from cassandra.query import BatchStatement, BatchType, SimpleStatement
from support import CassandraCluster, eventually, known_tables
from tenants import FLAGS, advance, create, move, rows

SCHEMA = ("CREATE TYPE city (name text)", "CREATE TYPE address (cities list<frozen<city>>)",
          "CREATE TABLE orders (tenant text, id int, homes map<int, frozen<address>>, PRIMARY KEY (tenant, id))")
MARKED = ("INSERT INTO orders (tenant, id) VALUES ('acme', 99)", "CREATE TABLE theirs (id int PRIMARY KEY)")
INSERT = "INSERT INTO {}.orders (tenant, id, homes) VALUES ('acme', {}, {{1: {{cities: [{{name: 'Oslo'}}]}}}})"


@pytest.fixture
def there(keyspace, target, connect) -> Iterator[str]:
    """The keyspace's name on the target, which is longer and needs quotes. The target also has a decoy."""
    name = f"Moved_{keyspace[::-1]}"
    decoy.create(target.inside, keyspace, *SCHEMA, *MARKED)
    with decoy.untouched(target.inside, [keyspace]):
        yield name
    connect(target).execute(f'DROP KEYSPACE IF EXISTS "{name}"', timeout=60)


@pytest.fixture
def spare() -> Iterator:
    made = []

    def start(*flags: str) -> CassandraCluster:
        made.append(CassandraCluster.up(support.SPARE_NAME, "--address", support.SPARE_ADDRESS, "--fresh", *flags))
        return made[-1]
    yield start
    for cluster in made:
        cluster.down()


def test_a_keyspace_moves_to_another_name(penumbra, connect, target, keyspace, there) -> None:
    process = penumbra(*FLAGS, "--map-keyspace", f"{keyspace}={there}", "--target-compression", "lz4")
    decoy.create(process.contact_point, keyspace, *SCHEMA, INSERT.format(keyspace, 1))
    process.cli("migration", "create", "m", "--table", f"{keyspace}.*")
    advance(process, "m", "shadow_sync")
    apps = [connect(process, protocol_version=version) for version in (3, 4, 5)]
    reads = [app.prepare(f"SELECT * FROM {keyspace}.orders WHERE tenant = ?") for app in apps]
    apps[0].execute(INSERT.format(keyspace, 2))
    advance(process, "m", "target_only")
    # The node forgets the statements of an altered table.
    apps[1].execute(f"ALTER TABLE {keyspace}.orders WITH comment = 'moved'")
    for number, (app, read) in enumerate(zip(apps, reads, strict=True), start=3):
        app.execute(INSERT.format(keyspace, number))
        found = list(app.execute(read, ["acme"]))
        assert [(row.id, row.homes[1].cities[0].name) for row in found] == [(n + 1, "Oslo") for n in range(number)]
    assert rows(connect(target), f'SELECT count(*) FROM "{there}".orders') == [(5,)]
    assert process.http("GET", "/v1/finish")[1]["applications"]["keyspaces"] == {keyspace: there}

    process.stop()
    process.flags = (*FLAGS, "--map-keyspace", f"{keyspace}=elsewhere")
    with pytest.raises(AssertionError, match="has begun to move"):
        process.start()
    process.flags = FLAGS
    assert len(rows(connect(process.start()), f"SELECT id FROM {keyspace}.orders")) == 5


def test_the_targets_schema_has_the_applications_names(penumbra, connect, keyspace, there) -> None:
    process = penumbra("--phase", "target_primary", "--map-keyspace", f"{keyspace}={there}")
    watcher = connect(process)
    decoy.create(process.contact_point, keyspace, *SCHEMA, "CREATE INDEX by_id ON orders (id)")
    eventually(lambda: known_tables(watcher, keyspace) == {"orders"}, "events tell the driver of the table")
    app = connect(process)
    assert known_tables(app, keyspace) == {"orders"} and there not in app.cluster.metadata.keyspaces

    def shown(text: str, fetch_size: int = 5000) -> str:
        found = str(rows(app, SimpleStatement(text, fetch_size=fetch_size)))
        assert there not in found and "theirs" not in found, text
        return found

    assert shown("SELECT table_name FROM system_schema.tables", 7).count("'orders'") >= 1
    assert shown("SELECT keyspace_name AS k FROM system_schema.keyspaces", 1).count(keyspace) == 1
    assert keyspace in shown("SELECT JSON * FROM system_schema.types")
    names = rows(app, "SELECT keyspace_name FROM system_schema.keyspaces")
    assert rows(app, f"SELECT keyspace_name FROM system_schema.keyspaces LIMIT {len(names)}") == names
    assert rows(app, SimpleStatement("SELECT count(*) FROM system_schema.keyspaces", fetch_size=2)) == [(len(names),)]
    assert "orders" in shown("SELECT JSON table_name, caching FROM system_schema.tables")
    app.execute(f"CREATE FUNCTION {keyspace}.twice(n int) RETURNS NULL ON NULL INPUT RETURNS int LANGUAGE java "
                "AS 'return n * 2;'", timeout=60)
    app.execute(INSERT.format(keyspace, 1))
    twice = f"twice(id) FROM {keyspace}.orders WHERE tenant = 'acme'"
    for form in (str, app.prepare):
        assert app.execute(form(f"SELECT {twice}")).column_names == [f"{keyspace}.twice(id)"]
        assert rows(app, form(f"SELECT JSON {twice}")) == [(f'{{"{keyspace}.twice(id)": 2}}',)]
    eventually(lambda: keyspace in shown('SELECT * FROM system."IndexInfo"'), "the index is built")
    for text in ("DESCRIBE KEYSPACES", "DESCRIBE SCHEMA WITH INTERNALS", f"DESCRIBE {keyspace}", "DESCRIBE TYPES"):
        assert keyspace in shown(text, 2)
    assert f"CREATE INDEX by_id ON {keyspace}.orders" in shown(f"DESCRIBE TABLE {keyspace}.orders")
    by_name = app.prepare("SELECT table_name FROM system_schema.tables WHERE keyspace_name IN ?")
    assert [rows(app, by_name, [[name]]) for name in (keyspace, there)] == [[("orders",)], []]

    with pytest.raises(AlreadyExists) as raised:
        app.execute(f"CREATE TABLE {keyspace}.orders (id int PRIMARY KEY)")
    assert raised.value.keyspace == keyspace
    for text, error, words in ((f"SELECT nothing FROM {keyspace}.orders", InvalidRequest, f"{keyspace}.orders"),
                               (f'SELECT * FROM "{there}".orders', InvalidRequest, "does not exist"),
                               (f"DELETE {keyspace}.orders WHERE tenant = 'acme'", SyntaxException, "cannot parse"),
                               ("SELECT avg(position) FROM system_schema.columns", InvalidRequest, "map-keyspace")):
        with pytest.raises(error, match=words):
            app.execute(text)
    batch = BatchStatement(BatchType.UNLOGGED)
    for number in range(12):
        batch.add(f"INSERT INTO {keyspace}.orders (tenant, id) VALUES ('{number}', 1)")
    assert f"{keyspace}.orders" in app.execute(batch).response_future.warnings[0]
    trace = app.execute(f"SELECT * FROM {keyspace}.orders WHERE tenant = '1'", trace=True).get_query_trace(30)
    told = str([trace.parameters, [event.description for event in trace.events]])
    assert keyspace in told and there not in told
    app.execute(f"TRUNCATE {keyspace}.orders", timeout=60)
    app.execute(f"DROP KEYSPACE {keyspace}", timeout=60)
    eventually(lambda: keyspace not in watcher.cluster.metadata.keyspaces, "events tell the driver of the drop")


@pytest.mark.slow
def test_permissions_have_the_applications_names(penumbra, connect, spare, keyspace) -> None:
    target = spare("--version", "5.0", "--auth")
    root = PlainTextAuthProvider("cassandra", "cassandra")
    direct = connect(target, auth_provider=root)
    for name in (keyspace, "moved"):
        direct.execute(f"CREATE KEYSPACE {name} WITH replication = {decoy.REPLICATION}", timeout=60)
        direct.execute(f"CREATE TABLE {name}.t (id int PRIMARY KEY)", timeout=60)
    direct.execute("CREATE ROLE app WITH LOGIN = true AND PASSWORD = 'secret'")
    direct.execute(f"GRANT MODIFY ON KEYSPACE {keyspace} TO app")
    process = penumbra("--phase", "target_only", "--force", "--reason", "a test", "--map-keyspace", f"{keyspace}=moved",
                       "--target-user", "cassandra", "--target-password", "cassandra", target=target)
    admin = connect(process, auth_provider=root)
    admin.execute(f"GRANT SELECT ON {keyspace}.t TO app")

    def granted(session, text: str = "LIST ALL PERMISSIONS OF app") -> set[str]:
        return {row.resource for row in session.execute(text)}

    assert granted(direct) == {f"<keyspace {keyspace}>", "<table moved.t>"}
    assert granted(admin) == {f"<table {keyspace}.t>"}
    assert granted(admin, "SELECT * FROM system_auth.role_permissions WHERE role = 'app'") == {f"data/{keyspace}/t"}
    app = connect(process, auth_provider=PlainTextAuthProvider("app", "secret"))
    assert rows(app, f"SELECT * FROM {keyspace}.t") == []
    with pytest.raises(Unauthorized, match=f"<table {keyspace}.t>"):
        app.execute(f"INSERT INTO {keyspace}.t (id) VALUES (1)")


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_two_penumbras_merge_two_sources(penumbra, connect, source, target, spare, keyspace) -> None:
    """Both have the table `ledger`, with other tenants. The second also has a table of its own."""
    ledger = "CREATE TABLE ledger (tenant text, id int, n int, PRIMARY KEY (tenant, id))"
    entry = f"INSERT INTO {keyspace}.ledger (tenant, id, n) VALUES ('{{}}', {{}}, 1)"
    annex = spare("--version", "4.1")
    decoy.create(annex.inside, keyspace, ledger, entry.format("zinc", 7))
    first = penumbra(*FLAGS)
    decoy.create(first.contact_point, keyspace, ledger, entry.format("acme", 1))
    second = penumbra(*FLAGS, source=annex, address=support.PEER_PENUMBRA_ADDRESS)
    apps = {"acme": connect(first), "zinc": connect(second)}
    apps["zinc"].execute(f"CREATE TABLE {keyspace}.notes (id int PRIMARY KEY)", timeout=60)
    apps["zinc"].execute(f"INSERT INTO {keyspace}.notes (id) VALUES (3)")

    def refuses_removals(app, *statements: str) -> None:
        for text in (f"DROP TABLE {keyspace}.ledger", f"ALTER TABLE {keyspace}.ledger DROP n",
                     f"DROP KEYSPACE {keyspace}", *statements):
            with pytest.raises(InvalidRequest, match="did not come from this source"):
                app.execute(text, timeout=60)

    move(first, keyspace, "acme", "target_primary")
    refuses_removals(apps["zinc"])  # It has no migration yet.
    create(second, keyspace, "zinc")
    second.cli("migration", "create", "notes", "--table", f"{keyspace}.notes")
    for name in ("zinc", "notes"):
        advance(second, name, "target_primary")
    for tenant, app in apps.items():
        app.execute(entry.format(tenant, 8))
        refuses_removals(app, f"TRUNCATE {keyspace}.ledger")
    first.cli("reverse", "acme")
    for process in (first, second):
        process.cli("verify", "--all", "--repair")
    advance(first, "acme", "target_only")
    second.cli("complete", "--all")

    everything = f"SELECT tenant, id FROM {keyspace}.ledger"
    own = [("acme", 1), ("acme", 8)], [("zinc", 7), ("zinc", 8)]
    assert sorted(rows(connect(target), everything)) == own[0] + own[1]
    assert (rows(connect(source), everything), rows(connect(annex), everything)) == own
    assert rows(apps["zinc"], f"SELECT id FROM {keyspace}.notes") == [(3,)]
    assert known_tables(connect(source), keyspace) == {"ledger"}
