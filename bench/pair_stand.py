"""One proxy between two real clusters, and the command line of the benchmarks that use it.

The processes are those of tests/integration, which the wrapper scripts put on the module path.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import logging
import os
import shutil
import signal
import sys
import tempfile
import time
import traceback
import uuid
from collections.abc import Callable, Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import Any

import support
from cassandra.cluster import Session
from ledger import create_schema
from support import CassandraCluster, Penumbra

Figures = dict[str, Any]
VERSIONS = {"source": "4.1", "target": "5.0"}


@dataclass
class Stand:
    clusters: dict[str, CassandraCluster]
    proxy: Penumbra
    session: Session  # Through the proxy.
    keyspace: str

    def migrate(self, tenant: str, phase: str) -> None:
        """The migration has the tenant's name."""
        self.proxy.cli("migration", "create", tenant, "--tenant", tenant, "--table", f"{self.keyspace}.*")
        self.proxy.cli("run", tenant, "--until", phase)

    def ask(self, path: str, body: Any = None) -> Any:
        return ask(self.proxy, path, body)


def ask(proxy: Penumbra, path: str, body: Any = None) -> Any:
    """A GET of the admin API, or a POST of `body`. Keeps to the API's rate limit."""
    while True:
        status, answer = proxy.http("GET" if body is None else "POST", f"/v1/{path}", body)
        if status != HTTPStatus.TOO_MANY_REQUESTS:
            assert status < 300, f"{path}: {status} {answer}"
            return answer
        time.sleep(0.1)


def cpu_seconds(pid: int) -> float:
    """Of all threads. No thread of a serving proxy ends."""
    threads = Path(f"/proc/{pid}/task").iterdir()
    return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads) / 1e9


@contextlib.contextmanager
def connected(contact_point: str, **options: Any) -> Iterator[Session]:
    session = support.connect(contact_point, **options)
    try:
        yield session
    finally:
        session.cluster.shutdown()


def cluster_name(options: argparse.Namespace, side: str) -> str:
    return f"bench-{side}-{options.network}"


def start_clusters(options: argparse.Namespace, keyspace: str) -> dict[str, CassandraCluster]:
    """Starts the clusters that are not running, and creates the keyspace on both."""

    def start(side: str, number: int) -> CassandraCluster:
        address = f"{options.network}.{number}"
        cluster = CassandraCluster.up(cluster_name(options, side), "--version", VERSIONS[side], "--address", address)
        with connected(cluster.contact_point) as session:
            create_schema(session, keyspace)
        return cluster

    with ThreadPoolExecutor() as pool:
        return dict(zip(VERSIONS, pool.map(start, VERSIONS, (1, 2)), strict=True))


def keep_log(options: argparse.Namespace, proxy: Penumbra, name: str) -> None:
    if options.logs:
        options.logs.mkdir(parents=True, exist_ok=True)
        shutil.copy(proxy.log, options.logs / f"{name}.log")


@contextlib.contextmanager
def new_stand(options: argparse.Namespace, name: str) -> Iterator[Stand]:
    """A new keyspace and a new proxy with default settings. Starts the clusters that are not running."""
    keyspace = f"{name}_{uuid.uuid4().hex[:6]}"
    clusters = start_clusters(options, keyspace)
    source, target = (cluster.contact_point for cluster in clusters.values())
    with tempfile.TemporaryDirectory(prefix="penumbra-bench-") as home:
        proxy = Penumbra(Path(home), source, target, ("--tenant-column", "tenant"), f"{options.network}.9")
        try:
            with connected(proxy.start().contact_point) as session:
                yield Stand(clusters, proxy, session, keyspace)
        finally:
            proxy.kill9()
            keep_log(options, proxy, name)


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def new_parser(name: str, description: str | None) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog=name,
        description=description,
        epilog="Exit status: 0 all goals met; 1 some missed; 2 cannot measure.",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("--json", type=Path, metavar="FILE", help="write all figures to this file")
    add("--penumbra", type=Path, metavar="PATH", help="default: PENUMBRA_BIN, or build/release/penumbra")
    add("--network", default="127.0.75", metavar="A.B.C", help="all processes listen on .1 to .13 of it")
    add("--logs", type=Path, metavar="DIR", help="keep the proxy's logs")
    return parser


def show(title: str, figures: Figures) -> None:
    numbers = (f"{name} {value}" for name, value in figures.items() if not isinstance(value, dict | list))
    print(f"{title}: {', '.join(numbers)}", flush=True)


def run(
    options: argparse.Namespace,
    measure: Callable[[argparse.Namespace], Figures],
    goals: dict[str, float],
    least: dict[str, float] | None = None,
    advisory: Collection[str] = (),
) -> int:
    """`goals` has the highest allowed value of some figures, and `least` the lowest. None misses its goal.

    A missed goal that is named in `advisory` is reported, and does not change the exit status.
    """
    logging.getLogger("cassandra").setLevel(logging.CRITICAL)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if options.penumbra:
        os.environ["PENUMBRA_BIN"] = str(options.penumbra.resolve())
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text("")  # An earlier result must not pass for this one.
    try:
        support.binary()
        figures = measure(options)
    except AssertionError as error:
        print(f"cannot measure: {error}", file=sys.stderr)
        return 2
    except Exception:  # Python's own status would be 1, which means a missed goal.
        traceback.print_exc()
        return 2
    finally:
        for side in VERSIONS:
            support.run_tool("down", cluster_name(options, side), check=False)
    missed = {name: f"over {most}" for name, most in goals.items() if figures[name] is None or figures[name] > most}
    missed |= {name: f"under {goal}" for name, goal in (least or {}).items() if figures[name] < goal}
    if options.json:
        options.json.write_text(json.dumps(figures | {"falls_short": list(missed)}, indent=2) + "\n")
    show("overall", figures)
    print("; ".join(f"MISSED: {name} is {how}" for name, how in missed.items()) or "all goals met")
    return 1 if missed.keys() - advisory else 0
