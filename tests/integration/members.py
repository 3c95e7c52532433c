"""Proxies of one fleet, and the etcd that has their state."""

from __future__ import annotations

import base64
import contextlib
import http.client
import json
import shutil
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from support import Penumbra, eventually


class Etcd:
    """A real one. Its data outlives kill() and start()."""

    def __init__(self, home: Path, address: str, *flags: str) -> None:
        self.address = f"{address}:2379"
        peer = f"http://{address}:2380"
        self._log = home / "etcd.log"
        self._data = home / "etcd"
        self._command = ["etcd", "--data-dir", str(self._data), "--listen-client-urls", f"http://{self.address}",
                         "--advertise-client-urls", f"http://{self.address}", "--listen-peer-urls", peer,
                         "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}", *flags]
        self._process: subprocess.Popen[bytes] | None = None

    def start(self) -> Etcd:
        """Returns when it answers: a proxy that finds none at its start ends."""
        self._begin()
        eventually(self._is_healthy, "etcd answers", 60)
        return self

    def _begin(self) -> None:
        with open(self._log, "ab") as log:
            self._process = subprocess.Popen(self._command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def _is_healthy(self) -> bool:
        connection = http.client.HTTPConnection(self.address, timeout=2)
        try:
            connection.request("GET", "/health")
            return b'"true"' in connection.getresponse().read()
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def kill(self) -> None:
        if self._process is not None:
            self._process.kill()
            self._process.wait()

    def pause(self) -> None:
        assert self._process is not None
        self._process.send_signal(signal.SIGSTOP)

    def bring_back(self) -> None:
        """After either."""
        assert self._process is not None
        self._process.send_signal(signal.SIGCONT)
        if self._process.poll() is not None:
            self._begin()

    def call(self, path: str, token: str = "", /, **body: Any) -> Any:
        """Returns the answer of the JSON gateway, also if it is an error."""
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=30)) as connection:
            connection.request("POST", f"/v3/{path}", json.dumps(body), {"Authorization": token} if token else {})
            return json.load(connection.getresponse())

    def revision(self) -> int:
        return int(self.call("maintenance/status")["header"]["revision"])

    def bytes_in_use(self) -> int:
        return int(self.call("maintenance/status")["dbSizeInUse"])

    def back_up(self, backup: Path) -> None:
        self.pause()
        shutil.copytree(self._data, backup)
        self.bring_back()

    def restore(self, backup: Path | None) -> None:
        """Without a backup etcd starts empty."""
        self.kill()
        shutil.rmtree(self._data)
        if backup:
            shutil.copytree(backup, self._data)
        self.start()

    @contextlib.contextmanager
    def full(self) -> Iterator[None]:
        """Requires a small --quota-backend-bytes. Afterwards it makes room as an operator does."""
        key, value = (base64.b64encode(raw).decode() for raw in (b"ballast", bytes(256 << 10)))
        eventually(lambda: "space exceeded" in str(self.call("kv/put", key=key, value=value)), "etcd is full")
        try:
            yield
        finally:
            self.call("kv/deleterange", key=key)
            self.call("kv/compaction", revision=self.revision(), physical=True)
            self.call("maintenance/defragment")
            for alarm in self.call("maintenance/alarm", action="GET")["alarms"]:
                self.call("maintenance/alarm", action="DEACTIVATE", **alarm)
            assert self._is_healthy()


class Member(Penumbra):
    """One proxy of a fleet. Its state directory has the journal; the state is in etcd."""

    def __init__(self, *arguments: Any, etcd: str, name: str = "fleet", others_find_it_at: str = "",
                 **more: Any) -> None:
        """`etcd` and `others_find_it_at`: HOST:PORT, which may be those of a TCP proxy that breaks."""
        super().__init__(*arguments, **more)
        self.state_url = f"etcd://{etcd}/{name}"
        self._frozen = False
        self._fleet_address = others_find_it_at or self.contact_point

    def serve_flags(self) -> list[str]:
        flags = super().serve_flags()
        place = flags.index("--state")
        flags[place:place + 2] = ["--state", self.state_url, "--data", str(self.state),
                                  "--fleet-address", self._fleet_address]
        return flags

    def freeze(self) -> None:
        self._frozen = True
        super().freeze()

    def thaw(self) -> None:
        super().thaw()
        self._frozen = False

    def lose_disk(self) -> None:
        self.kill9()
        shutil.rmtree(self.state)

    def leads(self) -> bool:
        """Whether it has the workflow. A follower passes on admin requests, but answers /metrics itself."""
        if self._frozen or not self.running():
            return False
        connection = http.client.HTTPConnection(self.admin, timeout=2)
        try:
            connection.request("GET", "/metrics")
            return b"\npenumbra_epoch " in connection.getresponse().read()
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()


def leader_of(fleet: list[Member], within: float = 30.0) -> Member:
    def leading() -> Member | None:
        return next((member for member in fleet if member.leads()), None)
    found: Member = eventually(leading, "a proxy leads the fleet", within)
    return found
