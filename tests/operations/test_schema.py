"""Tables and keyspaces change while they move."""

import uuid

import notes
from cassandra import ConsistencyLevel
from cassandra.concurrent import execute_concurrent_with_args
from migration import NOTICE, Migration
from ring import SUPERUSER, replication
from twins import ExtraRight, LastingError, WrongRead, comes_true


def test_the_default_ttl_changes_while_writes_are_pending(begin) -> None:
    # A slow replay stands for a long backlog. Cassandra 4.1 hides the TTL of a set's elements.
    it = begin("--replay.writes-per-second", "20", "--collection-ttl", "*.items=row")
    it.deploy("ALTER TABLE {keyspace}.items WITH default_time_to_live = 86400")

    def rows_that_live_long(application) -> int:
        query = f"SELECT ttl(a) FROM {application.table} WHERE system_domain_id = {notes.OWNER}"
        return sum(ttl > 3600 for (ttl,) in application.session.execute(query))

    with it.twins.event("the default TTL changed"), it.target.stalled():
        it.migration.wait_for_cluster("target", "down")
        it.twins.execute(*map(notes.insert, range(100)))
        assert it.migration.show()["owed"] >= 100
        it.deploy("ALTER TABLE {keyspace}.items WITH default_time_to_live = 3600")
    it.switch()
    it.twins.expect(WrongRead, "the rows that keep their TTL of a day", rows_that_live_long, 100)


def test_a_column_is_added_on_the_source_alone(begin) -> None:
    it = begin()
    it.twins.execute(notes.insert(1))

    def read_coupon(application):
        return application.ask(f"SELECT coupon FROM {{table}} WHERE system_domain_id = {notes.OWNER}")

    with it.twins.event("the column was added"):
        it.source.execute(*(f"ALTER TABLE {application.table} ADD coupon text" for application in it.twins))
        it.twins.expect_soon(LastingError, "a read of the new column", read_coupon, [(None,)])
    it.fail_over(unless_warned_of="coupon")
    it.twins.expect_soon(LastingError, "that read after the failover", read_coupon, [(None,)])


def test_tables_are_created_again_while_the_target_is_down(begin) -> None:
    """The node that Penumbra reads the schema from hears of a change later than its coordinator."""
    it = begin()
    application = it.twins.proxied
    admin = it.connect_beside(application, SUPERUSER)
    tables = [f"{application.keyspace}.daily{number}" for number in range(3)]
    columns = "(system_domain_id uuid PRIMARY KEY, v int)"
    for table in tables:
        admin.execute(f"CREATE TABLE {table} {columns}", timeout=90)
    with it.twins.event("the tables were created again"), it.target.stalled():
        it.migration.wait_for_cluster("target", "down")
        for table in tables:
            admin.execute(f"DROP TABLE {table}", timeout=90)
            admin.execute(f"CREATE TABLE {table} {columns}", timeout=90)
            for value in range(6):
                admin.execute(f"INSERT INTO {table} (system_domain_id, v) VALUES ({notes.OWNER}, {value})")
    it.migration.wait_in_step()
    assert [it.target.read(f"SELECT v FROM {table}") for table in tables] == [[(5,)]] * len(tables)


def test_the_replication_changes(begin) -> None:
    it = begin()
    keys = [(uuid.UUID(int=number),) for number in range(100, 200)]

    def rows_missed_by_single_replicas(application) -> int:
        read = application.session.prepare(f"SELECT id FROM {application.table} WHERE system_domain_id = ?")
        read.consistency_level = ConsistencyLevel.LOCAL_ONE  # the default of the drivers
        # The proxy spreads reads over the replicas only if several are in flight.
        results = execute_concurrent_with_args(application.session, read, keys * 3, concurrency=20)
        return sum(rows.one() is None for _, rows in results)

    with it.twins.event("a replica was removed"):
        it.deploy(f"ALTER KEYSPACE {{keyspace}} WITH {replication(2)}")
        it.twins.execute(*(f"INSERT INTO {{table}} (system_domain_id, id) VALUES ({key}, 1)" for (key,) in keys))
    with it.twins.event("the replica was added again"):
        it.deploy(f"ALTER KEYSPACE {{keyspace}} WITH {replication(3)}")
        for application in it.twins:
            it.source.repair(application.keyspace)  # The operator repairs the cluster that serves the keyspace.
    it.twins.expect(WrongRead, "rows that are missed after the repair", rows_missed_by_single_replicas, 0)
    it.switch(unless_refused_for="replica")
    it.twins.expect(WrongRead, "rows that are missed after the switch", rows_missed_by_single_replicas, 0)


def test_the_target_has_another_teams_keyspace(begin) -> None:
    """The direct application is the other team. A client of the source must never find its rows."""
    it = begin(twin_on="target", phase=None)
    foreign = f"SELECT id FROM {it.twins.direct.table} LIMIT 1"
    assert it.source.read(foreign) == "InvalidRequest"
    with it.twins.event("everyone moved"):
        it.process.cli("run", "--all", "--create", "--wait")
        it.twins.go_on()
    everyone = Migration(it.process, "everyone")
    if comes_true(lambda: everyone.show()["health"]["next_action"] == "schema_copy", NOTICE):
        it.process.cli("schema", "copy")  # The operator follows the advice.
    if (found := it.source.read(foreign)) != "InvalidRequest":
        raise ExtraRight(f"the source now has the other team's table, and a read of it gives {found}")
    with it.twins.event("everyone moved back"):
        everyone.change_primary()
        it.twins.go_on()
