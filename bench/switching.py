"""Measures what clients notice when tenants are switched behind three proxies on etcd, and when the leader is killed.

    bench/switch                      everything, about four minutes
    bench/switch --json out/switch.json

It runs a Cassandra 4.1 and a 5.0, etcd, three proxies, and a load on 30 tenants through all of them. Tenants
move one after the other to the target and back; then the leader is killed while one more is being switched. Each
request of the load is kept with its times, so a wait is what a client saw. Afterwards each row must be at least as
new as its last acknowledged write, through a proxy and on both clusters.
tools/demo/compare.py compares the clusters. The benchmark orders no repair.
It needs `tools/build release penumbra bench_load`. What the figures mean is in
bench/README.md. Exit status: 0 all goals met; 1 some missed; 2 cannot measure.
"""

from __future__ import annotations

import argparse
import contextlib
import io
import json
import os
import random
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import uuid
from collections.abc import Callable, Iterable
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile
from cassandra.policies import WhiteListRoundRobinPolicy
from fleet_stand import Fleet, Refused
from load_trace import Trace
from recovery import wait_recovered
from stand import ROOT, CannotMeasure, Pinning, Processes, program, schedule

sys.path.insert(0, str(ROOT / "tools" / "demo"))
import compare as comparer  # noqa: E402

SCHEMA = [
    "CREATE KEYSPACE IF NOT EXISTS bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TABLE IF NOT EXISTS bench.rows (system_domain_id uuid, id bigint, value blob, "
    "PRIMARY KEY (system_domain_id, id))",
]
TENANT = "00000000-0000-4000-8000-{:012x}"
PATIENCE = 30.0  # seconds that a switch may be refused for what time cures
AFTERWARDS = 8.0  # seconds of load after the kill
SETTLE = 30.0  # seconds of load before the first switch, for the same reason
BURST = 16  # requests that come at once: a Java that is woken for each takes twice the CPU
WARM_UP = 20  # seconds that each cluster is under load before
CALM = 0.4  # seconds before a switch in which nothing but the load happens

# What is judged: the least and the most are those of the project's goals.
GOALS: dict[str, tuple[str, float]] = {
    "requests_per_second": (">=", 3000),
    "client_errors": ("<=", 0),
    "stale_reads": ("<=", 0),
    "stale_reads_after_switch": ("<=", 0),
    "differences": ("<=", 0),
    "wait_ms_median": ("<=", 30),
    "wait_ms_worst_beyond_calm": ("<=", 150),
    "takeover_ms": ("<=", 2000),
}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="bench/switch", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--part", action="append", choices=["switches"], help="the only one")
    parser.add_argument("--tenants", type=int, default=30, help="that the load is on")
    parser.add_argument("--switches", type=int, default=20, help="of as many tenants, each there and back")
    parser.add_argument("--rate", type=int, default=3100, help="requests a second, a fifth of them writes")
    parser.add_argument("--rows", type=int, default=200, help="of each tenant")
    parser.add_argument("--network", default="127.0.99", help="three numbers of the loopback addresses to use")
    parser.add_argument("--keep", action="store_true", help="leave the clusters up for the next run")
    parser.add_argument("--logs", type=Path, metavar="DIR", help="keep the processes' logs and the load's traces there")
    parser.add_argument("--json", type=Path, metavar="FILE", help="everything measured")
    return parser.parse_args()


@dataclass
class Switch:
    """One change of the primary, as clients saw it."""

    tenant: int
    to: str
    begin: int  # microseconds since 1970: when it was ordered
    end: int  # when the order was answered
    held_ms: float  # the longest wait at Penumbra's gate, by its own account
    wait_ms: float = 0  # the longest request of the tenant meanwhile
    calm_ms: float = 0  # the same for a time as long, shortly before
    others_ms: float = 0  # both, of the tenants that stay
    others_calm_ms: float = 0


@dataclass
class Figures:
    switches: list[Switch] = field(default_factory=list)
    values: dict[str, float] = field(default_factory=dict)
    errors: dict[str, int] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)


def now_micros() -> int:
    return time.time_ns() // 1000


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


class Load:
    """bench_load on some proxies, until it is told to finish."""

    def __init__(self, args: argparse.Namespace, fleet: Fleet, name: str, settle: float) -> None:
        """Returns when it has lasted for `settle` seconds. What failed before says nothing."""
        self.file = fleet.processes.directory / f"{name}.csv"
        command = [program("bench_load"), "--json", "--trace", str(self.file), "--connections", "12"]
        command += ["--in-flight", "256", "--reads", "0.8", "--tenants", str(args.tenants), "--rows", str(args.rows)]
        command += ["--rate", str(args.rate), "--burst", str(BURST), "--seed", str(len(name))]
        command += ["--warmup", str(settle), "--duration", "900"]
        for proxy in fleet.proxies:
            command += ["--to", proxy.address]
        command = fleet.processes.command([], command)
        self._process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        fleet.processes.running.append(self._process)
        time.sleep(settle + 1)  # the first requests meet cold clusters, and are not measured
        self.began = now_micros()

    def finish(self) -> tuple[dict[str, Any], Trace]:
        self._process.send_signal(signal.SIGTERM)
        out, err = self._process.communicate(timeout=60)
        if not out:
            raise CannotMeasure(f"bench_load: {err.strip() or 'no result'}")
        trace = Trace.read(self.file)
        trace.began = self.began
        return json.loads(out), trace


class Clusters:
    """Two real ones, of one node each."""

    def __init__(self, args: argparse.Namespace) -> None:
        self._keep = args.keep
        self.names = ["switch-source", "switch-target"]
        self.addresses = [f"{args.network}.{number}" for number in (1, 2)]
        self._cluster: list[Cluster] = []
        self.sessions: list[Any] = []
        for name, version, address in zip(self.names, ("4.1", "5.0"), self.addresses, strict=True):
            done = subprocess.run(
                [str(ROOT / "tools" / "cluster"), "up", name, "--version", version, "--address", address],
                check=False,
                capture_output=True,
                text=True,
            )
            if done.returncode != 0:
                raise CannotMeasure(f"tools/cluster up {name}: {done.stderr}")
        for address in self.addresses:
            profile = ExecutionProfile(WhiteListRoundRobinPolicy([address]), request_timeout=60)
            self._cluster.append(Cluster([address], execution_profiles={EXEC_PROFILE_DEFAULT: profile}))
            self.sessions.append(self._cluster[-1].connect())
            for text in ("DROP KEYSPACE IF EXISTS bench", *SCHEMA):
                self.sessions[-1].execute(text)

    def close(self) -> None:
        for cluster in self._cluster:
            cluster.shutdown()
        for name in self.names if not self._keep else []:
            subprocess.run([str(ROOT / "tools" / "cluster"), "down", name], check=False, capture_output=True)

    def pids(self) -> list[int]:
        found = []
        for name in self.names:
            told = subprocess.run(
                [str(ROOT / "tools" / "cluster"), "status", name, "-o", "json"],
                check=True,
                capture_output=True,
                text=True,
            )
            found += [node["pid"] for node in json.loads(told.stdout)["nodes"] if node["pid"]]
        return found

    def warm_up(self) -> None:
        """A Java that has just begun is slow for the first ten thousands of requests. These tenants are nobody's."""
        loads = []
        for address in self.addresses:
            command = [program("bench_load"), "--to", f"{address}:9042", "--connections", "4", "--in-flight", "4"]
            command += ["--reads", "0.5", "--first-tenant", "1000", "--tenants", "30", "--rows", "200"]
            loads.append(subprocess.Popen([*command, "--duration", str(WARM_UP)], stdout=subprocess.DEVNULL))
        for load in loads:
            load.wait()


def write_times(session: Any, tenant: int) -> dict[int, int]:
    """When each row was written."""
    found = session.execute(
        f"SELECT id, WRITETIME(value) AS at FROM bench.rows WHERE system_domain_id = {TENANT.format(tenant)}"
    )
    return {row.id: row.at for row in found}


class Switches:
    """The part `switches`."""

    def __init__(self, args: argparse.Namespace, fleet: Fleet, clusters: Clusters, figures: Figures) -> None:
        self.args, self.fleet, self.clusters, self.figures = args, fleet, clusters, figures
        self.moving = range(args.switches)
        self.staying = range(args.switches, args.tenants)
        self.acknowledged: dict[tuple[int, int], int] = {}

    @staticmethod
    def name(tenant: int) -> str:
        return f"tenant{tenant}"

    def run(self) -> None:
        self.fleet.leader()
        load = Load(self.args, self.fleet, "switches", SETTLE)
        for tenant in self.moving:
            self.shadow(tenant)
            for verb, to in (("switch", "target_primary"), ("reverse", "shadow_sync")):
                self.change(tenant, verb, to)
        self.judge_switches(*load.finish())
        load = Load(self.args, self.fleet, "kill", SETTLE / 5)
        killed = self.kill_leader()
        self.judge_kill(*load.finish(), killed)
        self.wait_recovered()
        self.judge_application()
        self.count_differences()

    def shadow(self, tenant: int) -> None:
        name = self.name(tenant)
        scope = {"name": name, "tenants": [TENANT.format(tenant)], "tables": {"allow": ["bench.*"]}}
        self.fleet.ask("POST", "/v1/migrations", scope)
        self.order(tenant, "switch", "shadow_async")
        self.fleet.job(name, "copy")
        self.order(tenant, "switch", "shadow_sync")

    def order(self, tenant: int, verb: str, to: str) -> tuple[int, int, dict[str, Any]]:
        """When it was ordered and done, and the leader's report. What time cures is tried again, as operators do."""
        deadline = time.monotonic() + PATIENCE
        while True:
            begin = now_micros()
            try:
                told = self.fleet.ask(
                    "POST", f"/v1/migrations/{self.name(tenant)}/{verb}", {"to": to} if verb == "switch" else {}
                )
                return begin, now_micros(), told
            except Refused as refused:
                if not refused.closed_gates() or time.monotonic() > deadline:
                    raise CannotMeasure(f"{verb} of {self.name(tenant)}: {refused}") from None
                if "verified" in refused.closed_gates():
                    self.fleet.job(self.name(tenant), "verify")
                time.sleep(0.1)

    def change(self, tenant: int, verb: str, to: str) -> None:
        verified = self.fleet.job(self.name(tenant), "verify")
        if verified["differences"]:
            raise CannotMeasure(f"verify of {self.name(tenant)}: {json.dumps(verified)[:2000]}")
        time.sleep(CALM)
        begin, end, told = self.order(tenant, verb, to)
        self.figures.switches.append(Switch(tenant, to, begin, end, told["wait_ms"]))

    def judge_switches(self, load: dict[str, Any], trace: Trace) -> None:
        for switch in self.figures.switches:
            long = switch.end - switch.begin
            calm = switch.begin - int(CALM * 1e6 / 2) - long, switch.begin - int(CALM * 1e6 / 2)
            switch.wait_ms = trace.longest_ms([switch.tenant], switch.begin, switch.end)
            switch.calm_ms = trace.longest_ms([switch.tenant], *calm)
            switch.others_ms = trace.longest_ms(self.staying, switch.begin, switch.end)
            switch.others_calm_ms = trace.longest_ms(self.staying, *calm)
        waits = [switch.wait_ms for switch in self.figures.switches]
        calm_waits = [switch.calm_ms for switch in self.figures.switches]
        self.figures.values |= {
            "requests_per_second": load["requests_per_second"],
            "client_errors": self.count_errors(trace) + load["not_sent"],
            "wait_ms_median": statistics.median(waits),
            "wait_ms_worst": max(waits),
            "calm_ms_median": statistics.median(calm_waits),
            "calm_ms_worst": max(calm_waits),
            "wait_ms_worst_beyond_calm": max(waits) - max(calm_waits),
            "held_ms_median": statistics.median(switch.held_ms for switch in self.figures.switches),
            "held_ms_worst": max(switch.held_ms for switch in self.figures.switches),
            "others_ms_median": statistics.median(switch.others_ms for switch in self.figures.switches),
            "others_calm_ms_median": statistics.median(switch.others_calm_ms for switch in self.figures.switches),
        }
        self.remember(trace)

    def count_errors(self, trace: Trace) -> int:
        failures = trace.failures()
        for request in failures:
            what = request.outcome if request.outcome != "ok" else "answered after 2 s"
            self.figures.errors[what] = self.figures.errors.get(what, 0) + 1
        return len(failures)

    def remember(self, trace: Trace) -> None:
        for key, timestamp in trace.acknowledged().items():
            self.acknowledged[key] = max(self.acknowledged.get(key, 0), timestamp)

    def kill_leader(self) -> int:
        """While it switches a tenant. When it was killed."""
        leader = self.fleet.leader()
        self.fleet.job(self.name(0), "verify")

        def switch() -> None:
            with contextlib.suppress(Exception):  # its answer dies with the leader
                self.fleet.ask("POST", f"/v1/migrations/{self.name(0)}/switch", {"to": "target_primary"})

        ordering = threading.Thread(target=switch)
        ordering.start()
        time.sleep(random.uniform(0.0, 0.03))  # at any moment of the switch
        killed = now_micros()
        os.kill(leader.pid, signal.SIGKILL)
        ordering.join()
        say(f"killed {leader.name}, which led")
        time.sleep(AFTERWARDS)
        self.fleet.start_proxy(leader)
        return killed

    def judge_kill(self, load: dict[str, Any], trace: Trace, killed: int) -> None:
        """Its own clients' requests had an unknown outcome; no other client may notice more than a wait."""
        errors, unknown = self.count_errors(trace), sum(request.outcome == "lost" for request in trace.all())
        self.figures.values["takeover_ms"] = max(trace.goes_on_after_ms(tenant, killed) for tenant in self.moving)
        self.figures.values["kill_errors"] = errors
        self.figures.values["kill_unknown"] = unknown
        self.figures.values["client_errors"] += max(0, errors - unknown) + load["not_sent"]
        self.remember(trace)

    def wait_recovered(self) -> None:
        """The new leader replays the old journal and verifies by itself."""
        self.fleet.leader()
        try:
            wait_recovered(self.fleet.answer)
        except AssertionError as error:
            raise CannotMeasure(str(error)) from None

    def count_lost(self, session: Any, tenants: Iterable[int]) -> int:
        """Rows that are older than their last acknowledged write."""
        times = {tenant: write_times(session, tenant) for tenant in tenants}
        return sum(times[of].get(row, 0) < at for (of, row), at in self.acknowledged.items() if of in times)

    def judge_application(self) -> None:
        """Reads through a proxy. Then the other cluster answers where the gates allow it, and is read too."""
        if not self.acknowledged:
            raise CannotMeasure("no write was acknowledged")
        address = self.fleet.leader().address.rpartition(":")[0]
        profile = ExecutionProfile(WhiteListRoundRobinPolicy([address]), request_timeout=60)
        with Cluster([address], execution_profiles={EXEC_PROFILE_DEFAULT: profile}) as cluster:
            session = cluster.connect()
            self.figures.values["stale_reads"] = self.count_lost(session, range(self.args.tenants))
            turned = [tenant for tenant in self.moving if self.change_primary(tenant)]
            self.figures.values["switched_after_kill"] = len(turned)
            self.figures.values["stale_reads_after_switch"] = self.count_lost(session, turned)

    def change_primary(self, tenant: int) -> bool:
        """False if a gate refuses."""
        path = f"/v1/migrations/{self.name(tenant)}"
        try:
            if self.fleet.ask("GET", path)["phase"] == "target_primary":
                self.fleet.ask("POST", f"{path}/reverse", {})
            else:
                self.fleet.job(self.name(tenant), "verify")
                self.fleet.ask("POST", f"{path}/switch", {"to": "target_primary"})
        except Refused as refused:
            if not refused.closed_gates():
                raise
            return False
        return True

    def count_differences(self) -> None:
        """Between the clusters, and between them and what clients were told."""
        source, target = (f"{address}:9042" for address in self.clusters.addresses)
        with contextlib.redirect_stdout(io.StringIO()) as shown:
            found = comparer.compare(
                source,
                target,
                ["bench"],
                tenants=[uuid.UUID(TENANT.format(tenant)) for tenant in self.moving],
                tenant_column="system_domain_id",
                ranges=1,
                max_shown=10_000,
            )
        if not found["rows_compared"]:
            raise CannotMeasure("no row was there to compare")
        lost = self.count_lost(self.clusters.sessions[0], range(self.args.tenants))
        lost += self.count_lost(self.clusters.sessions[1], self.moving)
        if found["differences"]:
            self.figures.notes.append(shown.getvalue()[:2000])
        differences = found["differences"] + lost
        self.figures.values |= {"differences": differences, "lost_writes": lost}


def measure_switches(args: argparse.Namespace, directory: Path, figures: Figures) -> None:
    processes = Processes(Pinning(), directory)
    processes.pinning.others = []  # the clusters are where they like, and so is everything else
    clusters = Clusters(args)
    try:
        fleet = Fleet(processes, args.network, *(f"{address}:9042" for address in clusters.addresses), [])
        fleet.start()
        clusters.warm_up()
        with processes.precedence() as scheduling:
            if processes.have_precedence:
                for pid in clusters.pids():  # behind the proxies: a compiler of Java's would keep a core for long
                    schedule(pid, os.SCHED_FIFO, processes.PRIORITY - 1)
            figures.notes.append(scheduling)
            Switches(args, fleet, clusters, figures).run()
    finally:
        if args.keep:
            for pid in clusters.pids():
                schedule(pid, os.SCHED_OTHER, 0)
        processes.stop()
        clusters.close()


def in_directory(
    args: argparse.Namespace, part: str, measure: Callable[[argparse.Namespace, Path, Figures], None], figures: Figures
) -> None:
    if args.logs:
        kept = Path(tempfile.mkdtemp(prefix=f"{part}-", dir=args.logs))
        say(f"logs are in {kept}")
        measure(args, kept, figures)
        return
    with tempfile.TemporaryDirectory(prefix="penumbra-switch-") as directory:
        measure(args, Path(directory), figures)


def main() -> int:
    args = parse_arguments()
    load_before = os.getloadavg()[0]
    figures = Figures()
    if args.logs:
        args.logs.mkdir(parents=True, exist_ok=True)
    try:
        in_directory(args, "switches", measure_switches, figures)
    except (CannotMeasure, Refused, OSError) as why:
        say(f"bench/switch: {why}")
        return 2
    short = []
    for name, value in figures.values.items():
        verdict = ""
        if name in GOALS:
            relation, bound = GOALS[name]
            met = value <= bound if relation == "<=" else value >= bound
            verdict = f"{'met' if met else 'falls short'}: {'at most' if relation == '<=' else 'at least'} {bound:g}"
            short += [] if met else [name]
        print(f"{name:28}{value:>12,.2f}  {verdict}")
    for what, count in figures.errors.items():
        print(f"{count} requests: {what}")
    for note in figures.notes:
        print(note)
    if args.json:
        args.json.parent.mkdir(parents=True, exist_ok=True)
        args.json.write_text(
            json.dumps(
                {
                    **figures.values,
                    "falls_short": short,
                    "goals": GOALS,
                    "errors": figures.errors,
                    "notes": figures.notes,
                    "command": "bench/switch" + "".join(f" {argument}" for argument in sys.argv[1:]),
                    "date": time.strftime("%Y-%m-%d"),
                    "cores": os.cpu_count(),
                    "load_average_before": load_before,
                    "switches": [asdict(switch) for switch in figures.switches],
                },
                indent=1,
            )
            + "\n"
        )
    return 1 if short else 0


if __name__ == "__main__":
    sys.exit(main())
