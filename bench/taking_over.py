"""Measures the takeover after a kill of the leader, and the growth of etcd under an idle fleet.

Three proxies run first with one migration, then with 2,000 shadowed migrations and a copy that is paused half way.
A single proxy prepares each state, and `penumbra state move` puts it into a default etcd. bench/README.md explains
the figures. `--part spread` measures what followers cost instead, and requires `tools/build release bench`.
"""

from __future__ import annotations

import argparse
import contextlib
import itertools
import math
import shutil
import statistics
import sys
import time
from collections.abc import Iterator

import spreading
from ledger import Ledger, writing
from members import Etcd, Member, leader_of
from pair_stand import Figures, Stand, ask, connected, new_parser, new_stand, positive, run, show
from recovery import wait_recovered
from support import eventually

GOALS: dict[str, float] = {"write_gap_ms": 2000, "status_ms": 2000, "lost": 0, "etcd_mib_after_a_year": 2048}
COPY_TABLES = 20
SETTLE = 20  # Seconds until a new fleet has stored its members and ended its first wait.
WRITES_AROUND_A_KILL = 100
# etcd counts whole pages, so a short run may not show a few small writes. Each revision counts as at least this.
REVISION_BYTES = 256
YEAR = 365 * 24 * 3600
MIB = 1 << 20


def shadow(stand: Stand, name: str, tenants: list[str], tables: list[str]) -> None:
    allowed = [f"{stand.keyspace}.{table}" for table in tables]
    ask(stand.proxy, "migrations", {"name": name, "tenants": tenants, "tables": {"allow": allowed}})
    ask(stand.proxy, f"migrations/{name}/switch", {"to": "shadow_async"})


def copy_half(stand: Stand, partitions: int) -> int:
    """Returns the job's id. Where the tenant is the partition key, progress counts partitions."""
    tables = [f"copied{number}" for number in range(COPY_TABLES)]
    for table in tables:
        stand.session.execute(f"CREATE TABLE {stand.keyspace}.{table} (tenant text PRIMARY KEY, v int)", timeout=120)
    shadow(stand, "copied", [f"c{number}" for number in range(math.ceil(2 * partitions / COPY_TABLES))], tables)
    job: int = ask(stand.proxy, "migrations/copied/copy", {})["id"]
    eventually(lambda: ask(stand.proxy, f"jobs/{job}")["progress"]["done"] >= partitions, "half is copied", 600)
    ask(stand.proxy, f"jobs/{job}/pause", {})
    return job


@contextlib.contextmanager
def moved_to_fleet(stand: Stand, options: argparse.Namespace) -> Iterator[tuple[Etcd, list[Member]]]:
    stand.proxy.stop()
    home, addresses = stand.proxy.home, [f"{options.network}.{last}" for last in (11, 12, 13)]
    flags = (*stand.proxy.flags, "--proxies", ",".join(addresses))
    clusters = [cluster.contact_point for cluster in stand.clusters.values()]
    etcd = Etcd(home, f"{options.network}.10")
    members = [Member(home / address, *clusters, flags, address, etcd=etcd.address) for address in addresses]
    members[0].state = stand.proxy.state
    try:
        etcd.start()
        stand.proxy.cli("state", "move", "--from", str(stand.proxy.state), "--to", members[0].state_url)
        for member in members:
            member.start(120)
        yield etcd, members
    finally:
        etcd.kill()
        for member in members:
            member.kill9()
            if options.logs and member.log.exists():
                options.logs.mkdir(parents=True, exist_ok=True)
                shutil.copy(member.log, options.logs / f"{stand.keyspace}-{member.home.name}.log")


def idle_growth(etcd: Etcd, seconds: int) -> Figures:
    time.sleep(SETTLE)
    revision, size = etcd.revision(), etcd.bytes_in_use()
    time.sleep(seconds)  # The measured time.
    revisions = etcd.revision() - revision
    grown = max(etcd.bytes_in_use() - size, revisions * REVISION_BYTES)
    return {
        "idle_revisions": revisions,
        "idle_bytes": grown,
        "etcd_mib": round(size / MIB, 1),
        "etcd_mib_after_a_year": round((size + grown * YEAR / seconds) / MIB, 1),
    }


def kill_leader(members: list[Member], ledger: Ledger) -> Figures:
    for member in members:
        if not member.running():
            member.start(120)
    leader = leader_of(members, 120)
    wait_recovered(leader.http, 300)
    follower = next(member for member in members if member is not leader)

    def wait_for_writes() -> None:
        goal = len(ledger.acknowledged_at) + WRITES_AROUND_A_KILL
        eventually(lambda: len(ledger.acknowledged_at) >= goal, "the application writes", 120)

    def has_status() -> bool:
        """An answer without the migrations does not count."""
        status, answer = follower.http("GET", "/v1/status")
        return status == 200 and bool(answer.get("migrations"))

    with connected(follower.contact_point) as session:
        with writing(session, [ledger], pause=0.005):
            wait_for_writes()
            last, killed = len(ledger.acknowledged_at) - 1, time.monotonic()
            leader.kill9()
            eventually(has_status, "status answers", 300, interval=0.02)
            answered = time.monotonic()
            wait_for_writes()
        gap = max(after - before for before, after in itertools.pairwise(ledger.acknowledged_at[last:]))
        return {
            "write_gap_ms": round(1000 * gap),
            "status_ms": round(1000 * (answered - killed)),
            "lost": sum(loss.writes for loss in ledger.losses(session)),
        }


def measure_state(options: argparse.Namespace, name: str) -> Figures:
    with new_stand(options, name) as stand:
        began, job = time.monotonic(), None
        if name == "large":
            job = copy_half(stand, options.partitions)
            for number in range(options.migrations - 2):
                shadow(stand, f"idle{number}", [f"idle{number}"], ["items"])
        ledger = Ledger(stand.keyspace, "written")
        stand.migrate(ledger.tenant, "shadow_sync")
        figures: Figures = {"partitions": ask(stand.proxy, f"jobs/{job}")["progress"]["done"] if job else 0}
        with moved_to_fleet(stand, options) as (etcd, members):
            figures["migrations"] = len(ask(leader_of(members, 120), "migrations")["migrations"])
            figures["setup_seconds"] = round(time.monotonic() - began)
            figures |= idle_growth(etcd, options.idle)
            kills = [kill_leader(members, ledger) for _ in range(options.kills)]
            if job:
                copy = ask(leader_of(members), f"jobs/{job}")
                assert copy["state"] == "running", f"the copy did not last through the takeovers: {copy}"
    figures |= {key: statistics.median(kill[key] for kill in kills) for key in ("write_gap_ms", "status_ms")}
    figures |= {"lost": max(kill["lost"] for kill in kills), "kills": kills}
    show(name, figures)
    return figures


def measure(options: argparse.Namespace) -> Figures:
    small, large = (measure_state(options, name) for name in ("small", "large"))
    return {
        **{name: max(small[name], large[name]) for name in GOALS},
        "write_gap_to_small": round(large["write_gap_ms"] / small["write_gap_ms"], 2),
        "status_to_small": round(large["status_ms"] / small["status_ms"], 2),
        "runs": {"small": small, "large": large},
    }


def main() -> None:
    parser = new_parser("bench/fleet", __doc__)
    add = parser.add_argument
    add("--migrations", type=positive, default=2000, metavar="N", help="of the large state; default: 2000")
    add("--partitions", type=positive, default=50_000, metavar="N", help="copied before the pause; default: 50000")
    add("--kills", type=positive, default=3, metavar="N", help="takeovers with each state; default: 3")
    add("--idle", type=positive, default=30, metavar="SECONDS", help="time to watch etcd; default: 30")
    add("--part", choices=["takeover", "spread"], default="takeover", help="default: takeover")
    add("--rate", type=positive, default=2000, metavar="N", help="spread: requests a second at each proxy")
    add("--seconds", type=positive, default=4, metavar="N", help="spread: of each round; default: 4")
    options = parser.parse_args()
    is_spread = options.part == "spread"
    sys.exit(run(options, spreading.measure if is_spread else measure, spreading.GOALS if is_spread else GOALS))


if __name__ == "__main__":
    main()
