"""Measures replay, steady appends and conditional writes, a copy and the loss of a site, with a cluster behind a link.

Each figure is taken without delay and then with it, in the same run. bench/README.md explains them.
"""

from __future__ import annotations

import argparse
import contextlib
import itertools
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from far_link import FarLink, far_link
from paced_writer import PacedWriter
from pair_stand import Figures, Stand, ask, new_parser, new_stand, positive, run, show
from site_loss import PHASE_WITH_SHADOW, lose_site
from support import Penumbra, eventually

GOALS: dict[str, float] = {"site_loss_lost": 0}
LEAST: dict[str, float] = {"replay_per_s": 5000, "hard_writes_per_s": 1000, "copy_ratio": 0.8}
LIVE_RATE = 300
HARD_RATES = (250, 500, 1000, 1250, 1500, 2000)
HARD_SECONDS = 5
LINK_SETTLES = 4  # Seconds, until the proxy has measured a new round trip.


@dataclass
class Trial:
    """A proxy that reaches one cluster through the link. Each of its tenants has a new name."""

    stand: Stand
    proxy: Penumbra
    link: FarLink
    round_trip: float
    numbers: Iterator[int]
    shadowed: list[str] = field(default_factory=list)

    def shadow_tenants(self, phase: str) -> None:
        """Their copies are quick while the table is empty."""
        self.shadowed = [self.tenant() for _ in range(3 + 2 * len(HARD_RATES))]
        self.proxy.cli("run", *self.shadowed, "--until", phase, "--wave", "50", "--allow-empty")

    def tenant(self) -> str:
        name = f"t{next(self.numbers)}"
        self.proxy.cli("migration", "create", name, "--tenant", name, "--table", f"{self.stand.keyspace}.*")
        return name

    def insert(self, tenant: str, ending: str = "") -> str:
        return f"INSERT INTO {self.stand.keyspace}.items (tenant, id, c, v) VALUES ('{tenant}', ?, 0, 1){ending}"

    def pending(self) -> int:
        return int(ask(self.proxy, "journal")["owed"])

    @contextlib.contextmanager
    def live_load(self) -> Iterator[None]:
        writer = PacedWriter(self.proxy.contact_point, self.insert(self.shadowed.pop()), rate=LIVE_RATE)
        yield
        writer.stop()

    def replay_per_s(self, backlog: int) -> int:
        text = self.insert(self.shadowed.pop())
        with self.live_load():
            self.link.set(None)
            PacedWriter(self.proxy.contact_point, text, count=backlog).join()
            self.link.set(self.round_trip)
            eventually(lambda: self.pending() < backlog, "the replay begins", 60, 0.1)
            began, before = time.monotonic(), self.pending()
            eventually(lambda: self.pending() < LIVE_RATE, "the replay ends", 600, 0.1)
            return round((before - self.pending()) / (time.monotonic() - began))

    def hard_writes_per_s(self, kind: str) -> int:
        """The highest rate that is acknowledged without an error while the migration stays in step."""
        best = 0
        for rate in HARD_RATES:
            tenant = self.shadowed.pop()
            row = f"tenant = '{tenant}' AND id = ? AND c = 0"
            append = f"UPDATE {self.stand.keyspace}.items SET l = l + [1] WHERE {row}"
            text = append if kind == "append" else self.insert(tenant, " IF NOT EXISTS")
            writer = PacedWriter(self.proxy.contact_point, text, rate=rate, count=rate * HARD_SECONDS)
            states = set()
            while writer.is_alive():
                time.sleep(0.25)
                states.add(ask(self.proxy, f"migrations/{tenant}")["health"]["sync"])
            self.proxy.settled(300)
            if writer.errors or states != {"in_step"}:
                print(f"{kind} at {rate} a second: {writer.errors} errors, {' and '.join(sorted(states))}", flush=True)
                break
            best = max(best, min(rate, round(writer.acknowledged / (writer.seconds - self.round_trip))))
            if best < 0.9 * rate:
                break
        return best

    def copied_rows_per_s(self, rows: int) -> int:
        tenant = self.tenant()
        PacedWriter(self.stand.clusters["source"].contact_point, self.insert(tenant), count=rows).join()
        self.proxy.cli("switch", tenant, "--to", "shadow_async")
        with self.live_load():
            began = time.monotonic()
            assert self.proxy.cli("copy", tenant, "-o", "json", timeout=900)["result"]["rows"] == rows
            return round(rows / (time.monotonic() - began))


def measure_at(options: argparse.Namespace, round_trip: float) -> Figures:
    """A new keyspace for each distance, so that both copies read the same table."""
    with new_stand(options, "distance") as stand, tempfile.TemporaryDirectory(prefix="penumbra-bench-") as home:
        stand.session.cluster.shutdown()
        stand.proxy.kill9()
        source, target = (cluster.contact_point for cluster in stand.clusters.values())
        lost = lose_site(Path(home, "b"), (source, target), stand.keyspace, options.network, round_trip, options.far)
        with far_link(f"{options.network}.12:9042", stand.clusters[options.far].contact_point, round_trip) as link:
            source, target = (source, link.listen) if options.far == "target" else (link.listen, target)
            flags = ("--tenant-column", "tenant")
            proxy = Penumbra(Path(home, "a"), source, target, flags, f"{options.network}.9")
            try:
                trial = Trial(stand, proxy.start(), link, round_trip, itertools.count())
                time.sleep(LINK_SETTLES)
                trial.shadow_tenants(PHASE_WITH_SHADOW[options.far])
                figures = {"copy_rows_per_s": trial.copied_rows_per_s(options.rows)}
                figures["replay_per_s"] = trial.replay_per_s(options.backlog)
                hard = {f"{kind}_per_s": trial.hard_writes_per_s(kind) for kind in ("append", "conditional")}
            finally:
                proxy.kill9()
    return figures | hard | {
        "hard_writes_per_s": min(hard.values()),
        "site_loss_acknowledged": lost.acknowledged,
        "site_loss_lost": sum(loss.writes for loss in lost.losses),
    }


def measure(options: argparse.Namespace) -> Figures:
    runs = {}
    # The first run warms the JVMs.
    for name, round_trip in (("warm-up", 0), ("near", 0), ("far", options.round_trip / 1000)):
        runs[name] = measure_at(options, round_trip)
        show(name, runs[name])
    ratio = round(runs["far"]["copy_rows_per_s"] / runs["near"]["copy_rows_per_s"], 2)
    return runs["far"] | {"copy_ratio": ratio, "round_trip_ms": options.round_trip, "near": runs["near"]}


def main() -> None:
    parser = new_parser("bench/distance", __doc__)
    parser.add_argument("--round-trip", type=positive, default=80, metavar="MS", help="default: 80")
    parser.add_argument("--far", choices=PHASE_WITH_SHADOW, default="target", help="default: target")
    parser.add_argument("--backlog", type=positive, default=100_000, metavar="N", help="to replay; default: 100000")
    parser.add_argument("--rows", type=positive, default=200_000, metavar="N", help="to copy; default: 200000")
    sys.exit(run(parser.parse_args(), measure, GOALS, LEAST))


if __name__ == "__main__":
    main()
