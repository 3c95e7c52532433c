"""Measures whether shadow_sync keeps up with bursts of plain writes, conditional writes and INSERTs with a list.

Both clusters are healthy: a Cassandra 4.1 and a 5.0. Each burst runs as fast as its answers come. bench/README.md
explains the figures.
"""

from __future__ import annotations

import argparse
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait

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


def measure(options: argparse.Namespace) -> Figures:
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


def main() -> None:
    parser = new_parser("bench/in-step", __doc__)
    parser.add_argument("--writes", type=positive, default=10_000, metavar="N", help="in a burst; default: 10000")
    parser.add_argument("--in-flight", type=positive, default=32, metavar="N", help="default: 32")
    sys.exit(run(parser.parse_args(), measure, GOALS))


if __name__ == "__main__":
    main()
