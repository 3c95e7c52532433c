"""Part `spread` of bench/fleet: what followers cost while they serve shadowed tenants, between two null servers."""

from __future__ import annotations

import argparse
import contextlib
import json
import statistics
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from far_link import far_link
from fleet_stand import Fleet, Proxy
from pair_stand import Figures, show
from stand import CannotMeasure, Pinning, Processes, program

GOALS: dict[str, float] = {"leader_share": 0.01, "cpu_ratio": 1.2, "added_ms": 1}
FLEET_SIZES = (1, 3, 8)
TENANTS = 100
MIGRATIONS = 10
ROUND_TRIP = 0.08
ROUNDS = 3
OPERATIONS = {"read": "1", "write": "0"}
Load = dict[str, Any]


@contextlib.contextmanager
def shadowing_fleet(network: str, proxies: int, round_trip: float = 0) -> Iterator[Fleet]:
    """All tenants are in shadow_sync. Only the links between the proxies have the round trip."""
    with contextlib.ExitStack() as stack:
        processes = Processes(Pinning(), Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="penumbra-"))))
        servers = [f"{network}.{number}:9042" for number in (3, 4)]
        fleet = Fleet(processes, network, servers[0], servers[1], [], proxies)
        for proxy in fleet.proxies if round_trip else []:
            link = proxy.address.replace(":9042", ":9044")
            proxy.fleet_address = stack.enter_context(far_link(link, proxy.address, round_trip)).listen
        stack.callback(processes.stop)
        for address in servers:
            server = processes.start(address, [program("bench_null_server"), "--listen", address], [])
            processes.until(address, server, lambda at=address: "listening" in processes.log_of(at).read_text())
        fleet.start()
        fleet.leader()
        each = TENANTS // MIGRATIONS
        for number in range(MIGRATIONS):
            tenants = [f"00000000-0000-4000-8000-{tenant:012x}" for tenant in range(number * each, (number + 1) * each)]
            body = {"name": f"m{number}", "tenants": tenants, "tables": {"allow": ["bench.*"]}}
            fleet.ask("POST", "/v1/migrations", body)
            for phase in ("shadow_async", "shadow_sync"):
                order = {"to": phase, "force": True, "reason": "a null server has no rows"}
                fleet.ask("POST", f"/v1/migrations/m{number}/switch", order)
        yield fleet


def load_all(targets: list[tuple[str, int]], operation: str, options: argparse.Namespace) -> list[Load]:
    """One generator for each address, all at once. Each measures the CPU of its process, if it has one."""
    running = []
    for address, pid in targets:
        command = [program("bench_load"), "--json", "--to", address, "--connections", "4", "--in-flight", "64"]
        command += ["--reads", OPERATIONS[operation], "--tenants", str(TENANTS), "--rate", str(options.rate)]
        command += ["--warmup", "1", "--duration", str(options.seconds), *(["--pid", str(pid)] if pid else [])]
        running.append(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
    said = [one.communicate() for one in running]
    loads: list[Load] = [json.loads(out) for out, _ in said if out]
    if len(loads) < len(said) or any(load["errors"] or load["unanswered"] for load in loads):
        raise CannotMeasure(f"bench_load: {said}")
    return loads


def counter(proxies: list[Proxy], name: str) -> float:
    total = 0.0
    for proxy in proxies:
        with urllib.request.urlopen(f"http://{proxy.admin}/metrics", timeout=30) as answer:
            lines = answer.read().decode().splitlines()
        total += next(float(line.split()[1]) for line in lines if line.startswith(f"{name} "))
    return total


def followers_of(fleet: Fleet) -> list[Proxy]:
    leader = fleet.leader()
    return [proxy for proxy in fleet.proxies if proxy is not leader]


def measure_size(options: argparse.Namespace, proxies: int) -> Figures:
    """Every proxy gets the same rate. The leader's share includes the first requests of each migration."""
    figures: Figures = {}
    with shadowing_fleet(options.network, proxies) as fleet:
        targets = [(proxy.address, proxy.pid) for proxy in fleet.proxies]
        for operation in OPERATIONS:
            rounds = [load_all(targets, operation, options) for _ in range(ROUNDS)]
            costs = [statistics.mean(load["cpu_us_per_request"]["all"] for load in loads) for loads in rounds]
            figures[f"{operation}_cpu_us"] = round(statistics.median(costs), 2)
        if followers := followers_of(fleet):
            forwarded = counter(followers, "penumbra_forwarded_total")
            figures["leader_share"] = round(forwarded / counter(followers, "penumbra_requests_total"), 5)
    show(f"{proxies} proxies", figures)
    return figures


def measure_regions(options: argparse.Namespace) -> Figures:
    """The median latency through a follower, less that of the same load sent to the primary."""
    figures: Figures = {}
    with shadowing_fleet(options.network, 3, ROUND_TRIP) as fleet:
        follower = followers_of(fleet)[0]
        for operation in OPERATIONS:
            direct, proxied = (
                load_all([(address, 0)], operation, options)[0]["latency_us"]
                for address in (fleet.source, follower.address)
            )
            figures[f"{operation}_added_ms"] = round((proxied["p50"] - direct["p50"]) / 1000, 3)
            figures[f"{operation}_p99_ms"] = round(proxied["p99"] / 1000, 3)
    show("regions", figures)
    return figures


def measure(options: argparse.Namespace) -> Figures:
    sizes = {str(proxies): measure_size(options, proxies) for proxies in FLEET_SIZES}
    regions = measure_regions(options)
    costs = [f"{operation}_cpu_us" for operation in OPERATIONS]
    return {
        "leader_share": max(size.get("leader_share", 0) for size in sizes.values()),
        "cpu_ratio": round(max(size[cost] / sizes["1"][cost] for size in sizes.values() for cost in costs), 2),
        "added_ms": max(regions[f"{operation}_added_ms"] for operation in OPERATIONS),
        "sizes": sizes,
        "regions": regions,
    }
