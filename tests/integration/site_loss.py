"""The loss of the primary's site with its proxy, and the recovery that docs/distance.md describes."""

from __future__ import annotations

import contextlib
import shutil
import time
from dataclasses import dataclass
from pathlib import Path

import support
from cassandra.cluster import Session
from cassandra.connection import ConnectionException
from far_link import far_link
from ledger import FULL_ROUNDS, SCRIPTS, Ledger, Loss, writing
from support import Penumbra, eventually

PHASE_WITH_SHADOW = {"target": "shadow_sync", "source": "target_primary"}


@dataclass
class SiteLoss:
    acknowledged: int
    losses: list[Loss]
    names: list[tuple[str, str]]  # The cluster name and data centre that the application saw, before and after.


def lose_site(
    home: Path, clusters: tuple[str, str], keyspace: str, network: str, round_trip: float, survivor: str = "target"
) -> SiteLoss:
    """`keyspace` has the ledger's tables on both clusters. The proxy and the links listen on .9, .61 and .62."""
    with contextlib.ExitStack() as stack:
        source = stack.enter_context(far_link(f"{network}.61:9042", clusters[0], 0))
        target = stack.enter_context(far_link(f"{network}.62:9042", clusters[1], 0))
        lost, near, far = ("source", source, target) if survivor == "target" else ("target", target, source)
        far.set(round_trip)
        proxy = Penumbra(home, source.listen, target.listen, ("--tenant-column", "tenant"), f"{network}.9")
        stack.callback(proxy.kill9)
        names = []

        def connect() -> Session:
            session = support.connect(proxy.contact_point, timeout=5)
            stack.callback(session.cluster.shutdown)
            names.append(tuple(session.execute("SELECT cluster_name, data_center FROM system.local").one()))
            return session

        proxy.start(60)
        session = connect()
        ledgers = [Ledger(keyspace, f"site-{number}-{time.monotonic_ns()}") for number in range(8)]
        tenants = [word for ledger in ledgers for word in ("--tenant", ledger.tenant)]
        proxy.cli("migration", "create", "standby", *tenants, "--table", f"{keyspace}.*")
        proxy.cli("run", "standby", "--until", PHASE_WITH_SHADOW[survivor], "--allow-empty")
        backup = home / "state.backup"
        proxy.cli("state", "backup", "--state", str(proxy.state), "--to", str(backup))
        # A write whose connection ends with the proxy stays in doubt.
        with contextlib.suppress(ConnectionException), writing(session, ledgers, pause=0.005):
            enough = 2 * FULL_ROUNDS * len(SCRIPTS)
            eventually(lambda: all(len(each.acknowledged_at) >= enough for each in ledgers), "all kinds of write", 120)
            proxy.freeze()
            far.set(None)
            near.set(None)
            proxy.kill9()
        assert not proxy.running(), "a connection ended before the site was lost"
        session.cluster.shutdown()
        shutil.rmtree(proxy.state)

        far.set(0)
        proxy.cli("state", "restore", "--state", str(proxy.state), "--from", str(backup))
        proxy.start(60)
        eventually(lambda: proxy.status()["clusters"][lost]["state"] == "down", "the primary is down")
        proxy.cli("failover", "--all", "--to", survivor, "--force", "--reason", "the site is lost")
        session = connect()
        losses = [loss for ledger in ledgers for loss in ledger.losses(session)]
        return SiteLoss(sum(len(ledger.acknowledged_at) for ledger in ledgers), losses, names)
