"""The part `fleet` of bench/copy: a leader and more and more workers copy and verify between two null servers."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass

from fleet_stand import Fleet, Proxy
from stand import CannotMeasure, Penumbra, Processes

WORKERS = (1, 2, 4, 8)
FLEET_START = 16  # Seconds in which a new fleet moves no tenant.
WORKER_START = 4  # Seconds until the leader has found a new worker.


@dataclass
class SharedJob:
    kind: str
    workers: int
    cpu_us_per_row: float  # Of all processes.
    leader_share: float


def measure(processes: Processes, network: str, servers: list[str], table: str, rows: int, runs: int,
            cpu_seconds: Callable[[int], float]) -> list[SharedJob]:
    fleet = Fleet(processes, network, servers[0], servers[1], [], proxies=1)
    fleet.start()
    leader = Penumbra(fleet.proxies[0].address, fleet.proxies[0].admin, fleet.proxies[0].pid)
    time.sleep(FLEET_START)
    leader.ask("POST", "/v1/migrations", {"name": "small", "tenants": [], "tables": {"allow": [table]}})
    leader.shadow("small")
    workers: list[Proxy] = []
    jobs = []
    for count in WORKERS:
        while len(workers) < count:
            workers.append(Proxy(f"worker{len(workers)}", f"{network}.{31 + len(workers)}"))
            fleet.start_proxy(workers[-1], "--worker", "--background.shards", "1")
        time.sleep(WORKER_START)
        pids = [leader.pid, *(worker.pid for worker in workers)]
        for kind in ("copy", "verify") * runs:
            before = [cpu_seconds(pid) for pid in pids]
            job = leader.run_job("small", kind)
            spent = [cpu_seconds(pid) - earlier for pid, earlier in zip(pids, before, strict=True)]
            if job["state"] != "done" or job["result"]["rows"] != rows or job["result"]["differences"]:
                raise CannotMeasure(f"{kind} of {rows} rows by {count} workers: {job}")
            jobs.append(SharedJob(kind, count, 1e6 * sum(spent) / rows, spent[0] / sum(spent)))
    return jobs
