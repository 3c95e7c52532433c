"""Makes one Cassandra node lose partitions without a restart, a TRUNCATE or another event that a client sees."""

from __future__ import annotations

import shutil
import tempfile
import time
from pathlib import Path

from cassandra import ConsistencyLevel
from cassandra.cluster import Session
from cassandra.query import SimpleStatement
from support import CassandraCluster, run_tool

GC_GRACE_SECONDS = 1
COLUMNS = f"(id int PRIMARY KEY, v int) WITH gc_grace_seconds = {GC_GRACE_SECONDS}"


class Tombstones:
    """Files that delete some partitions. A node that imports and compacts them keeps neither rows nor deletions."""

    def __init__(self, node: CassandraCluster, session: Session, keyspace: str, name: str, keys: list[int]) -> None:
        """Creates the table `name` in a keyspace that the node replicates and that no migration has."""
        session.execute(f"CREATE TABLE {keyspace}.{name} {COLUMNS}", timeout=120)
        delete = SimpleStatement(f"DELETE FROM {keyspace}.{name} WHERE id IN ({', '.join(map(str, keys))})")
        delete.consistency_level = ConsistencyLevel.ALL
        session.execute(delete, timeout=60)
        run_tool("nodetool", node.name, "snapshot", "--tag", name, "--table", name, keyspace)
        (self._files,) = Path(node.status()["directory"]).glob(f"node1/data/**/snapshots/{name}")
        time.sleep(GC_GRACE_SECONDS + 1)  # A compaction keeps younger tombstones.

    def purge(self, node: CassandraCluster, keyspace: str, table: str) -> None:
        with tempfile.TemporaryDirectory() as directory:
            for file in self._files.glob("*-big-*"):
                shutil.copy(file, directory)
            run_tool("nodetool", node.name, "flush", keyspace, table)
            run_tool("nodetool", node.name, "import", keyspace, table, directory)
            run_tool("nodetool", node.name, "compact", keyspace, table)
