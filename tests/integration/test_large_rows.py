"""Background reads of large rows leave a node its heap. No response shows the size of what the server has loaded."""

from __future__ import annotations

import os
import re
import urllib.request
from collections.abc import Callable

import pytest
from cassandra.cluster import Session
from support import Penumbra

ROWS, ROW_BYTES = 150, 4_000_000  # More than the heap of a test node.


@pytest.mark.slow
@pytest.mark.parametrize("key", ["system_domain_id, id", "(system_domain_id, id)"])
def test_a_table_of_large_rows_moves(penumbra: Callable[..., Penumbra], both: tuple[Session, Session], keyspace: str,
                                     key: str) -> None:
    source, target = both
    for session in both:
        session.execute(f"CREATE TABLE files (system_domain_id text, id int, body blob, PRIMARY KEY ({key}))",
                        timeout=60)
    insert = source.prepare("INSERT INTO files (system_domain_id, id, body) VALUES (?, ?, ?)")
    body = os.urandom(ROW_BYTES)
    for number in range(ROWS):
        source.execute(insert, (f"t{number}", number, body), timeout=60)
    process = penumbra("--allowed-skew", "10s")
    process.cli("migration", "create", "pilot", "--tenant", "t0", "--table", f"{keyspace}.*", "-o", "json")
    process.cli("migration", "create", "others", "--rest", "--table", f"{keyspace}.*", "-o", "json")

    # This lists keys for the copy, the verify, and the sample before the switch.
    for name in ("pilot", "others"):
        process.cli("run", name, "-o", "json", timeout=600)

    for session in both:
        assert session.execute("SELECT body FROM files WHERE system_domain_id = 't7' AND id = 7").one().body == body
    assert target.execute("SELECT id FROM files WHERE system_domain_id = 't0' AND id = 0").one().id == 0


@pytest.mark.slow
def test_samples_leave_a_node_room_for_large_writes(penumbra: Callable[..., Penumbra], both: tuple[Session, Session],
                                                    connect: Callable[..., Session], keyspace: str) -> None:
    for session in both:
        session.execute("CREATE TABLE files (system_domain_id text PRIMARY KEY, body blob)", timeout=60)
    process = penumbra("--allowed-skew", "10s", "--verify.sample-period", "1s")
    process.cli("migration", "create", "all", "--table", f"{keyspace}.*", "--purpose", "standby", "-o", "json")
    process.cli("run", "all", "--allow-empty", "-o", "json", timeout=600)
    application = connect(process)
    insert = application.prepare(f"INSERT INTO {keyspace}.files (system_domain_id, body) VALUES (?, ?)")
    body = os.urandom(ROW_BYTES)

    # A sample lists all partitions of a table that has so few.
    for number in range(3 * ROWS):
        application.execute(insert, (f"t{number % 100}", body), timeout=60)

    with urllib.request.urlopen(f"http://{process.admin}/metrics", timeout=5) as page:
        counts = re.findall(r"^penumbra_sample_rows_read_total\S* (\S+)", page.read().decode(), re.MULTILINE)
    assert sum(map(float, counts)) > 100
    for session in both:
        assert session.execute("SELECT body FROM files WHERE system_domain_id = 't7'").one().body == body
