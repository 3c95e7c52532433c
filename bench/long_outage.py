"""The parts of bench/in-step that cut off the shadow: what an outage costs, and how fast the shadow catches up.

bench/README.md explains the figures.
"""

from __future__ import annotations

import argparse
import contextlib
import itertools
import json
import os
import re
import shutil
import subprocess
import tempfile
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass
from pathlib import Path

from cassandra.query import SimpleStatement
from pair_stand import Figures, ask, connected, keep_log, start_clusters
from support import ROOT, CassandraCluster, Penumbra, eventually

MIB = 1 << 20
COVER_WINDOW = 60  # Seconds over which the proxy averages the rate of writes.
LARGE_VALUE, LARGE_BUDGET = 4_000_000, 512 * MIB
SMALL_QUOTA, REJECTED_ROUNDS = 16 * MIB, 10
_seeds = itertools.count(1)


def program(name: str) -> str:
    path = Path(os.environ.get("PENUMBRA_BUILD", ROOT / "build" / "release"), name)
    assert path.exists(), f"{path} is not there: tools/build release bench"
    return str(path)


@dataclass(frozen=True)
class Load:
    """Prepared INSERTs of bench_load. Each write has its own partition."""

    table: str
    count: int
    value_size: int = 100
    connections: int = 4
    in_flight: int = 64

    def attempt(self, address: str) -> subprocess.CompletedProcess[str]:
        flags = {
            "to": address,
            "table": self.table,
            "count": self.count,
            "value-size": self.value_size,
            "connections": self.connections,
            "in-flight": self.in_flight,
            "reads": 0,
            "rows": 1 << 62,
            "seed": next(_seeds),
            "duration": 3600,
        }
        command = [program("bench_load"), "--json", *(f"--{name}={value}" for name, value in flags.items())]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def send(self, address: str) -> float:
        """Returns the writes a second. Every write must succeed."""
        done = self.attempt(address)
        assert done.returncode == 0, f"the load on {self.table} failed: {done.stderr}{done.stdout}"
        result = json.loads(done.stdout)
        assert result["writes"] == self.count, f"only {result['writes']} of {self.count} writes ran within an hour"
        return float(result["requests_per_second"])


@contextlib.contextmanager
def shadowing(options: argparse.Namespace, name: str, source: str, target: str, *flags: str) -> Iterator[Penumbra]:
    """A new proxy that has all tables in shadow_sync."""
    with tempfile.TemporaryDirectory(prefix="penumbra-bench-") as home:
        proxy = Penumbra(Path(home), source, target, ("--phase", "shadow_sync", *flags), f"{options.network}.9")
        try:
            proxy.start()
            await_target(proxy, "up")
            yield proxy
        finally:
            proxy.kill9()
            keep_log(options, proxy, name)


def await_target(proxy: Penumbra, state: str) -> None:
    eventually(lambda: ask(proxy, "status")["clusters"]["target"]["state"] == state, f"the target is {state}", 90, 0.1)


def pending(proxy: Penumbra) -> int:
    """Without the rejected writes."""
    journal = ask(proxy, "journal")
    return int(journal["owed"] - journal["set_aside"])


def await_replay(proxy: Penumbra) -> None:
    eventually(lambda: not pending(proxy), "the replay ends", 900, 0.1)


def metric(proxy: Penumbra, series: str) -> float:
    found = re.search(rf"^{re.escape(series)} (\S+)$", proxy.http("GET", "/metrics")[1], re.MULTILINE)
    assert found, f"there is no metric {series}"
    return float(found[1])


def memory(proxy: Penumbra, field: str) -> int:
    """Bytes, of a field of /proc/PID/status."""
    found = re.search(rf"^{field}:\s+(\d+) kB", Path(f"/proc/{proxy.pid}/status").read_text(), re.MULTILINE)
    assert found, f"the proxy has ended:\n{proxy.log_tail()}"
    return 1024 * int(found[1])


@contextlib.contextmanager
def null_server(address: str) -> Iterator[subprocess.Popen[str]]:
    command = [program("bench_null_server"), "--listen", address]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        try:
            assert server.stdout and "listening" in server.stdout.readline(), f"no null server started on {address}"
            yield server
        finally:
            server.kill()


@dataclass(frozen=True)
class Sample:
    at: float
    pending: int
    journal_bytes: int
    room: int  # Bytes, within the quota and the disk.
    covers_seconds: float | None
    resident: int

    @staticmethod
    def of(proxy: Penumbra) -> Sample:
        journal = ask(proxy, "journal")
        room = min(journal["quota_bytes"] - journal["bytes"], shutil.disk_usage(proxy.state).free)
        covers = journal.get("covers_seconds")
        return Sample(time.monotonic(), journal["owed"], journal["bytes"], room, covers, memory(proxy, "VmRSS"))


def sample_during(load: Load, proxy: Penumbra) -> tuple[list[Sample], float]:
    """The samples, and the writes a second."""
    samples = []
    with ThreadPoolExecutor(1) as pool:
        sending = pool.submit(load.send, proxy.contact_point)
        try:
            while not wait([sending], 0.25).done:
                samples.append(Sample.of(proxy))
        except BaseException:
            proxy.kill9()  # Ends the load, for which the pool waits.
            raise
        return samples, sending.result()


def cover_error(samples: list[Sample]) -> float | None:
    """Compares the last forecast with the journal's growth in the same window. None if the load was too short."""
    if not samples or (last := samples[-1]).covers_seconds is None:
        return None
    first = next(each for each in samples if last.at - each.at <= COVER_WINDOW)
    if last.journal_bytes <= first.journal_bytes or last.room <= 0:
        return None
    real = last.room * (last.at - first.at) / (last.journal_bytes - first.journal_bytes)
    return round(abs(last.covers_seconds / real - 1), 3)


def restart_seconds(proxy: Penumbra, table: str) -> float:
    """From the start after a kill until one more write has succeeded."""
    proxy.kill9()
    began = time.monotonic()
    proxy.start(within=600)
    write = Load(table, 1, connections=1)
    eventually(lambda: write.attempt(proxy.contact_point).returncode == 0, "a write succeeds after the restart", 600)
    return round(time.monotonic() - began, 2)


def backlog(options: argparse.Namespace) -> Figures:
    """Between null servers, because a Cassandra would need an hour for so many writes."""
    load = Load("bench.rows", options.backlog, value_size=16, connections=16)
    needed = 400 * load.count
    assert shutil.disk_usage(tempfile.gettempdir()).free > needed, f"TMPDIR needs {needed // MIB} MiB of free space"
    source, target = f"{options.network}.3:9042", f"{options.network}.4:9042"
    quota = ("--journal.quota", f"{1024 + 2 * needed // MIB}MiB")
    with null_server(source), null_server(target) as shadow:
        with shadowing(options, "backlog", source, target, *quota) as proxy:
            shadow.kill()
            await_target(proxy, "down")
            samples, rate = sample_during(load, proxy)
            full = Sample.of(proxy)
            tenth = next((each for each in samples if each.pending >= load.count / 10), full)
            resident = max(each.resident for each in (*samples[-1:], full))
            restart = restart_seconds(proxy, load.table)
            restarted = Sample.of(proxy)
    return {
        "backlog": load.count,
        "backlog_writes_per_second": round(rate),
        "backlog_bytes_per_write": round(full.journal_bytes / load.count),
        "memory_mib_at_tenth": round(tenth.resident / MIB),
        "memory_mib": round(resident / MIB),
        "memory_mib_after_restart": round(restarted.resident / MIB),
        "memory_ratio": round(resident / tenth.resident, 2),
        "restart_seconds": restart,
        # A token range is one entry for many writes.
        "not_pending": max(0, load.count - full.pending, load.count + 1 - restarted.pending),
        "cover_error": cover_error(samples),
    }


class Clusters:
    """The two real clusters, with a new keyspace."""

    def __init__(self, options: argparse.Namespace, name: str) -> None:
        self._options, self._name = options, name
        self._keyspace = f"{name}_{uuid.uuid4().hex[:6]}"
        clusters = start_clusters(options, self._keyspace)
        self.source: CassandraCluster = clusters["source"]
        self.target: CassandraCluster = clusters["target"]

    def table(self, name: str) -> str:
        """Creates a table for bench_load, and returns its full name."""
        columns = "system_domain_id uuid, id bigint, value blob, PRIMARY KEY ((system_domain_id, id))"
        for cluster in (self.source, self.target):
            with connected(cluster.contact_point) as session:
                session.execute(f"CREATE TABLE {self._keyspace}.{name} ({columns})", timeout=120)
        return f"{self._keyspace}.{name}"

    def proxy(self, *flags: str) -> contextlib.AbstractContextManager[Penumbra]:
        return shadowing(self._options, self._name, self.source.contact_point, self.target.contact_point, *flags)

    @contextlib.contextmanager
    def outage(self, proxy: Penumbra) -> Iterator[None]:
        """Pauses the target. Its JVM stays warm, and no forwarder slows the replay."""
        self.target.do("pause")
        try:
            await_target(proxy, "down")
            yield
        finally:
            self.target.do("resume")

    def await_rest(self) -> None:
        """Waits until both JVMs are idle. Their flushes and compilers would take the cores from a timed load."""
        pids = [node["pid"] for cluster in (self.source, self.target) for node in cluster.status()["nodes"]]

        def ticks() -> int:
            fields = (Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split() for pid in pids)
            return sum(int(each[11]) + int(each[12]) for each in fields)

        def is_idle() -> bool:
            before = ticks()
            time.sleep(1)
            return ticks() - before < os.sysconf("SC_CLK_TCK") / 5

        eventually(is_idle, "the clusters are idle", 120)

    def missing(self, load: Load) -> int:
        """The rows of the load that the target lacks."""
        page = min(5000, max(1, 16 * MIB // load.value_size))  # The server also reads the values.
        with connected(self.target.contact_point) as session:
            rows = session.execute(SimpleStatement(f"SELECT id FROM {load.table}", fetch_size=page))
            return load.count - sum(1 for _ in rows)


def catch_up(options: argparse.Namespace) -> Figures:
    clusters = Clusters(options, "catch_up")
    direct, load = (Load(clusters.table(name), options.catch_up) for name in ("direct", "replayed"))
    direct.send(clusters.target.contact_point)  # Warms the JVM.
    clusters.await_rest()
    direct_rate = direct.send(clusters.target.contact_point)
    clusters.await_rest()
    with clusters.proxy() as proxy:
        with clusters.outage(proxy):
            load.send(proxy.contact_point)
            clusters.await_rest()
            before = pending(proxy)
        resumed = began = time.monotonic()
        while pending(proxy) >= before:
            began = time.monotonic()
            assert began - resumed < 120, "the replay does not begin"
            time.sleep(0.05)
        await_replay(proxy)
        ended = time.monotonic()
        rows_read = metric(proxy, 'penumbra_background_rows_read_total{cluster="source"}')
    rate = load.count / (ended - began)
    return {
        "direct_per_second": round(direct_rate),
        "catch_up_per_second": round(rate),
        "catch_up_begins_seconds": round(began - resumed, 2),
        "catch_up_to_direct": round(rate / direct_rate, 2),
        "catch_up_rows_read": round(rows_read),
        "catch_up_missing": clusters.missing(load),
    }


def large(options: argparse.Namespace) -> Figures:
    clusters = Clusters(options, "large")
    load = Load(clusters.table("files"), options.large, LARGE_VALUE, connections=1, in_flight=1)
    with clusters.proxy("--shards", "2", "--memory-budget", f"{LARGE_BUDGET // MIB}MiB") as proxy:
        with clusters.outage(proxy):
            load.send(proxy.contact_point)
        await_replay(proxy)
        peak = memory(proxy, "VmHWM")
    return {
        "large_peak_mib": round(peak / MIB),
        "large_to_budget": round(peak / LARGE_BUDGET, 2),
        "large_missing": clusters.missing(load),
    }


def rejected(options: argparse.Namespace) -> Figures:
    """Each outage fills a quarter of the quota, and has one write that the target rejects."""
    clusters = Clusters(options, "rejected")
    # An index takes no value of 64 KiB. With a missing table, each round would wait minutes for a schema change.
    refused = Load(clusters.table("refused"), 1, value_size=1 << 16, connections=1)
    with connected(clusters.target.contact_point) as session:
        session.execute(f"CREATE INDEX ON {refused.table} (value)", timeout=120)
    accepted = Load(clusters.table("accepted"), SMALL_QUOTA // 8 // 4096, value_size=4096)
    with clusters.proxy("--journal.quota", f"{SMALL_QUOTA // MIB}MiB") as proxy:
        for _ in range(REJECTED_ROUNDS):
            with clusters.outage(proxy):
                for load in (accepted, refused, accepted):
                    load.send(proxy.contact_point)
            await_replay(proxy)
        with contextlib.suppress(AssertionError):  # The journal frees its files in the background.
            eventually(lambda: ask(proxy, "journal")["bytes"] <= SMALL_QUOTA / 2, "the journal shrinks", 10, 0.25)
        journal = ask(proxy, "journal")
    assert journal["set_aside"], "the target has rejected no write"
    return {"rejected": journal["set_aside"], "rejected_to_quota": round(journal["bytes"] / SMALL_QUOTA, 2)}
