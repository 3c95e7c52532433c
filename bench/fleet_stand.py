"""Several proxies on a real etcd, before two clusters or two null servers."""

from __future__ import annotations

import contextlib
import json
import shutil
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

from stand import CannotMeasure, Processes, program

PROXIES = 3


class Refused(Exception):
    """The leader said no; `told` is its whole answer."""

    def __init__(self, status: int, told: dict[str, Any]) -> None:
        super().__init__(f"{status} {json.dumps(told)[:1500]}")
        self.status, self.told = status, told

    def closed_gates(self) -> set[str]:
        return {gate["gate"] for gate in self.told.get("gates", []) if not gate["passed"]}


class Proxy:
    """One of the fleet, whether it runs or not."""

    def __init__(self, name: str, address: str) -> None:
        self.name, self.address, self.admin = name, f"{address}:9042", f"{address}:9043"
        self.fleet_address = self.address
        self.pid = 0


class Fleet:
    """etcd on .20 of the network, the proxies on .21 and up."""

    def __init__(self, processes: Processes, network: str, source: str, target: str, cores: list[int],
                 proxies: int = PROXIES) -> None:
        self.processes, self.source, self.target, self.cores = processes, source, target, cores
        self.etcd = f"{network}.20:2379"
        self.proxies = [Proxy(f"proxy{number}", f"{network}.{21 + number}") for number in range(proxies)]
        self._last_leader = self.proxies[0]

    def start(self) -> None:
        if not shutil.which("etcd"):
            raise CannotMeasure("etcd is not there: tools/setup tests")
        # In memory: a disk's own threads get no time beside clusters that have precedence, and all wait for them then.
        memory = Path("/dev/shm")
        self.etcd_data = tempfile.TemporaryDirectory(prefix="penumbra-etcd-", dir=memory if memory.is_dir() else None)
        peer = f"http://{self.etcd.rpartition(':')[0]}:2380"
        etcd = self.processes.start(
            "etcd",
            [
                "etcd",
                "--data-dir",
                self.etcd_data.name,
                "--listen-client-urls",
                f"http://{self.etcd}",
                "--advertise-client-urls",
                f"http://{self.etcd}",
                "--listen-peer-urls",
                peer,
                "--initial-advertise-peer-urls",
                peer,
                "--initial-cluster",
                f"default={peer}",
            ],
            self.processes.pinning.others,
        )
        self.processes.until(
            "etcd", etcd, lambda: "ready to serve client requests" in self.processes.log_of("etcd").read_text()
        )
        for proxy in self.proxies:
            self.start_proxy(proxy)

    def start_proxy(self, proxy: Proxy, *flags: str) -> None:
        process = self.processes.start(
            proxy.name,
            [
                program("penumbra"),
                "serve",
                "--source",
                self.source,
                "--target",
                self.target,
                "--listen",
                proxy.address,
                "--admin",
                proxy.admin,
                "--state",
                f"etcd://{self.etcd}/switch",
                "--data",
                str(self.processes.directory / f"{proxy.name}-data"),
                "--fleet-address",
                proxy.fleet_address,
                "--shards",
                "1",
                "--expected-clients",
                "*",
                *flags,
            ],
            self.cores,
        )
        self.processes.until(proxy.name, process, lambda: "serving" in self.processes.log_of(proxy.name).read_text())
        proxy.pid = process.pid

    def leader(self, within: float = 60) -> Proxy:
        """The one that has the workflow."""
        deadline = time.monotonic() + within
        while time.monotonic() < deadline:
            for proxy in self.proxies:
                with contextlib.suppress(OSError, Refused):
                    if "\npenumbra_epoch " in _ask(proxy, "GET", "/metrics", None):
                        self._last_leader = proxy
                        return proxy
            time.sleep(0.05)
        raise CannotMeasure(f"no proxy leads within {within:.0f} s")

    def ask(self, method: str, path: str, body: dict[str, Any] | None = None) -> Any:
        """Of the proxy that led last: another leader is for those to find who killed it."""
        return _ask(self._last_leader, method, path, body)

    def answer(self, method: str, path: str, body: dict[str, Any] | None = None) -> tuple[int, Any]:
        """Like ask(), but returns a refusal with its status."""
        try:
            return 200, self.ask(method, path, body)
        except Refused as refused:
            return refused.status, refused.told

    def job(self, migration: str, kind: str, **body: Any) -> dict[str, Any]:
        job = self.ask("POST", f"/v1/migrations/{migration}/{kind}", body)
        while job["state"] == "running":
            time.sleep(0.02)
            job = self.ask("GET", f"/v1/jobs/{job['id']}")
        if job["state"] != "done":
            raise CannotMeasure(f"{kind} of {migration}: {json.dumps(job)[:2000]}")
        result: dict[str, Any] = job["result"]
        return result


def _ask(proxy: Proxy, method: str, path: str, body: dict[str, Any] | None) -> Any:
    request = urllib.request.Request(
        f"http://{proxy.admin}{path}",
        method=method,
        data=None if body is None else json.dumps(body).encode(),
        headers={"Content-Type": "application/json"},
    )
    try:
        with _OPENER.open(request, timeout=60) as answer:
            return answer.read().decode() if path == "/metrics" else json.load(answer)
    except urllib.error.HTTPError as error:
        with error:
            raise Refused(error.code, json.loads(error.read() or b"{}")) from None


class _Stay(urllib.request.HTTPRedirectHandler):
    """Redirects are not followed: the caller has to know which proxy leads."""

    def redirect_request(self, *_: Any) -> None:
        return None


_OPENER = urllib.request.build_opener(_Stay)
