"""The source goes from Cassandra 4.1 to 5.0. It cannot go back, so this file is the last one."""

import time

import notes
import pytest
from support import CommandFailed

YEAR = 365 * 86400


def test_a_cluster_is_upgraded_node_by_node(begin) -> None:
    """The cluster is the primary for its first and last node, and the standby for the second."""
    it = begin("--accept-schema-loss", "*.*=tombstones", phase=None)  # One write is a year old.
    it.create_user("owner", rights=("ALL",))  # Only 5.0 includes UNMASK.
    year_ago = int((time.time() - YEAR) * 1e6)
    it.twins.execute(notes.tag(1, "recent"), notes.tag(2, "old", timestamp=year_ago))
    it.migrate("shadow_sync", "--purpose", "standby")
    it.twins.execute(notes.tag(1, "conditional") + " IF EXISTS")

    for node in (1, 2, 3):  # The first is the proxy's only contact point.
        if node > 1:
            it.switch()
        with it.twins.event(f"node {node} was upgraded"):
            it.source.upgrade(node, "5.0")
        it.migration.expect_ready()

    # The application can now read the TTL of an element, so a verify must compare it.
    it.target.execute(notes.tag(1, "recent", ttl=3600).format(table=it.twins.proxied.table))
    with pytest.raises(CommandFailed, match="expiry"):
        it.process.cli("verify", "shop")
