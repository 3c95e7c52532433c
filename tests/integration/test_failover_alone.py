"""Either cluster alone is enough for the tenants that it holds."""

from __future__ import annotations

import pytest
from cassandra.cluster import ResponseFuture
from cassandra.protocol import PrepareMessage
from outage import either_cluster, start_site_fixture, tables_fixture  # noqa: F401
from support import eventually, known_tables
from tenants import rows


@either_cluster
def test_sessions_statements_schema_changes_and_a_restart(start_site, lost) -> None:
    site = start_site()
    old = site.connect()
    ledger = site.tenant(old)
    identity = "SELECT cluster_name, data_center, partitioner FROM system.local"
    known_as = rows(old, identity)
    versions = (4,) if any(cluster.is_scylla for cluster in site.clusters.values()) else (4, 5)
    site.cut(lost)
    site.fail_over("acme")

    def works(session, alias: str) -> None:
        """The alias makes a statement that no cache has."""
        assert rows(session, identity) == known_as
        assert {"items", "counts"} <= known_tables(session, site.keyspace)
        session.execute(f"USE {site.keyspace}")
        ledger.write(session, 1)
        assert not ledger.losses(session)
        session.execute(f"INSERT INTO items (tenant, id, c, v) VALUES ('{ledger.tenant}', 0, 0, 7)")
        read = session.prepare(f"SELECT v AS {alias} FROM items WHERE tenant = ? AND id = 0")
        assert rows(session, read, [ledger.tenant]) == [(7,)]

    works(old, "old")
    for version in versions:
        works(site.connect(protocol_version=version), f"new{version}")
    name = f"without_{lost}"
    table = f"{site.keyspace}.{name}"
    other = site.connect()
    old.execute(f"CREATE TABLE {table} (tenant text PRIMARY KEY, v int)")
    old.execute(f"INSERT INTO {table} (tenant, v) VALUES ('{ledger.tenant}', 1)")
    eventually(lambda: name in known_tables(other, site.keyspace), "another session hears of the table")

    site.process.restart()
    assert site.process.http("GET", "/readyz")[0] == 200
    assert site.get("/v1/status")["rest_served"] == (lost == "target")
    for version in versions:
        works(site.connect(protocol_version=version), f"restarted{version}")

    site.restore(lost)
    site.process.settled()
    returned = site.connect(lost)
    assert rows(returned, f"SELECT tenant, v FROM {table}") == [(ledger.tenant, 1)]
    assert not ledger.losses(returned)


@pytest.mark.slow
@either_cluster
def test_a_schema_change_that_is_pending_for_the_survivor(start_site, lost) -> None:
    site = start_site()
    session = site.connect()
    ledger = site.tenant(session)
    table, column, key = f"{site.keyspace}.items", f"on_{lost}", f"tenant = '{ledger.tenant}' AND id = 0"
    with site.only_in_the_journal():
        session.execute(f"ALTER TABLE {table} ADD {column} int")
        session.execute(f"UPDATE {table} SET {column} = 1 WHERE {key} AND c = 1")
        assert session.execute(f"UPDATE {table} SET {column} = 2 WHERE {key} AND c = 2 IF v = null").was_applied
    site.fail_over("acme", "--force")  # The gate schemas_agree may have closed meanwhile.
    assert rows(session, f"SELECT {column} FROM {table} WHERE {key}") == [(1,), (2,)]
    assert site.get("/v1/at-risk")["at_risk"] == []


@pytest.mark.slow
@either_cluster
def test_a_retry_applies_the_conditional_writes_that_the_survivor_rejected(start_site) -> None:
    site = start_site()
    session = site.connect()
    ledger = site.tenant(session)
    table, key = f"{site.keyspace}.items", f"tenant = '{ledger.tenant}' AND id = -1"
    insert = f"INSERT INTO {table} (tenant, id, c, v) VALUES ('{ledger.tenant}', -1, %s, 7)"
    select = f"SELECT c, v FROM {table} WHERE {key}"
    survivor = site.connect(site.survivor)
    with site.only_in_the_journal():
        session.execute(insert, (0,))
        assert session.execute(f"DELETE v FROM {table} WHERE {key} AND c = 0 IF EXISTS").was_applied
        for row in (1, 2):
            assert session.execute(f"{insert} IF NOT EXISTS", (row,)).was_applied
        session.execute(f"DELETE FROM {table} WHERE {key} AND c = 1")
        survivor.execute(f"ALTER TABLE {table} RENAME c TO other")
    try:
        site.fail_over("acme", "--force")
        assert len(site.get("/v1/at-risk")["at_risk"]) == 5
    finally:
        survivor.execute(f"ALTER TABLE {table} RENAME other TO c")
    site.restore(site.lost)
    former = site.connect(site.lost)
    eventually(lambda: rows(former, select) == [], "the resyncs delete what the new primary lacks", 60)

    site.cli("rejected", "retry", "acme")
    site.process.settled()
    assert rows(site.connect(), select) == rows(former, select) == [(0, None), (2, 7)]


@either_cluster
@pytest.mark.slow
def test_strict_mode_does_not_require_the_lost_cluster_after_a_failover(start_site, lost) -> None:
    site = start_site("--on-shadow-failure", "strict")
    session = site.connect()
    ledger = site.tenant(session)
    key = f"tenant = '{ledger.tenant}' AND id = 0 AND c = 0"
    site.cut(lost)
    site.fail_over("acme")
    session.execute(f"UPDATE {site.keyspace}.items SET v = 1 WHERE {key}")
    assert rows(session, f"SELECT v FROM {site.keyspace}.items WHERE {key}") == [(1,)]


@pytest.mark.parametrize("lost", ["source"])
def test_a_prepare_that_is_in_flight_when_its_cluster_is_lost(start_site, lost) -> None:
    site = start_site()
    session = site.connect()
    site.relays[lost].set("stall")
    text = f"SELECT v AS in_flight FROM {site.keyspace}.items WHERE tenant = ? AND id = 0"
    prepare = ResponseFuture(session, PrepareMessage(text), query=None, timeout=30)
    prepare.send_request()
    # The proxy answers this itself on the same connection, so it has read the PREPARE by then.
    session.execute(f"USE {site.keyspace}")
    site.cut(lost)
    assert [column[2] for column in prepare.result().one().column_metadata] == ["in_flight"]
