"""Puts a proven standby of a million rows through everyday events, and through the loss of a table on the shadow.

Each cluster has three replicas, and an application keeps writing. For each event the benchmark measures how much
Penumbra reads again, and how long the standby is not ready. bench/README.md explains the figures.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import sys
import time
import traceback
from collections.abc import Callable
from pathlib import Path

from pair_stand import Figures, connected, new_parser, positive, run, show
from proven_standby import FAILURES, KEYSPACE, MIGRATION, MOST_REPLICAS, WRITTEN_SHARE, Standby, proven_standby
from support import CommandFailed, eventually, run_tool

INTERVAL = 0.25  # Seconds between two looks at the standby.
STAYS_READY = 8.0  # Seconds. Penumbra may need a few to notice an event.
PATIENCE = 300.0
RECENT = 35.0  # Seconds. Penumbra doubts the writes of the last 30 s.
GOALS: dict[str, float] = {
    "everyday_rows_read_share": 0.01,
    "everyday_seconds_not_ready": 60,
    # A verify also lists keys, and samples go on.
    "lost_machine_rows_read_share": 1.5 * WRITTEN_SHARE,
    "seconds_to_notice": 60,
    "failovers_refused": 0,
    "events_failed": 0,
}


def node_numbers(standby: Standby, side: str) -> list[str]:
    return [str(number + 1) for number in range(len(standby.clusters[side].status()["nodes"]))]


def execute(standby: Standby, side: str, *statements: str) -> None:
    with connected(standby.clusters[side].contact_point, schema_metadata_enabled=False) as session:
        for statement in statements:
            session.execute(statement, timeout=120)


def restart_each_node(standby: Standby, side: str) -> None:
    for node in node_numbers(standby, side):
        standby.clusters[side].do("restart", "--node", node)


def cut_power(standby: Standby, side: str) -> None:
    """The shadow loses its last seconds of writes. The primary keeps its commit log."""
    cluster, nodes = standby.clusters[side], node_numbers(standby, side)
    if side == "target":
        for node in nodes:
            run_tool("nodetool", "--node", node, cluster.name, "flush")
        time.sleep(1)
    cluster.do("kill")
    for node in nodes if side == "target" else []:
        shutil.rmtree(Path(cluster.status()["directory"]) / f"node{node}" / "data" / "commitlog")
    cluster.do("restart")


def kill_proxy(standby: Standby, loses_memory: bool) -> None:
    """A write is in flight. A machine that has lost power comes back without the proxy's shared memory."""
    segments = set(re.findall(r"/dev/shm/penumbra-\S+", Path(f"/proc/{standby.proxy.pid}/maps").read_text()))
    assert segments, "the proxy has no shared memory"
    standby.clusters["target"].do("pause")
    time.sleep(0.3)
    standby.kill_proxy()
    standby.clusters["target"].do("resume")
    for segment in segments if loses_memory else []:
        Path(segment).unlink()
    standby.proxy.start()


def cut_power_under_wide_writes(standby: Standby) -> None:
    standby.written_table = "archive"
    time.sleep(RECENT)
    cut_power(standby, "target")


def change_schema(standby: Standby) -> None:
    """Directly on both clusters."""
    create = f"CREATE TABLE {KEYSPACE}.scratch (tenant text PRIMARY KEY, v int)"
    for side in ("target", "source"):
        execute(standby, side, create, *(f"ALTER TABLE {KEYSPACE}.notes {how}" for how in ("ADD new int", "DROP old")))


EVERYDAY: dict[str, Callable[[Standby], None]] = {
    "ddl_on_another_table": change_schema,
    "proxy_killed": lambda standby: kill_proxy(standby, loses_memory=False),
    "rolling_restart_of_target": lambda standby: restart_each_node(standby, "target"),
    "rolling_restart_of_source": lambda standby: restart_each_node(standby, "source"),
    "power_loss_of_target": lambda standby: cut_power(standby, "target"),
    "power_loss_of_source": lambda standby: cut_power(standby, "source"),
}
LOST_MACHINE, TRUNCATION, WIDE = "proxy_machine_lost", "table_truncated_on_target", "wide_partitions"
EVENTS = EVERYDAY | {
    LOST_MACHINE: lambda standby: kill_proxy(standby, loses_memory=True),
    TRUNCATION: lambda standby: execute(standby, "target", f"TRUNCATE {KEYSPACE}.notes"),
    WIDE: cut_power_under_wide_writes,  # The application stays with that table, so this event runs last.
}


def await_ready(standby: Standby, figures: Figures, may_lose_writes: bool) -> float:
    """Returns the time from which the standby has stayed ready."""
    began = since = time.monotonic()
    while time.monotonic() < since + STAYS_READY:
        if not standby.is_ready():
            # A node that is killed can lose its last 100 ms of writes. The operator keeps the primary all the same.
            if may_lose_writes and standby.health().get("next_action") == "failover":
                figures["primary_lost_writes"] = True
                standby.proxy.cli("verify", MIGRATION, "--in-doubt", "--discard-newer")
            since = time.monotonic()
        assert since < began + PATIENCE, f"the standby does not become ready: {standby.health()}"
        time.sleep(INTERVAL)
    return since


def failover_verdict(standby: Standby) -> str:
    try:
        said = standby.proxy.cli("failover", MIGRATION, "--to", "target", "--dry-run", "--output=json")
    except CommandFailed as refusal:
        said = refusal.out
    verdict = re.search(r'"verdict": ?"(\w+)"', said)
    return verdict[1] if verdict else "refused"


def measure_event(standby: Standby, name: str) -> Figures:
    read_before, writes_before, began = standby.rows_read(), standby.writes, time.monotonic()
    EVENTS[name](standby)
    ended = time.monotonic()
    figures: Figures = {"event_seconds": round(ended - began, 1)}
    if name == TRUNCATION:
        eventually(lambda: standby.health()["sync"] == "unknown", "the loss is noticed", PATIENCE, INTERVAL)
        figures["seconds_to_notice"] = round(time.monotonic() - ended, 1)
        standby.proxy.cli("verify", MIGRATION, "--repair", "--in-doubt")
    if name == LOST_MACHINE:
        figures["failover"] = failover_verdict(standby)
    ready_at = await_ready(standby, figures, may_lose_writes=name == "power_loss_of_source")
    figures["seconds_not_ready"] = round(ready_at - ended, 1)
    read = standby.rows_read() - read_before
    for figure, counter in (("rows_read_share", "background"), ("sampled_share", "sample")):
        rows = max(read[f'penumbra_{counter}_rows_read_total{{cluster="{side}"}}'] for side in standby.clusters)
        figures[figure] = round(rows / standby.rows, 5)
    return figures | {"writes": standby.writes - writes_before}


def try_event(standby: Standby, name: str) -> Figures:
    """An event that fails does not keep the others from running."""
    try:
        eventually(standby.is_ready, "the standby is ready", PATIENCE, INTERVAL)
        return measure_event(standby, name)
    except (AssertionError, OSError, *FAILURES) as error:
        traceback.print_exc()
        standby.start_what_is_down()
        return {"error": str(error)}


def summarize(results: dict[str, Figures]) -> Figures:
    measured = {name: figures for name, figures in results.items() if "error" not in figures}

    def worst(figure: str, *names: str) -> float:
        return max((float(measured[name][figure]) for name in names if name in measured), default=0)

    return {
        "everyday_rows_read_share": worst("rows_read_share", *EVERYDAY),
        "everyday_seconds_not_ready": worst("seconds_not_ready", *EVERYDAY),
        "lost_machine_rows_read_share": worst("rows_read_share", LOST_MACHINE),
        "seconds_to_notice": worst("seconds_to_notice", TRUNCATION),
        "failovers_refused": sum(event.get("failover") in ("refused", "not_copied") for event in measured.values()),
        "events_failed": len(results) - len(measured),
        "fewest_writes": min((event["writes"] for event in measured.values()), default=0),
        "events": {name: figures for name, figures in results.items() if name != WIDE},
        WIDE: results.get(WIDE, {}),
    }


def measure(options: argparse.Namespace) -> Figures:
    results: dict[str, Figures] = {}
    began = time.monotonic()
    with proven_standby(options) as standby, standby.loaded(options.rate):
        setting = {
            "rows": standby.rows,
            "set_up_seconds": round(time.monotonic() - began, 1),
            "options": {"replicas": options.replicas, "rate": options.rate, "cores": os.cpu_count()},
        }
        show("proven", setting)
        time.sleep(RECENT)  # The first event must find a full window of writes too.
        for name in sorted(options.events, key=lambda name: name == WIDE):
            results[name] = try_event(standby, name)
            show(name, results[name])
            if options.json:
                so_far = setting | summarize(results) | {"falls_short": ["unfinished"]}
                options.json.write_text(json.dumps(so_far, indent=2) + "\n")
    return setting | summarize(results)


def main() -> None:
    parser = new_parser("bench/proof", __doc__)
    add = parser.add_argument
    add("--rows", type=positive, default=1_000_000, metavar="N", help="at least; default: 1000000")
    add("--replicas", type=int, choices=range(1, MOST_REPLICAS + 1), default=3, help="nodes of a cluster; default: 3")
    add("--rate", type=positive, default=10, metavar="N", help="writes a second that are offered; default: 10")
    names = list(EVENTS)
    add("--events", nargs="+", choices=names, default=names, metavar="NAME", help=f"default: {' '.join(names)}")
    sys.exit(run(parser.parse_args(), measure, GOALS, {"fewest_writes": 1}))


if __name__ == "__main__":
    main()
