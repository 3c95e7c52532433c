"""Measures what copying and verifying a small row costs, and how fast a copy is beside other tools.

    bench/copy                                   everything, about half an hour
    bench/copy --part cpu --rows 500000          CPU alone, between two null servers
    bench/copy --part fleet --rows 2000000       the same with a leader and one to eight workers; needs etcd
    bench/copy --part clusters                   beside cqlsh and DSBulk, between two clusters of three nodes
    bench/copy --part felt                       what an application notices of copies of lists, sets and counters
    bench/copy --json out/copy.json

Needs `tools/build release penumbra bench_null_server`, and for the clusters what tools/cluster needs. What the figures
mean is in bench/README.md. Exit status: 0 all goals met; 1 some missed; 2 cannot measure.
"""
from __future__ import annotations

import argparse
import contextlib
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import felt
import fleet_copy
from cassandra.cluster import Session
from copy_shapes import SHAPES, Shape
from peers import Cqlsh, Dsbulk, run
from stand import ROOT, CannotMeasure, Penumbra, Pinning, Processes, program

TABLE = "bench.small_rows"
FELT_KINDS = [kind for kind in felt.KINDS if kind != felt.PLAIN]
# By the name in the JSON document: the name in words, and the bound.
GOALS = {
    "copy_cpu_us_per_row": ("CPU for a copied row, µs", "<=", 3.0),
    "verify_cpu_us_per_row_side": ("CPU for a verified row on one cluster, µs", "<=", 1.5),
    "leader_cpu_percent": ("the leader's share of a job's CPU, with one to eight workers, %", "<=", 5.0),
    "cpu_growth_to_eight": ("CPU for a row with eight workers, over that with one", "<=", 1.2),
    **{f"ratio_{shape.name}": (f"speed over the best peer: {shape.title}", ">=", 3.0 if shape.tenant is None else 2.0)
       for shape in SHAPES},
    **{f"source_cpu_to_scan_{shape.name}": (f"the source's CPU over that of a plain scan: {shape.title}", "<=", 1.2)
       for shape in SHAPES if shape.tenant is None},
    "partition_reads_per_row": ("the source's partition reads for a copied and verified row", "<=", 0.1),
    **{f"{percentile}_beside_{kind}": (f"{percentile} during a copy of {kind}, over that of plain cells", "<=", 1.2)
       for kind in FELT_KINDS for percentile in ("p50", "p99")},
    "longest_hold_ms": ("longest wait for a row under repair, ms", "<=", 50.0),
}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench/copy", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--part", action="append", choices=["cpu", "fleet", "clusters", "felt"], help="only these")
    parser.add_argument("--rows", type=int, default=500_000, help="between null servers")
    parser.add_argument("--rows-in-partition", type=int, default=1, help="of those (default 1)")
    parser.add_argument("--cluster-rows", type=int, default=1_000_000, help="of each table between the clusters")
    parser.add_argument("--shape", action="append", choices=[shape.name for shape in SHAPES], help="only these tables")
    parser.add_argument("--nodes", type=int, default=3, choices=[1, 2, 3],
                        help="of each cluster in the part clusters; each has a replica (default 3)")
    parser.add_argument("--runs", type=int, default=3, help="of everything; figures are medians")
    parser.add_argument("--version", default="4.1", choices=["4.1", "5.0"], help="of both clusters")
    parser.add_argument("--network", default="127.0.99", help="three numbers of the loopback addresses to use")
    parser.add_argument("--json", type=Path, metavar="FILE", help="everything measured")
    parser.add_argument("--serve", action="append", default=[], metavar="FLAG=VALUE",
                        help="a setting of penumbra serve")
    return parser.parse_args()


@dataclass
class Job:
    """What one copy or verify took."""

    rows: int
    seconds: float
    cpu_us_per_row: float


@dataclass
class Figures:
    copies: list[Job] = field(default_factory=list)
    verifies: list[Job] = field(default_factory=list)
    shared: list[fleet_copy.SharedJob] = field(default_factory=list)
    # Rows a second in each round, by shape and tool.
    rates: dict[str, dict[str, list[float]]] = field(default_factory=dict)
    source_cpu: dict[str, dict[str, list[float]]] = field(default_factory=dict)  # The same, in µs for each row.
    # The same: the replicas' reads of single partitions for each row, and of ranges for 1,000 rows.
    partition_reads: dict[str, dict[str, list[float]]] = field(default_factory=dict)
    range_reads: dict[str, dict[str, list[float]]] = field(default_factory=dict)
    under_load: list[felt.Copied] = field(default_factory=list)
    longest_hold_ms: float | None = None

    def ratio(self, shape: str) -> float | None:
        """Penumbra's rate over that of the fastest peer in the same round."""
        peers = {tool: rounds for tool, rounds in self.rates.get(shape, {}).items() if tool != "verify"}
        rounds = zip(peers.pop("penumbra", []), *peers.values(), strict=True)
        ratios = [ours / max(theirs) for ours, *theirs in rounds]
        return statistics.median(ratios) if ratios else None

    def of_source(self) -> dict[str, float | None]:
        """For whole tables. DSBulk's unload is the plain scan."""
        whole = [shape.name for shape in SHAPES if shape.tenant is None]
        cpu = {name: statistics.median(tools["penumbra"]) / statistics.median(tools["dsbulk"])
               for name, tools in self.source_cpu.items()}
        reads = [statistics.median(tools["penumbra"]) + statistics.median(tools["verify"])
                 for name, tools in self.partition_reads.items() if name in whole]
        return {**{f"source_cpu_to_scan_{name}": cpu.get(name) for name in whole},
                "partition_reads_per_row": max(reads, default=None)}

    def latency_ms(self, kind: str, percentile: str) -> float | None:
        found = [copied.latency_ms[percentile] for copied in self.under_load if copied.kind == kind]
        return statistics.median(found) if found else None

    def beside_plain(self, kind: str, percentile: str) -> float | None:
        ours, plain = self.latency_ms(kind, percentile), self.latency_ms(felt.PLAIN, percentile)
        return None if ours is None or plain is None else ours / plain

    def of_fleet(self) -> dict[str, float | None]:
        """The worst median of all kinds of job and numbers of workers."""
        def median(figure: str, kind: str, workers: int) -> float:
            return float(statistics.median(getattr(job, figure) for job in self.shared
                                           if (job.kind, job.workers) == (kind, workers)))

        kinds = {job.kind for job in self.shared}
        shares = [100 * median("leader_share", kind, workers) for kind in kinds for workers in fleet_copy.WORKERS]
        growths = [median("cpu_us_per_row", kind, 8) / median("cpu_us_per_row", kind, 1) for kind in kinds]
        return {"leader_cpu_percent": max(shares, default=None), "cpu_growth_to_eight": max(growths, default=None)}

    def document(self) -> dict[str, Any]:
        copy = statistics.median(job.cpu_us_per_row for job in self.copies) if self.copies else None
        verify = statistics.median(job.cpu_us_per_row for job in self.verifies) / 2 if self.verifies else None
        return {"copy_cpu_us_per_row": copy, "verify_cpu_us_per_row_side": verify, **self.of_fleet(),
                **self.of_source(),
                **{f"ratio_{shape.name}": self.ratio(shape.name) for shape in SHAPES},
                **{f"{percentile}_beside_{kind}": self.beside_plain(kind, percentile)
                   for kind in FELT_KINDS for percentile in ("p50", "p99")},
                "longest_hold_ms": self.longest_hold_ms}


def cpu_seconds(pid: int) -> float:
    """Of all threads that run; none of a serving process ends meanwhile."""
    threads = Path(f"/proc/{pid}/task").iterdir()
    return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads) / 1e9


def server_cpu_seconds(address: str) -> float:
    """Of the process that serves CQL there, with its threads that have ended."""
    sockets = subprocess.run(["ss", "-Hltnp", "src", f"{address}:9042"], check=True, capture_output=True, text=True)
    pid = sockets.stdout.partition("pid=")[2].partition(",")[0]
    user, system = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


class Stand:
    """Penumbra before two clusters."""

    def __init__(self, args: argparse.Namespace, processes: Processes, name: str, source: str, target: str,
                 *flags: str) -> None:
        listen, admin = f"{args.network}.9:9042", f"{args.network}.9:9043"
        state = processes.directory / name
        command = [program("penumbra"), "serve", "--source", source, "--target", target, "--listen", listen, "--admin",
                   admin, "--state", str(state), "--shards", "1", "--expected-clients", "*", *flags,
                   *(f"--{setting}" for setting in args.serve)]
        process = processes.start(name, command, [])
        processes.until(name, process, lambda: "serving" in processes.log_of(name).read_text())
        self.penumbra = Penumbra(listen, admin, process.pid)

    def shadow(self, table: str, tenant: int | None = None) -> None:
        """One migration of the table, in shadow_sync."""
        tenants = [] if tenant is None else [str(tenant)]
        self.penumbra.ask("POST", "/v1/migrations", {"name": "small", "tenants": tenants, "tables": {"allow": [table]}})
        self.penumbra.shadow("small")

    def remove(self) -> None:
        self.penumbra.ask("POST", "/v1/migrations/small/cancel", {})
        self.penumbra.ask("DELETE", "/v1/migrations/small")

    def job(self, kind: str, rows: int) -> Job:
        before, began = cpu_seconds(self.penumbra.pid), time.monotonic()
        job = self.penumbra.run_job("small", kind)
        took, cpu = time.monotonic() - began, cpu_seconds(self.penumbra.pid) - before
        result = job["result"]
        if job["state"] != "done" or result["rows"] != rows or result["differences"] or result["unread"]:
            raise CannotMeasure(f"{kind} of {rows} rows: {json.dumps(result or job)[:2000]}")
        return Job(rows, took, 1e6 * cpu / rows)


@contextlib.contextmanager
def null_servers(args: argparse.Namespace, directory: Path) -> Iterator[tuple[Processes, list[str], int]]:
    """Their processes, addresses and rows."""
    processes = Processes(Pinning(), directory)
    rows = args.rows - args.rows % args.rows_in_partition
    try:
        addresses = [f"{args.network}.{number}:9042" for number in (7, 8)]
        for name, address in zip(("null-source", "null-target"), addresses, strict=True):
            server = processes.start(name, [program("bench_null_server"), "--listen", address, "--rows", str(rows),
                                            "--rows-in-partition", str(args.rows_in_partition)], [])
            processes.until(name, server, lambda name=name: "listening" in processes.log_of(name).read_text())
        yield processes, addresses, rows
    finally:
        processes.stop()


def measure_fleet(args: argparse.Namespace, directory: Path, figures: Figures) -> None:
    with null_servers(args, directory) as (processes, addresses, rows):
        figures.shared = fleet_copy.measure(processes, args.network, addresses, TABLE, rows, args.runs, cpu_seconds)
    for job in figures.shared:
        say(f"{job.kind} by {job.workers} workers: {job.cpu_us_per_row:.2f} us of CPU a row, "
            f"{job.leader_share:.1%} of it on the leader")


def measure_cpu(args: argparse.Namespace, directory: Path, figures: Figures) -> None:
    with null_servers(args, directory) as (processes, addresses, rows):
        stand = Stand(args, processes, "cpu", *addresses)
        stand.shadow(TABLE)
        for turn in range(args.runs):
            figures.copies.append(stand.job("copy", rows))
            figures.verifies.append(stand.job("verify", rows))
            say(f"null servers, run {turn + 1}: copy {figures.copies[-1].cpu_us_per_row:.2f} us of CPU a row, "
                f"verify {figures.verifies[-1].cpu_us_per_row / 2:.2f} a row and side")


class Cluster:
    """A cluster of tools/cluster, for as long as this runs."""

    def __init__(self, name: str, args: argparse.Namespace, first: int, nodes: int) -> None:
        self.name = name
        self.addresses = [f"{args.network}.{first + number}" for number in range(nodes)]
        self.address = self.addresses[0]
        self.version = args.version

    def up(self) -> None:
        nodes = len(self.addresses)
        run([str(ROOT / "tools" / "cluster"), "up", self.name, "--version", self.version, "--nodes", str(nodes),
             "--address", self.address, "--fresh"], f"tools/cluster up {self.name}")
        Cqlsh().ask(self.address, "CREATE KEYSPACE bench WITH replication = "
                                  f"{{'class': 'SimpleStrategy', 'replication_factor': {nodes}}}")

    def flush(self) -> None:
        for node in range(1, len(self.addresses) + 1):
            run([str(ROOT / "tools" / "cluster"), "nodetool", "--node", str(node), self.name, "flush", "bench"],
                f"nodetool flush on {self.name}")

    def down(self) -> None:
        subprocess.run([str(ROOT / "tools" / "cluster"), "down", self.name], check=False, capture_output=True)


@contextlib.contextmanager
def two_clusters(args: argparse.Namespace, directory: Path, nodes: int) -> Iterator[tuple[Processes, Cluster, Cluster]]:
    """With the keyspace, and what is started before them."""
    source, target = Cluster("copy-source", args, 1, nodes), Cluster("copy-target", args, 4, nodes)
    processes = Processes(Pinning(), directory)
    try:
        source.up()
        target.up()
        yield processes, source, target
    finally:
        processes.stop()
        source.down()
        target.down()


def source_work(sessions: list[Session], table: str) -> tuple[float, float, float]:
    """Of all nodes so far: seconds of CPU, and the replicas' reads of single partitions and of ranges."""
    counted = "SELECT count FROM system_views.local_{}_latency WHERE keyspace_name = %s AND table_name = %s"
    partitions, ranges = (sum(session.execute(counted.format(kind), table.split(".")).one()[0] for session in sessions)
                          for kind in ("read", "scan"))
    return sum(server_cpu_seconds(session.cluster.contact_points[0]) for session in sessions), partitions, ranges


def measure_clusters(args: argparse.Namespace, directory: Path, figures: Figures) -> None:
    cqlsh, dsbulk = Cqlsh(), Dsbulk()
    shapes = [shape for shape in SHAPES if shape.name in (args.shape or [shape.name])]
    with two_clusters(args, directory, args.nodes) as (processes, old, new), contextlib.ExitStack() as stack:
        source, target = old.address, new.address
        for address in (source, target):
            cqlsh.ask(address, "; ".join(shape.create() for shape in shapes))
        sessions = [felt.connect(address)[1] for address in old.addresses]
        for session in sessions:
            stack.callback(session.cluster.shutdown)
        stand = Stand(args, processes, "clusters", f"{source}:9042", f"{target}:9042", "--tenant-column", "tenant")

        def copy_with_each(shape: Shape) -> dict[str, tuple[float, ...]]:
            """By tool: rows a second, the source's CPU and partition reads for a row, and its range reads for 1,000."""
            rows = shape.moved(args.cluster_rows)

            def measured(copy: Callable[[], float]) -> tuple[float, ...]:
                before = source_work(sessions, shape.table)
                seconds = copy()
                work = zip(source_work(sessions, shape.table), before, (1e6, 1, 1000), strict=True)
                return rows / seconds, *(unit * (now - then) / rows for now, then, unit in work)

            cqlsh.ask(target, f"TRUNCATE {shape.table}")
            stand.shadow(shape.table, shape.tenant)
            found = {"penumbra": measured(lambda: stand.job("copy", rows).seconds)}
            found["verify"] = measured(lambda: stand.job("verify", rows).seconds)  # A difference ends the benchmark.
            stand.remove()
            for peer in (dsbulk, cqlsh):
                if peer.can_copy(shape):
                    cqlsh.ask(target, f"TRUNCATE {shape.table}")
                    found[peer.name] = measured(partial(peer.copy, source, target, shape, directory))
            say(f"{shape.title}: " + ", ".join(f"{tool} {one[0]:,.0f} rows/s" for tool, one in found.items()))
            return found

        for shape in SHAPES:
            if shape.tenant is None and any(one.table == shape.table for one in shapes):
                dsbulk.fill(source, shape, args.cluster_rows, directory)
        old.flush()  # A user's rows are in files.
        copy_with_each(shapes[0])  # Does not count: the servers' JVMs compile each tool's requests.
        kinds = (figures.rates, figures.source_cpu, figures.partition_reads, figures.range_reads)
        for _ in range(args.runs):
            for shape in shapes:
                for tool, found in copy_with_each(shape).items():
                    for by_shape, figure in zip(kinds, found, strict=True):
                        by_shape.setdefault(shape.name, {}).setdefault(tool, []).append(figure)


def measure_felt(args: argparse.Namespace, directory: Path, figures: Figures) -> None:
    with two_clusters(args, directory, 1) as (processes, old, new):
        source, target = old.address, new.address
        penumbra = Stand(args, processes, "felt", f"{source}:9042", f"{target}:9042").penumbra
        for copied in felt.measure(penumbra, processes, source, target, args.runs):
            figures.under_load.append(copied)
            latencies = ", ".join(f"{name} {ms:.1f} ms" for name, ms in copied.latency_ms.items())
            say(f"copy of {copied.kind}: {copied.seconds:.1f} s, {copied.requests:,} requests meanwhile, {latencies}")
        figures.longest_hold_ms = felt.longest_hold_ms(penumbra)


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def falls_short(document: dict[str, Any]) -> list[str]:
    return [name for name, (_, relation, bound) in GOALS.items() if document[name] is not None
            and (document[name] > bound if relation == "<=" else document[name] < bound)]


def markdown_of(figures: Figures, document: dict[str, Any]) -> str:
    lines = ["| figure | goal | measured | |", "|---|---|---|---|"]
    for name, (words, relation, bound) in GOALS.items():
        if document[name] is not None:
            verdict = "**missed**" if name in falls_short(document) else "met"
            goal = f"{'≤' if relation == '<=' else '≥'} {bound:g}"
            lines.append(f"| {words} | {goal} | {document[name]:.2f} | {verdict} |")
    for title, by_shape, digits in (("rows a second", figures.rates, 0),
                                    ("the source's CPU for a row, µs", figures.source_cpu, 0),
                                    ("its reads of single partitions for a row", figures.partition_reads, 3),
                                    ("its range reads for 1,000 rows", figures.range_reads, 1)):
        if by_shape:
            lines += ["", f"| {title} | Penumbra | its verify | DSBulk | cqlsh |", "|---|---|---|---|---|"]
        for shape in (shape for shape in SHAPES if shape.name in by_shape):
            tools = (by_shape[shape.name].get(tool) for tool in ("penumbra", "verify", "dsbulk", "cqlsh"))
            cells = (f"{statistics.median(rounds):,.{digits}f}" if rounds else "" for rounds in tools)
            lines.append(f"| {shape.title} | {' | '.join(cells)} |")
    return "\n".join(lines) + "\n"


def main() -> int:
    args = parse_arguments()
    load_before = os.getloadavg()[0]
    figures = Figures()
    try:
        with tempfile.TemporaryDirectory(prefix="penumbra-copy-") as directory:
            if "cpu" in (args.part or ["cpu"]):
                measure_cpu(args, Path(directory), figures)
            if "fleet" in (args.part or ["fleet"]):
                measure_fleet(args, Path(directory), figures)
            if "clusters" in (args.part or ["clusters"]):
                measure_clusters(args, Path(directory), figures)
            if "felt" in (args.part or ["felt"]):
                measure_felt(args, Path(directory), figures)
    except CannotMeasure as why:
        say(f"bench/copy: {why}")
        return 2
    document = figures.document()
    tables, short = markdown_of(figures, document), falls_short(document)
    print(tables)
    command = "bench/copy" + "".join(f" {argument}" for argument in sys.argv[1:])
    if args.json:
        args.json.parent.mkdir(parents=True, exist_ok=True)
        args.json.write_text(json.dumps({
            **document, "falls_short": short, "goals": GOALS, "command": command, "date": time.strftime("%Y-%m-%d"),
            "cores": os.cpu_count(), "load_average_before": load_before,
            "rows_in_partition": args.rows_in_partition,
            "copies": [vars(job) for job in figures.copies], "verifies": [vars(job) for job in figures.verifies],
            "fleet": [vars(job) for job in figures.shared],
            "rows_per_second": figures.rates, "source_cpu_us_per_row": figures.source_cpu,
            "nodes": args.nodes, "partition_reads": figures.partition_reads, "range_reads": figures.range_reads,
            "under_load": [vars(copied) for copied in figures.under_load],
        }, indent=1) + "\n")
    return 1 if short else 0


if __name__ == "__main__":
    sys.exit(main())
