"""Measures whether the shadow stays in step: in bursts of writes, and through a long outage.

The bursts are of plain writes, conditional writes and INSERTs with a list, between a healthy Cassandra 4.1 and a 5.0.
The other parts cut off the shadow, and need `tools/build release bench`. bench/README.md explains the figures.
"""

from __future__ import annotations

import argparse
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass, field

import long_outage
from cassandra.concurrent import execute_concurrent_with_args
from pair_stand import Figures, Stand, connected, cpu_seconds, new_parser, new_stand, positive, run, show
from support import eventually

GOALS: dict[str, float] = {"lag_seconds": 1, "cpu_to_plain": 4, "missing": 0}
# The column that each kind writes, its value, and the condition.
KINDS = {"plain": ("v", 1, ""), "conditional": ("v", 1, " IF NOT EXISTS"), "list": ("l", [1, 2, 3], "")}
SAMPLE_INTERVAL = 0.2  # Seconds. Each sample costs the proxy some of the CPU time that is measured.


def missing_on_shadow(stand: Stand, kind: str, ids: range) -> int:
    column, value, _ = KINDS[kind]
    with connected(stand.clusters["target"].contact_point) as session:
        rows = session.execute(f"SELECT tenant, id, {column} FROM {stand.keyspace}.items")
        return len(set(ids) - {number for tenant, number, seen in rows if (tenant, seen) == (kind, value)})


def burst(stand: Stand, kind: str, ids: range, in_flight: int) -> Figures:
    column, value, condition = KINDS[kind]
    text = f"INSERT INTO {stand.keyspace}.items (tenant, id, c, {column}) VALUES (?, ?, 0, ?){condition}"
    insert, values = stand.session.prepare(text), [(kind, number, value) for number in ids]
    samples: list[Figures] = []

    def pending() -> int:
        samples.append(stand.proxy.http("GET", f"/v1/migrations/{kind}")[1])
        return int(samples[-1]["owed"])

    cpu_before, began = cpu_seconds(stand.proxy.pid), time.monotonic()
    with ThreadPoolExecutor(1) as pool:
        load = pool.submit(execute_concurrent_with_args, stand.session, insert, values, concurrency=in_flight)
        while not wait([load], SAMPLE_INTERVAL).done:
            pending()
        load.result()
    ended = time.monotonic()
    eventually(lambda: not pending(), f"the {kind} writes drain", 300)
    drain, cpu = time.monotonic() - ended, cpu_seconds(stand.proxy.pid) - cpu_before
    return {
        "writes_per_second": round(len(ids) / (ended - began)),
        "most_pending": max(each["owed"] for each in samples),
        "lag_seconds": round(max(drain, *(each["oldest_owed_seconds"] or 0 for each in samples)), 3),
        "drain_seconds": round(drain, 3),
        "cpu_us_per_write": round(1e6 * cpu / len(ids), 1),
        "missing": missing_on_shadow(stand, kind, ids),
    }


def bursts(options: argparse.Namespace) -> Figures:
    kinds: dict[str, Figures] = {}
    with new_stand(options, "in_step") as stand:
        for kind in KINDS:
            stand.migrate(kind, "shadow_sync")
        for kind in KINDS:  # Warms the JVMs.
            burst(stand, kind, range(-options.writes // 2, 0), options.in_flight)
        for kind in KINDS:
            figures = kinds[kind] = burst(stand, kind, range(options.writes), options.in_flight)
            figures["cpu_to_plain"] = round(figures["cpu_us_per_write"] / kinds["plain"]["cpu_us_per_write"], 2)
            show(kind, figures)
    worst = {name: max(each[name] for each in kinds.values()) for name in ("most_pending", "drain_seconds", *GOALS)}
    return worst | {"writes": options.writes, "in_flight": options.in_flight, "kinds": kinds}


@dataclass(frozen=True)
class Part:
    measure: Callable[[argparse.Namespace], Figures]
    most: dict[str, float]
    least: dict[str, float] = field(default_factory=dict)


PARTS = {
    "bursts": Part(bursts, GOALS),
    "backlog": Part(
        long_outage.backlog, {"memory_ratio": 1.2, "restart_seconds": 5, "not_pending": 0, "cover_error": 0.25}
    ),
    "catch-up": Part(
        long_outage.catch_up, {"catch_up_rows_read": 0, "catch_up_missing": 0}, {"catch_up_to_direct": 0.7}
    ),
    "large": Part(long_outage.large, {"large_to_budget": 1, "large_missing": 0}),
    "rejected": Part(long_outage.rejected, {"rejected_to_quota": 0.5}),
}


def part_names(text: str) -> list[str]:
    names = text.split(",")
    if unknown := [name for name in names if name not in PARTS]:
        raise argparse.ArgumentTypeError(f"no part is named '{unknown[0]}'; the parts are {','.join(PARTS)}")
    return [name for name in PARTS if name in names]


def measure(options: argparse.Namespace) -> Figures:
    if options.only != ["bursts"]:
        long_outage.program("bench_load")  # Fails before the first part has taken its minutes.
    figures: Figures = {}
    for name in options.only:
        measured = PARTS[name].measure(options)
        show(name, measured)
        figures |= measured
    return figures


def main() -> None:
    parser = new_parser("bench/in-step", __doc__)
    add = parser.add_argument
    add("--only", type=part_names, default=list(PARTS), metavar="PARTS", help=f"default: {','.join(PARTS)}")
    add("--writes", type=positive, default=10_000, metavar="N", help="in a burst; default: 10000")
    add("--in-flight", type=positive, default=32, metavar="N", help="in a burst; default: 32")
    add("--backlog", type=positive, default=20_000_000, metavar="N", help="pending writes; default: 20000000")
    add("--catch-up", type=positive, default=300_000, metavar="N", help="writes to replay; default: 300000")
    add("--large", type=positive, default=250, metavar="N", help="values of 4 MB to replay; default: 250")
    options = parser.parse_args()
    most = {name: goal for part in options.only for name, goal in PARTS[part].most.items()}
    least = {name: goal for part in options.only for name, goal in PARTS[part].least.items()}
    sys.exit(run(options, measure, most, least))


if __name__ == "__main__":
    main()
