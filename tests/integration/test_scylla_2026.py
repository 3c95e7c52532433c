"""Moves to and from the shim's profile of ScyllaDB 2026, without a manual ALTER.

If --source-cluster and --target-cluster name two ScyllaDB clusters, those take the place of the shim.
"""

import contextlib
import os
import signal
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest
import support
from cassandra import InvalidRequest
from cassandra.concurrent import execute_concurrent_with_args
from support import CassandraCluster, CommandFailed, eventually
from tenants import closed_gates

TENANT = uuid.UUID("88888888-8888-4888-8888-888888888888")
NEIGHBOUR = uuid.UUID("99999999-9999-4999-8999-999999999999")
LAST_YEAR = int((time.time() - 365 * 86400) * 1e6)
KEY = "system_domain_id uuid, k int"
PRIMARY_KEY = "PRIMARY KEY (system_domain_id, k)"
MOVES_WITH_CASSANDRA = pytest.mark.cassandra_only("it checks the translation between Cassandra and its own ScyllaDB")


@pytest.fixture
def scylla(source, target):
    """scylla(target) stands before Cassandra 5.0. scylla(source) stands before 4.1, which shows no element times."""
    with contextlib.ExitStack() as stack:

        def start(cluster, shows_elements=True):
            if cluster.is_users and cluster.is_scylla and shows_elements:
                return cluster
            address = support.SPARE_SHIM_ADDRESS if cluster is target else support.SECOND_SPARE_SHIM_ADDRESS
            shows_elements &= cluster is target
            hidden = () if shows_elements else ("--disable-feature", "WRITETIME_TTL_INDIVIDUAL_ELEMENT")
            return stack.enter_context(support.scylla_shim(cluster, address, "--profile", "2026", *hidden))

        yield start


@pytest.fixture(scope="module")
def spare_cluster():
    cluster = CassandraCluster.up(support.SPARE_NAME, "--version", "5.0", "--address", support.SPARE_ADDRESS)
    yield cluster
    if not support.keeps_clusters():
        cluster.down()


@pytest.fixture
def cassandra(spare_cluster, keyspace, connect):
    """A second Cassandra 5.0, because only that release has vectors and shows the times of elements."""
    yield spare_cluster
    connect(spare_cluster).execute(f"DROP KEYSPACE IF EXISTS {keyspace}", timeout=60)


def create_keyspace(session, keyspace, strategy="NetworkTopologyStrategy", more=""):
    replication = f"{{'class': '{strategy}', 'replication_factor': 1}}"
    session.execute(f"CREATE KEYSPACE {keyspace} WITH replication = {replication} {more}", timeout=60)


def options(session, keyspace, table):
    query = "SELECT * FROM system_schema.tables WHERE keyspace_name = %s AND table_name = %s"
    stored = session.execute(query, (keyspace, table)).one()._asdict()
    return {**stored, "id": None, "extensions": dict(stored["extensions"])}


def indexes(session, keyspace):
    rows = session.execute("SELECT * FROM system_schema.indexes WHERE keyspace_name = %s", (keyspace,))
    return [row.index_name for row in rows]


def findings(process):
    return {one["check"]: one for one in process.http("GET", "/v1/check")[1]["checks"]}


@MOVES_WITH_CASSANDRA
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
    assert during["tombstone_gc"] == before["extensions"]["tombstone_gc"] and b"true" not in during["cdc"]
    assert indexes(new, keyspace) == []
    assert "by_v" not in process.cli("schema", "diff")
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


def test_a_move_from_it_with_cdc_and_back(pair, source, target, keyspace, penumbra, connect):
    clusters, old, new = pair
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
    process.cli("switch", "acme", "--to", "shadow_async")
    assert not [line for line in process.cli("schema", "diff", "-o", "json")["not_carried"] if keyspace in line]
    process.cli("run", "acme")
    assert options(old, keyspace, "a") == options(new, keyspace, "a") == before

    if source.is_users:
        times = f"SELECT WRITETIME(s[4]), WRITETIME(s[1]), WRITETIME(m[1]), WRITETIME(u.a) FROM {table} WHERE {row} = 6"
        assert tuple(new.execute(times).one()) == (LAST_YEAR + 10, LAST_YEAR, LAST_YEAR, LAST_YEAR)
    else:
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


@pytest.mark.parametrize("release", ["2026.1", "2026.2"])
def test_elements_keep_their_times(cassandra, target, keyspace, scylla, penumbra, connect, release):
    shown = scylla(target, shows_elements=release == "2026.2")
    old, new = connect(shown), connect(cassandra)
    table, row = f"{keyspace}.a", f"system_domain_id = {TENANT} AND k"
    create_keyspace(old, keyspace)
    old.execute(f"CREATE TYPE {keyspace}.pair (a int, b int)", timeout=60)
    old.execute(
        f"CREATE TABLE {table} ({KEY}, v int, s set<int>, m map<text, int>, u pair, l list<int>, st set<int> static, "
        f"{PRIMARY_KEY}) WITH CLUSTERING ORDER BY (k DESC)",
        timeout=60,
    )
    for k in range(3):
        old.execute(
            f"INSERT INTO {table} (system_domain_id, k, v, s, m, u, l, st) VALUES ({TENANT}, {k}, 1, {{1}}, "
            f"{{'a': 1}}, {{a: 1, b: 1}}, [1, 1], {{1}}) USING TIMESTAMP {LAST_YEAR} AND TTL 7200"
        )
        old.execute(
            f"UPDATE {table} USING TIMESTAMP {LAST_YEAR + 10} AND TTL 3600 SET s = s + {{2}}, m['b'] = 2, u.b = 2, "
            f"l = l + [2], st = st + {{2}} WHERE {row} = {k}"
        )
    process = penumbra(source=shown, target=cassandra)
    process.cli("schema", "copy")
    process.cli("migration", "create", "acme", "--table", f"{keyspace}.*")
    process.cli("run", "acme")  # passes the gate ttls_known without a rule

    for column in ("s", "m", "u", "l", "st"):
        copied = new.execute(f"SELECT WRITETIME({column}), TTL({column}) FROM {table}").all()
        assert len(copied) == 3
        for times, ttls in copied:
            assert times == [LAST_YEAR] * (2 if column == "l" else 1) + [LAST_YEAR + 10], column
            assert all(7000 < ttl <= 7202 for ttl in ttls[:-1]) and 3400 < ttls[-1] <= 3602, column


@MOVES_WITH_CASSANDRA
def test_rack_lists_and_the_way_back(source, target, keyspace, scylla, penumbra, connect):
    def replication(session):
        stored = session.execute(f"SELECT * FROM system_schema.keyspaces WHERE keyspace_name = '{keyspace}'").one()
        return dict(getattr(stored, "replication_v2", None) or stored.replication)

    clusters = {"source": scylla(target), "target": scylla(source)}
    old, new = connect(clusters["source"]), connect(clusters["target"])
    datacenter, rack = old.execute("SELECT data_center, rack FROM system.local").one()
    racks = f"{{'class': 'NetworkTopologyStrategy', '{datacenter}': ['{rack}']}}"
    old.execute(f"CREATE KEYSPACE {keyspace} WITH replication = {racks}", timeout=60)
    old.execute(f"CREATE TABLE {keyspace}.a ({KEY}, v int, {PRIMARY_KEY})", timeout=60)
    to_cassandra = penumbra(source=clusters["source"], target=source)
    assert "rack lists require tablets" in to_cassandra.cli("schema", "copy")
    assert replication(connect(source))[datacenter] == "1"
    to_cassandra.stop()
    new.execute(f"DROP KEYSPACE {keyspace}", timeout=60)

    process = penumbra(**clusters)
    process.cli("schema", "copy")
    assert replication(new) == replication(old) and replication(new)[f"{datacenter}:0"] == rack

    new.execute(f"CREATE INDEX extra ON {keyspace}.a (v)", timeout=60)
    assert "index" in eventually(lambda: findings(process).get("way_back"), "check finds the index")["detail"]
    process.cli("migration", "create", "acme", "--table", f"{keyspace}.*")
    assert "`reverse` would be refused" in closed_gates(process, "run", "acme")["schemas_agree"]
    assert process.cli("migration", "show", "acme", "-o", "json")["phase"] == "shadow_sync"
    old.execute(f"CREATE INDEX extra ON {keyspace}.a (v)", timeout=60)
    process.cli("run", "acme", "--wait")
    built = 'SELECT * FROM system."IndexInfo" WHERE table_name = %s'
    eventually(lambda: old.execute(built, (keyspace,)).one(), "the source has built the index")
    process.cli("reverse", "acme")


def test_a_vector_index_moves_there_and_back(cassandra, target, keyspace, scylla, penumbra, connect):
    shown = scylla(target)
    old, new = connect(cassandra), connect(shown)
    create_keyspace(old, keyspace, "SimpleStrategy")
    old.execute(f"CREATE TABLE {keyspace}.a ({KEY}, e vector<float, 2>, {PRIMARY_KEY})", timeout=60)
    similarity = "WITH OPTIONS = {'similarity_function': 'euclidean'}"
    old.execute(f"CREATE INDEX near ON {keyspace}.a (e) USING 'sai' {similarity}", timeout=60)
    for k in range(5):
        insert = f"INSERT INTO {keyspace}.a (system_domain_id, k, e) VALUES ({TENANT}, {k}, [{k}, 1])"
        old.execute(f"{insert} USING TIMESTAMP {LAST_YEAR}")

    def index_options(session):
        query = "SELECT * FROM system_schema.indexes WHERE keyspace_name = %s"
        stored = [row.options for row in session.execute(query, (keyspace,))]
        return [(one["class_name"], one["similarity_function"]) for one in stored]

    process = penumbra(source=cassandra, target=shown)
    assert "tablets require NetworkTopologyStrategy" in process.cli("schema", "copy")
    assert index_options(new) == [("vector_index", "euclidean")]
    process.cli("migration", "create", "acme", "--table", f"{keyspace}.*")
    process.cli("switch", "acme", "--to", "shadow_async")
    assert index_options(new) == []
    process.cli("run", "acme", "--wait")
    assert index_options(new) == [("vector_index", "euclidean")]
    assert len(new.execute(f"SELECT k FROM {keyspace}.a").all()) == 5
    process.cli("reverse", "acme")
    process.cli("cancel", "acme")
    process.stop()

    old.execute(f"DROP INDEX {keyspace}.near", timeout=60)
    # This Penumbra did not create the table, which now differs from its source's.
    penumbra(source=shown, target=cassandra).cli("schema", "copy", "--table", f"{keyspace}.a")
    assert index_options(old) == [("sai", "euclidean")]


@MOVES_WITH_CASSANDRA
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


@MOVES_WITH_CASSANDRA
def test_schema_copy_fits_limits_and_enforced_tablets(source, target, keyspace, penumbra, connect):
    old = connect(source)
    create_keyspace(old, keyspace, "SimpleStrategy")
    old.execute(
        f"CREATE TABLE {keyspace}.a ({KEY}, {PRIMARY_KEY}) WITH memtable_flush_period_in_ms = 30000 AND "
        "compression = {'class': 'LZ4Compressor', 'chunk_length_in_kb': 256}",
        timeout=60,
    )
    with support.scylla_shim(target, support.SPARE_SHIM_ADDRESS, "--profile", "2026", "--tablets=enforced") as shown:
        process = penumbra(target=shown)
        assert "tablets require NetworkTopologyStrategy" in process.cli("schema", "copy", "--dry-run")
        process.cli("schema", "copy")
        copied = options(connect(shown), keyspace, "a")
        assert copied["memtable_flush_period_in_ms"] == 60000
        assert copied["compression"]["chunk_length_in_kb"] == "128"


@MOVES_WITH_CASSANDRA
def test_json_with_statics_is_resynced_and_closes_the_gate(source, target, keyspace, scylla, penumbra, connect):
    shown = scylla(target)
    old, new = connect(source), connect(shown)
    create_keyspace(old, keyspace)
    old.execute(f"CREATE TABLE {keyspace}.a ({KEY}, s int static, {PRIMARY_KEY})", timeout=60)
    process = penumbra(target=shown)
    process.cli("schema", "copy")

    def insert(session, tenant):
        document = f'{{"system_domain_id": "{tenant}", "k": 1, "s": 8}}'
        session.execute(session.prepare(f"INSERT INTO {keyspace}.a JSON ?"), (document,))

    def static_on_target(tenant):
        return [row.s for row in new.execute(f"SELECT s FROM {keyspace}.a WHERE system_domain_id = {tenant}")]

    insert(new, NEIGHBOUR)
    assert static_on_target(NEIGHBOUR) == [None]
    process.cli("migration", "create", "acme", "--tenant", str(TENANT), "--table", f"{keyspace}.*")
    process.cli("run", "acme", "--until", "shadow_sync")
    insert(connect(process), TENANT)
    eventually(lambda: static_on_target(TENANT) == [8], "the static column is on the target")
    process.cli("verify", "acme")
    with pytest.raises(CommandFailed, match="ignores static columns"):
        process.cli("switch", "acme", "--to", "target_primary")


@MOVES_WITH_CASSANDRA
def test_a_list_arrives_in_order_with_the_ttl_of_each_element(cassandra, target, keyspace, scylla, penumbra, connect):
    shown = scylla(target)
    old, new, behind = connect(cassandra), connect(shown), connect(target)
    create_keyspace(old, keyspace)
    old.execute(f"CREATE TABLE {keyspace}.a ({KEY}, l list<text>, {PRIMARY_KEY})", timeout=60)
    process = penumbra(source=cassandra, target=shown)
    process.cli("schema", "copy")
    # The elements are too large to share a batch.
    elements, ttls = [letter * 600_000 for letter in "abc"], [9000, 5000, 9000]

    def append_each(session, tenant):
        using = f"USING TTL ? AND TIMESTAMP {LAST_YEAR}"
        append = session.prepare(f"UPDATE {keyspace}.a {using} SET l = l + ? WHERE system_domain_id = ? AND k = 1")
        for element, ttl in zip(elements, ttls, strict=True):
            session.execute(append, (ttl, [element], tenant))

    def on_target(tenant):
        values, lives = behind.execute(f"SELECT l, ttl(l) FROM {keyspace}.a WHERE system_domain_id = {tenant}").one()
        return [(value[0], round(life, -3)) for value, life in zip(values, lives, strict=True)]

    append_each(new, NEIGHBOUR)
    assert on_target(NEIGHBOUR) == [("a", 9000)]
    append_each(old, TENANT)
    process.cli("migration", "create", "acme", "--tenant", str(TENANT), "--table", f"{keyspace}.*")
    process.cli("run", "acme")
    assert on_target(TENANT) == [("a", 9000), ("b", 5000), ("c", 9000)]


@pytest.fixture
def pair(source, target, keyspace, scylla, connect):
    """Two ScyllaDB clusters as arguments for `penumbra`, and a session with each."""
    clusters = {"source": scylla(target), "target": scylla(source)}
    return clusters, connect(clusters["source"]), connect(clusters["target"])


def paxos_tables(session, keyspace):
    rows = session.execute("SELECT * FROM system_schema.tables WHERE keyspace_name = %s", (keyspace,))
    return {row.table_name for row in rows if row.table_name.endswith("$paxos")}


def test_a_keyspace_moves_from_vnodes_to_tablets(pair, keyspace, penumbra, connect):
    clusters, old, new = pair
    create_keyspace(old, keyspace, more="AND tablets = {'enabled': false}")
    create_keyspace(new, keyspace, more="AND tablets = {'enabled': true}")
    row = f"system_domain_id = {TENANT} AND k = 1"
    for statement in (
        f"CREATE TABLE {keyspace}.a ({KEY}, v int, {PRIMARY_KEY})",
        f"CREATE TABLE {keyspace}.hits ({KEY}, n counter, {PRIMARY_KEY})",
        f"CREATE INDEX of_v ON {keyspace}.a (v)",
        f"CREATE MATERIALIZED VIEW {keyspace}.by_v AS SELECT * FROM {keyspace}.a WHERE system_domain_id IS NOT NULL "
        "AND k IS NOT NULL AND v IS NOT NULL PRIMARY KEY (system_domain_id, v, k)",
        f"INSERT INTO {keyspace}.a (system_domain_id, k, v) VALUES ({TENANT}, 1, 1) IF NOT EXISTS",
        f"UPDATE {keyspace}.hits SET n = n + 5 WHERE {row}",
    ):
        old.execute(statement, timeout=60)
    process = penumbra(**clusters)
    assert "refuses the mode repair on a view" in process.cli("schema", "copy")
    process.cli("migration", "create", "acme", "--table", f"{keyspace}.*")
    process.cli("run", "acme", "--wait")
    assert paxos_tables(new, keyspace) == {"a$paxos"} and not paxos_tables(old, keyspace)

    application = connect(process)
    assert application.execute(f"UPDATE {keyspace}.a SET v = 2 WHERE {row} IF v = 1").was_applied
    application.execute(f"UPDATE {keyspace}.hits SET n = n + 1 WHERE {row}")
    process.settled()
    for session in (application, old):
        assert session.execute(f"SELECT n FROM {keyspace}.hits").all() == [(6,)]
        assert session.execute(f"SELECT k FROM {keyspace}.a WHERE v = 2").all() == [(1,)]
        eventually(lambda on=session: on.execute(f"SELECT v FROM {keyspace}.by_v").all() == [(2,)], "the view follows")


@pytest.mark.slow
def test_a_standby_gets_the_paxos_tables_that_its_primary_has(pair, keyspace, penumbra, connect):
    clusters, old, new = pair
    create_keyspace(old, keyspace)
    old.execute(f"CREATE TABLE {keyspace}.plain ({KEY}, {PRIMARY_KEY})", timeout=60)
    key = "a timeuuid, b decimal, c frozen<list<int>>, d tuple<smallint, text>, e inet, f date, g time, h varint"
    old.execute(f"CREATE TABLE {keyspace}.locks ({key}, PRIMARY KEY ((a, b, c, d, e, f, g, h)))", timeout=60)
    process = penumbra(**clusters)
    process.cli("schema", "copy")
    process.cli("migration", "create", "acme", "--table", f"{keyspace}.*")
    process.cli("run", "acme", "--until", "shadow_sync")
    assert not paxos_tables(new, keyspace)
    values = f"{uuid.uuid1()}, 1, [1], (1, 'a'), '10.0.0.1', '2026-01-01', '10:00:00', 1"
    connect(process).execute(f"INSERT INTO {keyspace}.locks (a, b, c, d, e, f, g, h) VALUES ({values}) IF NOT EXISTS")
    eventually(lambda: paxos_tables(new, keyspace) == {"locks$paxos"}, "the standby has the Paxos table")
    assert "suspended" not in findings(process)


@pytest.mark.slow
def test_an_alter_during_the_copy_wins(pair, keyspace, penumbra, connect):
    clusters, old, new = pair
    create_keyspace(old, keyspace)
    old.execute(f"CREATE TABLE {keyspace}.a ({KEY}, {PRIMARY_KEY})", timeout=60)
    process = penumbra(**clusters)
    process.cli("schema", "copy")
    new.execute(f"ALTER TABLE {keyspace}.a WITH cdc = {{'enabled': true}}", timeout=60)
    process.cli("migration", "create", "acme", "--table", f"{keyspace}.*")
    process.cli("switch", "acme", "--to", "shadow_async")
    change = "cdc = {'enabled': false} AND tombstone_gc = {'mode': 'timeout'}"
    connect(process).execute(f"ALTER TABLE {keyspace}.a WITH {change}", timeout=60)
    process.cli("run", "acme")
    process.cli("complete", "acme")
    kept = options(new, keyspace, "a")["extensions"]
    assert b"timeout" in kept["tombstone_gc"] and b"true" not in kept["cdc"]


@MOVES_WITH_CASSANDRA
@pytest.mark.slow
def test_a_grace_that_repair_has_ignored_closes_the_gate(source, target, keyspace, scylla, penumbra, connect):
    shown = scylla(target)
    create_keyspace(connect(shown), keyspace)
    connect(shown).execute(f"CREATE TABLE {keyspace}.a ({KEY}, {PRIMARY_KEY}) WITH gc_grace_seconds = 0", timeout=60)
    process = penumbra(source=shown, target=source)
    process.cli("schema", "copy")
    process.cli("migration", "create", "acme", "--table", f"{keyspace}.*")
    assert "target: gc_grace_seconds = 0" in closed_gates(process, "run", "acme")["tombstones_kept"]


@pytest.mark.slow
def test_per_row_ttl_and_strong_consistency_close_the_gate(pair, keyspace, penumbra, connect):
    clusters, old, new = pair
    create_keyspace(old, keyspace)
    old.execute(f"CREATE TABLE {keyspace}.a ({KEY}, ends timestamp, {PRIMARY_KEY})", timeout=60)
    old.execute(f"ALTER TABLE {keyspace}.a TTL ends", timeout=60)
    process = penumbra(**clusters)
    process.cli("schema", "copy")
    process.cli("migration", "create", "acme", "--table", f"{keyspace}.*")
    assert f"{keyspace}.a has a per-row TTL" in closed_gates(process, "run", "acme")["schemas_agree"]
    connect(process).execute(f"ALTER TABLE {keyspace}.a TTL NULL", timeout=60)
    process.cli("switch", "acme", "--to", "shadow_async")
    process.cli("cancel", "acme")

    new.execute(f"DROP KEYSPACE {keyspace}", timeout=60)
    create_keyspace(new, keyspace, more="AND consistency = 'global'")
    assert f"keyspace {keyspace} is strongly consistent" in closed_gates(process, "run", "acme")["schemas_agree"]


@MOVES_WITH_CASSANDRA
@pytest.mark.slow
def test_the_shim_purges_by_the_mode(target, keyspace, scylla, connect):
    session = connect(scylla(target))
    create_keyspace(session, keyspace)
    graces = {"repair": 864000, "immediate": 864000, "timeout": 864000, "disabled": 0}
    for mode, grace in graces.items():
        create = f"CREATE TABLE {keyspace}.in_{mode} (k int PRIMARY KEY) WITH gc_grace_seconds = {grace}"
        session.execute(f"{create} AND tombstone_gc = {{'mode': '{mode}'}}", timeout=60)
        session.execute(f"DELETE FROM {keyspace}.in_{mode} WHERE k = 1")
        assert options(session, keyspace, f"in_{mode}")["gc_grace_seconds"] == grace
    time.sleep(2)  # A tombstone's age counts in whole seconds.
    for command in ("flush", "compact"):
        support.run_tool("nodetool", target.name, command, keyspace)
    for mode in graces:
        session.execute(f"INSERT INTO {keyspace}.in_{mode} (k) VALUES (1) USING TIMESTAMP {LAST_YEAR}")
    purged = [mode for mode in graces if session.execute(f"SELECT k FROM {keyspace}.in_{mode}").all()]
    assert purged == ["repair", "immediate"]


@MOVES_WITH_CASSANDRA
@pytest.mark.slow
def test_a_verify_reports_a_row_that_only_one_cluster_has_expired(source, target, keyspace, scylla, penumbra, connect):
    flags = ("--profile", "2026", "--ttl-period", "0.5")
    with support.scylla_shim(target, support.SPARE_SHIM_ADDRESS, *flags) as shown:
        old = connect(shown)
        create_keyspace(old, keyspace)
        old.execute(f"CREATE TABLE {keyspace}.a ({KEY}, ends bigint, {PRIMARY_KEY})", timeout=60)
        old.execute(f"ALTER TABLE {keyspace}.a TTL ends", timeout=60)
        process = penumbra("--accept-schema-loss", f"{keyspace}.a=row-ttl", source=shown, target=scylla(source))
        process.cli("schema", "copy")
        process.cli("migration", "create", "acme", "--table", f"{keyspace}.*")
        process.cli("run", "acme", "--until", "shadow_sync")
        application, now = connect(process), int(time.time())
        for k, ends in enumerate((1, now + 3600, now - 1)):
            application.execute(f"INSERT INTO {keyspace}.a (system_domain_id, k, ends) VALUES ({TENANT}, {k}, {ends})")
        eventually(lambda: old.execute(f"SELECT k FROM {keyspace}.a").all() == [(0,), (1,)], "the row expires")
        with pytest.raises(CommandFailed, match="k=2"):
            process.cli("verify", "acme")


def requests_for(session, keyspace, table):
    """Cassandra's count of SELECTs."""
    counted = "SELECT count FROM system_views.coordinator_{}_latency WHERE keyspace_name = %s AND table_name = %s"
    return sum(session.execute(counted.format(kind), (keyspace, table)).one()[0] for kind in ("read", "scan"))


@MOVES_WITH_CASSANDRA
@pytest.mark.parametrize("probes", ["on", pytest.param("off", marks=pytest.mark.slow)])
def test_collections_are_copied_by_the_page(source, target, keyspace, scylla, penumbra, connect, probes):
    shown = scylla(target)
    old, behind = connect(shown), connect(target.inside)
    create_keyspace(old, keyspace)
    columns = {"plain": "s frozen<set<int>>", "sets": "s set<int>", "lists": "s list<int>"}
    for name, column in columns.items():
        old.execute(f"CREATE TABLE {keyspace}.{name} ({KEY}, {column}, {PRIMARY_KEY})", timeout=60)
        insert = f"INSERT INTO {keyspace}.{name} (system_domain_id, k, s) VALUES (?, 1, ?) USING TIMESTAMP {LAST_YEAR}"
        rows = [(uuid.UUID(int=n), [n, 1000 + n, 2000 + n]) for n in range(600)]
        execute_concurrent_with_args(behind, behind.prepare(insert), rows)
    # A table's splits are small until its first one ends. With several at once, timing decides how many those are.
    process = penumbra(f"--probe-ttls={probes}", "--copy.parallelism=1", source=shown, target=source)
    process.cli("schema", "copy")
    process.cli("migration", "create", "acme", "--table", f"{keyspace}.*")
    process.cli("switch", "acme", "--to", "shadow_async")
    process.cli("copy", "acme")
    plain, sets, lists = (requests_for(behind, keyspace, name) for name in columns)
    # Cassandra counts each partition of an IN, so the shim's fragments of 600 lists count as 600 requests.
    assert sets <= (3 if probes == "on" else 1.5) * plain and lists - 600 < 300, (plain, sets, lists)
    process.cli("verify", "acme")

    # A deletion just after the write removes exactly the elements that were copied with their timestamps.
    new = connect(source)
    for name in ("sets", "lists"):
        delete = f"DELETE s FROM {keyspace}.{name} USING TIMESTAMP {LAST_YEAR + 5} WHERE system_domain_id = ? AND k = 1"
        execute_concurrent_with_args(new, new.prepare(delete), [(key,) for key, _ in rows])
        left = [row for row in new.execute(f"SELECT s FROM {keyspace}.{name}") if row.s]
        assert len(left) == (0 if probes == "on" else 600), name


@pytest.mark.slow
def test_a_copy_leaves_the_rate_limit_to_the_application(source, target, keyspace, scylla, penumbra, connect):
    shown = scylla(target)
    old, behind = connect(shown), connect(target.inside)
    create_keyspace(old, keyspace)
    limit = "per_partition_rate_limit = {'max_reads_per_second': 20}"
    old.execute(f"CREATE TABLE {keyspace}.a ({KEY}, s set<int>, {PRIMARY_KEY}) WITH {limit}", timeout=60)
    insert = behind.prepare(f"INSERT INTO {keyspace}.a (system_domain_id, k, s) VALUES ({TENANT}, ?, ?)")
    execute_concurrent_with_args(behind, insert, [(k, {k}) for k in range(1000)])
    process = penumbra(source=shown, target=source)
    process.cli("schema", "copy")
    process.cli("migration", "create", "acme", "--tenant", str(TENANT), "--table", f"{keyspace}.*")
    process.cli("switch", "acme", "--to", "shadow_async")
    read = old.prepare(f"SELECT k FROM {keyspace}.a WHERE system_domain_id = ? AND k = 1")
    with ThreadPoolExecutor() as pool:
        copy = pool.submit(process.cli, "copy", "acme", "-o", "json")
        while not copy.done():
            old.execute(read, (TENANT,))
            time.sleep(0.1)  # The application uses half of the limit.
    assert copy.result()["result"]["rows"] == 1000
    with pytest.raises(Exception, match="rate limit"):
        execute_concurrent_with_args(old, read, [(TENANT,)] * 200)
