"""Moves 1,000 tenants between two clusters of three replicas, under traffic that is never quiet.

The application reads three times for each write, and checks every read against its own history. A tenth of its writes
are conditional, or change a list or a counter. It has a wide partition and cells of 10 MB. A slow read is always
running, and 0.1 % of all requests to the clusters time out. Meanwhile the operator copies, verifies, switches,
reverses, restarts the proxy and fails over. bench/README.md explains the figures.
"""

from __future__ import annotations

import argparse
import os
import sys
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path

from checked_rows import KEYSPACE
from checked_traffic import WRITE_WEIGHTS, Traffic
from machine_watch import MachineWatch, direct_read, synced_write
from pair_stand import Figures, new_parser, positive, run, show
from proxy_watch import ProxyWatch
from relayed_stand import MOST_REPLICAS, RelayedStand, relayed_stand
from timed_move import TimedMove

# These two also depend on the machine, so a miss does not change the exit status.
ADVISORY: dict[str, float] = {"longest_hold_ms": 100, "oldest_pending_seconds": 5}
GOALS: dict[str, float] = {"wrong_reads": 0, "failed_commands": 0, "unread_at_end": 0} | ADVISORY
LEAST: dict[str, float] = dict.fromkeys(
    ("reads_judged", "fewest_of_a_kind", "fewest_in_a_stage", "timeouts_injected", "timeouts_seen"), 1
)
# The name of each stage, its percentage of the run, and the operator's action at its start.
STAGES: list[tuple[str, int, Callable[[TimedMove], None]]] = [
    ("warm_up", 10, lambda _: None),
    ("shadow_async", 5, lambda move: move.order("switch", "--to", "shadow_async")),
    ("copy", 15, lambda move: move.order("copy")),
    ("shadow_sync", 5, lambda move: move.order("switch", "--to", "shadow_sync")),
    ("verify", 15, TimedMove.verify),
    ("switch", 15, TimedMove.switch),
    ("reverse", 10, TimedMove.reverse),
    ("restart", 15, TimedMove.restart),
    ("failover", 10, TimedMove.fail_over),
]
AFTER_COMMAND = 3.0  # Seconds of traffic that follow a command which has outlasted its stage.


def machine_ticks() -> tuple[int, int]:
    """The busy and the total time of all cores."""
    ticks = [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]
    return sum(ticks) - ticks[3] - ticks[4], sum(ticks)


def machine_watch(stand: RelayedStand) -> MachineWatch:
    nodes = {side: [node["pid"] for node in cluster.status()["nodes"]] for side, cluster in stand.clusters.items()}
    reads = {side: direct_read(cluster.contact_point) for side, cluster in stand.clusters.items()}
    return MachineWatch(
        lambda: nodes | {"penumbra": [stand.proxy.pid], "relay": [stand.relay.pid], "bench": [os.getpid()]},
        reads | {"disk": synced_write(stand.proxy.home / "synced")},
    )


class Run:
    def __init__(self, options: argparse.Namespace, stand: RelayedStand) -> None:
        self._options, self._relay = options, stand.relay
        self._tenants = [f"tenant{number}" for number in range(options.tenants)]
        self._traffic = Traffic(stand.proxy.contact_point, self._tenants, options.rate, options.wide_rows)
        self._watch = ProxyWatch(stand.proxy)
        self._machine = machine_watch(stand)
        self._move = TimedMove(stand, self._watch)
        self._stages: dict[str, Figures] = {}

    def measure(self) -> Figures:
        at_start = self._watch.take().resident_mib
        self._traffic.fill()
        errors = self._traffic.tally.take()["errors"]
        # Nodes that have just started time out a few writes, and each row's history knows its own.
        is_filled = sum(errors.values()) <= len(self._tenants) / 20
        assert is_filled, f"the tables cannot be filled: {errors}, {self._traffic.tally.error_samples}"
        self._move.create(self._tenants, KEYSPACE)
        self._relay.set(self._options.timeouts / 100, self._options.slow_reads)
        with self._watch.running(), self._machine.running(), self._traffic.running(self._options.slow_reads):
            for name, percent, action in STAGES:
                self._stages[name] = self._stage(0.6 * percent * self._options.minutes, action)
                show(name, self._stages[name])
        unread = self._traffic.read_everything()
        last = self._traffic.tally.take()["reads"]
        return self._figures(at_start, last) | {"unread_at_end": unread}

    def _stage(self, seconds: float, action: Callable[[TimedMove], None]) -> Figures:
        began, (busy_before, all_before) = time.monotonic(), machine_ticks()
        action(self._move)
        time.sleep(max(AFTER_COMMAND, began + seconds - time.monotonic()))
        took, (busy, total) = time.monotonic() - began, machine_ticks()
        counts = self._traffic.tally.take()
        return {
            "seconds": round(took, 1),
            "phase": self._move.phase(),
            "requests_per_second": round(counts["requests"].total() / took),
            "machine_busy_percent": round(100 * (busy - busy_before) / (total - all_before)),
            "wrong_reads": counts["reads"]["wrong"],
            **asdict(self._watch.take()),
            **self._machine.take(),
            **counts,
            "timeouts_injected": self._relay.take(),
        }

    def _figures(self, resident_at_start: float, last_reads: Counter[str]) -> Figures:
        stages, tally = self._stages, self._traffic.tally

        def total(group: str) -> Counter[str]:
            return sum((stage[group] for stage in stages.values()), Counter())

        reads, requests = total("reads") + last_reads, total("requests")
        seconds = sum(stage["seconds"] for stage in stages.values())
        kinds = ["read", *WRITE_WEIGHTS, *(["slow_read"] if self._options.slow_reads else [])]
        both_up = [stage for name, stage in stages.items() if name != "failover"]
        settings = ("replicas", "tenants", "rate", "timeouts", "slow_reads", "wide_rows", "minutes")
        return {
            "wrong_reads": reads["wrong"],
            "failed_commands": sum(command["failed"] for command in self._move.commands),
            "longest_hold_ms": max(stage["longest_hold_ms"] for stage in stages.values()),
            "oldest_pending_seconds": max(stage["oldest_pending_seconds"] for stage in both_up),
            "resident_mib_at_start": resident_at_start,
            "resident_mib_after_warm_up": stages["warm_up"]["resident_mib"],
            "resident_mib_before_restart": stages["reverse"]["resident_mib"],
            "resident_mib_at_end": stages["failover"]["resident_mib"],
            "seconds": round(seconds, 1),
            "requests_per_second": round(requests.total() / seconds),
            "reads_judged": reads.total(),
            "fewest_of_a_kind": min(requests[kind] for kind in kinds),
            "fewest_in_a_stage": min(stage["requests"].total() for stage in stages.values()),
            "timeouts_injected": total("timeouts_injected").total(),
            "timeouts_seen": total("timeouts_seen").total(),
            "options": {name: getattr(self._options, name) for name in settings} | {"cores": os.cpu_count()},
            "requests": requests,
            "timeouts": {"injected": total("timeouts_injected"), "seen": total("timeouts_seen")},
            "errors": total("errors"),
            "error_samples": tally.error_samples,
            "wrong_samples": tally.wrong_samples,
            "commands": self._move.commands,
            "stages": stages,
            "least_resident_mib": {name: stage["least_resident_mib"] for name, stage in stages.items()},
            "resident_mib": self._watch.memory,
        }


def measure(options: argparse.Namespace) -> Figures:
    with relayed_stand(options, KEYSPACE) as stand:
        return Run(options, stand).measure()


def up_to(most: float) -> Callable[[str], float]:
    def number(text: str) -> float:
        if not 0 <= float(text) <= most:
            raise argparse.ArgumentTypeError(f"must be from 0 to {most}")
        return float(text)

    return number


def main() -> None:
    parser = new_parser("bench/busy", __doc__)
    parser.epilog = "Exit status: 0 passed; 1 wrong reads, failed commands, or an empty run; 2 cannot measure."
    add = parser.add_argument
    add("--minutes", type=positive, default=10, metavar="N", help="of traffic, or until the commands end; default: 10")
    add("--rate", type=positive, default=200, metavar="N", help="requests a second that are offered; default: 200")
    add("--replicas", type=int, choices=range(1, MOST_REPLICAS + 1), default=3, help="nodes of a cluster; default: 3")
    add("--tenants", type=positive, default=1000, metavar="N", help="all are in one migration; default: 1000")
    add("--wide-rows", type=positive, default=20_000, metavar="N", help="of 1 kB, in one partition; default: 20000")
    add("--timeouts", type=up_to(10), default=0.1, metavar="PERCENT", help="0: none, and no pass; default: 0.1")
    add("--slow-reads", type=up_to(9), default=4.0, metavar="SECONDS", help="how long each takes; 0: none; default: 4")
    sys.exit(run(parser.parse_args(), measure, GOALS, LEAST, ADVISORY))


if __name__ == "__main__":
    main()
