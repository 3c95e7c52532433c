"""The target already serves another installation of the application, under the same keyspace name."""

from __future__ import annotations

import pytest
from support import CommandFailed
from tenants import create_tables, rows

READINGS = "CREATE TABLE readings (device text, at int, value int{}, PRIMARY KEY (device, at))"


@pytest.mark.cassandra_only("the test reads Cassandra's tables of indexes and views")
def test_another_installation_keeps_its_schema(penumbra, connect, both, keyspace) -> None:
    ours, theirs = both

    def schema_on(session) -> list[list[tuple]]:
        return [
            rows(session, f"SELECT * FROM system_schema.{table} WHERE keyspace_name = '{keyspace}'")
            for table in ("tables", "columns", "indexes", "views")
        ]

    create_tables([ours], READINGS.format(", unit text") + " WITH default_time_to_live = 86400")
    create_tables([ours], "CREATE TABLE alarms (id int PRIMARY KEY)")
    create_tables([theirs], READINGS.format(""))
    create_tables(
        both,
        "CREATE INDEX by_value ON readings (value)",
        "CREATE MATERIALIZED VIEW by_time AS SELECT device, at FROM readings"
        " WHERE device IS NOT NULL AND at IS NOT NULL PRIMARY KEY (at, device)",
    )
    theirs.execute("INSERT INTO readings (device, at, value) VALUES ('theirs', 1, 1)")
    ours.execute("INSERT INTO readings (device, at, value) VALUES ('ours', 1, 1)")
    before = schema_on(theirs)

    process = penumbra()
    with pytest.raises(CommandFailed) as refused:
        process.cli("run", "--all", "--create", "--prepare")
    assert f"--map-keyspace {keyspace}=" in refused.value.out
    assert "nothing was changed" in refused.value.err

    client = connect(process)
    for statement in (f"DROP INDEX {keyspace}.by_value", f"DROP MATERIALIZED VIEW {keyspace}.by_time"):
        client.execute(statement, timeout=60)
    assert schema_on(ours)[2:] == [[], []]
    assert schema_on(theirs) == before
