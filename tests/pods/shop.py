"""The namespace `shop` as docs/guide/kubernetes.md uses it: an operator's shell, and an application."""

from __future__ import annotations

import contextlib
import json
import os
import re
import signal
import subprocess
import time
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import load as loads
from cassandra import ConsistencyLevel
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile, Session
from cassandra.policies import ConstantReconnectionPolicy, RoundRobinPolicy
from images import ROOT
from support import eventually

LOGIN = PlainTextAuthProvider("cassandra", "cassandra")
CHART = "deploy/helm/penumbra"
UPGRADE = f"helm upgrade penumbra {CHART} -n shop --reset-then-reuse-values"
CHECK = "app.kubernetes.io/name=penumbra-check"
# What a node of two cores requires, and shorter waits. The tests read the clusters directly.
SMALL = {"resources": {"requests": {"cpu": "50m", "memory": "64Mi"}},
         "settings": {"expected-clients": ["*Python*"]},
         "drain": {"delaySeconds": 1, "staggerSeconds": 5}}


def guide(words: str, *pages: str) -> str:
    """The only block of commands with these words, by default in the two pages about Kubernetes."""
    text = "\n".join((ROOT / "docs" / page).read_text() for page in pages or ("guide/kubernetes.md", "kubernetes.md"))
    blocks = re.findall(r"(?:^    .*\n)+|(?<=^```sh\n)(?s:.*?)(?=^```)", text, re.MULTILINE)
    [block] = [block for block in blocks if words in block]
    return str(block).replace("REGISTRY", "localhost").replace("COLUMN", "system_domain_id")


class Shop:
    def __init__(self, home: Path) -> None:
        self.home = home
        (home / "deploy").symlink_to(ROOT / "deploy")

    def run(self, script: str) -> subprocess.CompletedProcess[str]:
        """With the guide's alias."""
        alias = guide("alias penumbra").splitlines()[0]
        began = time.monotonic()
        done = subprocess.run(["bash", "-eo", "pipefail", "-O", "expand_aliases", "-c", f"{alias}\n{script}"],
                              cwd=self.home, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        print(f"{time.strftime('%X')} {time.monotonic() - began:5.1f} s, status {done.returncode}: {script.strip()}")
        return done

    def sh(self, script: str) -> str:
        done = self.run(script)
        assert done.returncode == 0, f"{script}\n{done.stdout}{done.stderr}"
        return done.stdout

    def refused(self, script: str) -> str:
        done = self.run(script)
        assert done.returncode != 0, f"{script}\n{done.stdout}"
        return done.stderr

    def refused_by_check(self, script: str) -> str:
        """What the hook has logged."""
        assert re.search("job penumbra-check-.* failed", self.refused(script))
        return self.sh(f"kubectl -n shop logs -l {CHECK}; kubectl -n shop delete pods -l {CHECK}")

    def kill(self, pod: str) -> None:
        container = self.get(f"pod {pod}")["status"]["containerStatuses"][0]["containerID"].rpartition("/")[2]
        tasks = self.sh("ctr -n k8s.io tasks ls").splitlines()
        [pid] = [line.split()[1] for line in tasks if line.startswith(container)]
        os.kill(int(pid), signal.SIGKILL)

    def values(self, name: str, values: dict[str, Any]) -> str:
        (self.home / f"{name}.json").write_text(json.dumps(values))
        return f"--values {name}.json"

    def install(self, more: str = "") -> None:
        command = guide("helm install").splitlines()[:2]
        self.sh("\n".join(command) + f" {self.values('small', SMALL)} {more}")

    def get(self, what: str) -> Any:
        return json.loads(subprocess.check_output(["kubectl", "-n", "shop", "get", *what.split(), "-o", "json"]))

    def proxies(self) -> dict[str, tuple[str, int]]:
        """Each pod's id and restarts, by its name."""
        return {pod["metadata"]["name"]: (pod["metadata"]["uid"], sum(
            one["restartCount"] for one in pod["status"].get("containerStatuses", [])))
            for pod in self.get("pods -l app.kubernetes.io/name=penumbra")["items"]}

    def addresses(self) -> dict[str, str]:
        return {name: self.get(f"service {name}")["spec"]["clusterIP"]
                for name in ("penumbra", "penumbra-0", "penumbra-1", "penumbra-2")}

    def await_pods(self, count: int) -> None:
        """Until the StatefulSet has these ready pods of its newest revision, and no others."""
        def has_converged() -> bool:
            stateful_set = self.get("statefulset penumbra")
            status = stateful_set["status"]
            return status["observedGeneration"] == stateful_set["metadata"]["generation"] and all(
                status.get(name) == count for name in ("replicas", "readyReplicas", "updatedReplicas"))
        eventually(has_converged, f"{count} pods are ready", 240, 1)

    def ask(self, command: str) -> Any:
        return json.loads(self.sh(f"penumbra {command} -o json"))


class Application:
    """One tenant's table, and a driver that knows only the Service and checks each read."""

    def __init__(self, shop: Shop, source: Session, **options: Any) -> None:
        self._shop = shop
        self.keyspace, self.tenant = f"shop_{uuid.uuid4().hex[:8]}", uuid.uuid4()
        source.execute(f"CREATE KEYSPACE {self.keyspace} WITH replication = "
                       "{'class': 'SimpleStrategy', 'replication_factor': 1}", timeout=60)
        source.execute(loads.TABLE.replace("{ks}", self.keyspace), timeout=60)
        eventually(lambda: self.keyspace in shop.run("penumbra schema diff").stdout, "the proxy knows the table")
        shop.sh("penumbra schema copy")
        profile = ExecutionProfile(load_balancing_policy=RoundRobinPolicy(), request_timeout=30,
                                   consistency_level=ConsistencyLevel.LOCAL_QUORUM)
        # The default policy doubles its delay, which would hide how long an outage is.
        self.cluster = Cluster([shop.get("service penumbra")["spec"]["clusterIP"]], auth_provider=LOGIN,
                               execution_profiles={EXEC_PROFILE_DEFAULT: profile},
                               control_connection_timeout=10, reconnection_policy=ConstantReconnectionPolicy(0.2, None),
                               **options)
        self._session = self.cluster.connect()
        self.load = loads.Load(self._session, self.keyspace, [self.tenant], threads=2, pause=0.05)

    def move(self) -> None:
        """Until the target is primary."""
        self._shop.sh(f"penumbra run {self.tenant} --create --until target_primary")

    def phase(self) -> str:
        return str(self._shop.ask(f"migration show {self.tenant}")["phase"])

    @contextlib.contextmanager
    def outage(self) -> Iterator[list[float]]:
        """Requests may fail, but no read may be wrong. The list gets the time of each failure."""
        times: list[float] = []
        failed = self.load.failed

        def note(text: str, expected: bool) -> None:
            times.append(time.monotonic())
            failed(text, expected)

        def has_recovered() -> bool:
            before = len(times)
            self.load.more(30, within=120)
            return len(times) == before
        self.load.failed, self.load.expects_failures = note, True
        try:
            yield times
            eventually(has_recovered, "the driver has reconnected", 120)
        finally:
            self.load.failed, self.load.expects_failures = failed, False
        print(f"the outage lasted {times[-1] - times[0] if times else 0:.1f} s")

    def check_all_rows(self) -> None:
        self.load.more(30)
        self.load.stop()
        assert not self.load.errors, self.load.errors
        assert self.load.wrong_on(self._session, self.tenant) == []
