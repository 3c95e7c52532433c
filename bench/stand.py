"""The processes under measurement: two null servers, nginx before one of them, Penumbra before both; and the load."""
import argparse
import contextlib
import json
import os
import shutil
import signal
import subprocess
import time
import urllib.error
import urllib.request
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BUILD = Path(os.environ.get("PENUMBRA_BUILD", ROOT / "build" / "release"))
NGINX_MODULE = "/usr/lib/nginx/modules/ngx_stream_module.so"

PHASES = ["source_only", "shadow_async", "shadow_sync", "target_primary", "target_only"]


@dataclass(frozen=True)
class Deployment:
    """The tenants are divided equally among the migrations, and the migrations among the phases."""

    value_size: int
    tenants: int = 1000
    migrations: int = len(PHASES)
    has_tls: bool = False  # On both sides of the proxy.


class CannotMeasure(Exception):
    pass


class Pinning:
    """Cores for the proxy under test, and for everything else."""

    def __init__(self) -> None:
        cores = sorted(os.sched_getaffinity(0))
        self.proxy = cores[-1:] if len(cores) > 1 else []
        self.others = cores[:-1] if len(cores) > 1 else []

    def command(self, cores: list[int], command: list[str]) -> list[str]:
        if not cores or not shutil.which("taskset"):
            return command
        return ["taskset", "--cpu-list", ",".join(map(str, cores)), *command]

    def cores(self) -> list[int]:
        return [*self.proxy, *self.others]

    def __str__(self) -> str:
        if not self.proxy:
            return "one core for everything"
        return f"proxy on core {self.proxy[0]}, the rest on {','.join(map(str, self.others))}"


class Processes:
    """What was started here; ended in reverse order, by its id."""

    PRIORITY = 10  # of SCHED_FIFO, the same for all

    def __init__(self, pinning: Pinning, directory: Path) -> None:
        self.pinning = pinning
        self.directory = directory
        self.running: list[subprocess.Popen] = []
        self.named: dict[str, subprocess.Popen] = {}
        self.have_precedence = False

    def command(self, cores: list[int], command: list[str]) -> list[str]:
        pinned = self.pinning.command(cores, command)
        return ["chrt", "--fifo", str(self.PRIORITY), *pinned] if self.have_precedence else pinned

    @contextlib.contextmanager
    def precedence(self):
        """Everything that runs here, and is started meanwhile, gets its core when it has something to do and keeps it
        until it waits (SCHED_FIFO, one priority). Several of them share a core, and the fair scheduler lets each wait
        for the other's slice of some milliseconds: that would be the slowest answers, whoever stands between. Gives
        what to say of it; where it is not permitted, nothing changes."""
        try:
            self._schedule(self.running, os.SCHED_FIFO, self.PRIORITY)
            self.have_precedence = shutil.which("chrt") is not None
            if not self.have_precedence:
                raise PermissionError("no chrt")
        except PermissionError:
            self._schedule(self.running, os.SCHED_OTHER, 0)
            yield "fair scheduling, SCHED_FIFO not being permitted: the slowest answers are the scheduler's"
            return
        try:
            yield f"SCHED_FIFO {self.PRIORITY} for all"
        finally:
            self.have_precedence = False
            self._schedule(self.running, os.SCHED_OTHER, 0)

    def put_behind(self, name: str) -> None:
        """That process leaves its core to the others while they have something to do, if they have precedence."""
        if self.have_precedence:
            self._schedule([self.named[name]], os.SCHED_FIFO, self.PRIORITY - 1)

    @staticmethod
    def _schedule(processes: list[subprocess.Popen], policy: int, priority: int) -> None:
        for process in processes:
            if process.poll() is not None:
                continue
            for pid in (process.pid, *children_of(process.pid)):
                schedule(pid, policy, priority)

    def start(self, name: str, command: list[str], cores: list[int]) -> subprocess.Popen:
        log = open(self.log_of(name), "wb")
        process = subprocess.Popen(self.command(cores, command), stdout=log, stderr=subprocess.STDOUT)
        log.close()
        self.running.append(process)
        self.named[name] = process
        return process

    def log_of(self, name: str) -> Path:
        return self.directory / f"{name}.log"

    def until(self, name: str, process: subprocess.Popen, ready) -> None:
        deadline = time.monotonic() + 30
        while not ready():
            if process.poll() is not None or time.monotonic() > deadline:
                log = self.log_of(name).read_text(errors="replace")
                raise CannotMeasure(f"{name} did not start:\n{log}")
            time.sleep(0.05)

    def stop(self) -> None:
        for process in reversed(self.running):
            process.send_signal(signal.SIGTERM)
        for process in reversed(self.running):
            try:
                process.wait(15)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()


def schedule(pid: int, policy: int, priority: int) -> None:
    """All threads of a process."""
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(ProcessLookupError):  # it has ended meanwhile
            os.sched_setscheduler(int(thread.name), policy, os.sched_param(priority))


def children_of(pid: int) -> list[int]:
    return [int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def program(name: str) -> str:
    path = Path(os.environ.get("PENUMBRA_BIN", BUILD / name)) if name == "penumbra" else BUILD / name
    if not path.exists():
        raise CannotMeasure(f"{path} is not there: tools/build release bench")
    return str(path)


class Penumbra:
    """A running proxy."""

    def __init__(self, address: str, admin: str, pid: int) -> None:
        self.address, self.admin, self.pid = address, admin, pid

    def make_tenants(self, deployment: Deployment) -> None:
        part = deployment.tenants // deployment.migrations
        for number in range(deployment.migrations):
            steps = PHASES[:number * len(PHASES) // deployment.migrations + 1]
            name = f"{steps[-1]}-{number}"
            tenants = [f"00000000-0000-4000-8000-{tenant:012x}" for tenant in range(number * part, (number + 1) * part)]
            self.ask("POST", "/v1/migrations", {"name": name, "tenants": tenants, "tables": {"allow": ["bench.*"]}})
            for step in steps[1:]:
                # Nothing to copy or verify here: a null server has no rows.
                self.ask("POST", f"/v1/migrations/{name}/switch", {"to": step, "force": True, "reason": "measuring"})
            reached = self.ask("GET", f"/v1/migrations/{name}")["phase"]
            if reached != steps[-1]:
                raise CannotMeasure(f"migration {name} is in {reached}")

    def shadow(self, migration: str) -> None:
        """To shadow_sync, though nothing was copied."""
        for step in ("shadow_async", "shadow_sync"):
            order = {"to": step, "force": True, "reason": "measuring"}
            self.ask("POST", f"/v1/migrations/{migration}/switch", order)

    def run_job(self, migration: str, kind: str) -> dict:
        """A copy or verify, from the order to its end, for which the API has to be asked."""
        job = self.ask("POST", f"/v1/migrations/{migration}/{kind}", {})
        while job["state"] == "running":
            time.sleep(0.02)
            job = self.ask("GET", f"/v1/jobs/{job['id']}")
        return job

    def metric(self, name: str) -> float:
        with urllib.request.urlopen(f"http://{self.admin}/metrics", timeout=30) as answer:
            for line in answer.read().decode().splitlines():
                if line.startswith(f"{name} "):
                    return float(line.split()[1])
        raise CannotMeasure(f"there is no metric {name}")

    def ask(self, method: str, path: str, body: dict | None = None) -> dict:
        request = urllib.request.Request(f"http://{self.admin}{path}", method=method,
                                         data=None if body is None else json.dumps(body).encode(),
                                         headers={"Content-Type": "application/json"})
        try:
            with urllib.request.urlopen(request, timeout=30) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as error:
            if error.code == HTTPStatus.TOO_MANY_REQUESTS:
                time.sleep(0.1)  # Keeps to the API's rate limit.
                return self.ask(method, path, body)
            raise CannotMeasure(f"{method} {path}: {error.code} {error.read().decode(errors='replace')}") from error


class Bench:
    """The processes under measurement, by address: two null servers, nginx before the source, Penumbra before both."""

    def __init__(self, args: argparse.Namespace, processes: Processes, deployment: Deployment) -> None:
        self.args = args
        self.deployment = deployment
        self.certificate, self.key = (str(processes.directory / name) for name in ("cert.pem", "key.pem"))
        self.processes = processes
        net = args.network
        self.source, self.target = f"{net}.1:{args.port}", f"{net}.2:{args.port}"
        self.nginx = f"{net}.3:{args.port}"
        self.penumbras: dict[str, Penumbra] = {}
        self.pids: dict[str, list[int]] = {}

    def tls_flags(self, *flags: str) -> list[str]:
        return list(flags) if self.deployment.has_tls else []

    def start(self) -> None:
        self.start_servers()
        self.start_nginx()
        self.start_proxy()

    def start_servers(self) -> None:
        if self.deployment.has_tls:
            subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=bench", "-days",
                            "2", "-keyout", self.key, "-out", self.certificate], check=True, capture_output=True)
        for name, address in (("source", self.source), ("target", self.target)):
            self.start_null_server(name, address, self.deployment.value_size)

    def start_proxy(self) -> None:
        flags = self.tls_flags("--listen-tls.cert", self.certificate, "--listen-tls.key", self.key)
        for side in ("source", "target"):
            flags += self.tls_flags(f"--{side}-tls.ca", self.certificate, f"--{side}-tls.verify", "ca")
        self.start_penumbra("penumbra", 9, self.processes.directory / "state", *flags)

    def start_null_server(self, name: str, address: str, value_size: int) -> None:
        server = self.processes.start(
            name, [program("bench_null_server"), "--listen", address, "--value-size", str(value_size),
                   *self.tls_flags("--tls-cert", self.certificate, "--tls-key", self.key)],
            self.processes.pinning.others)
        self.processes.until(name, server, lambda: "listening" in self.processes.log_of(name).read_text())

    def start_nginx(self) -> None:
        nginx = shutil.which("nginx", path=os.environ.get("PATH", "") + ":/usr/sbin")
        if not nginx or not Path(NGINX_MODULE).exists():
            raise CannotMeasure("nginx with its stream module is not there: tools/setup")
        directory = self.processes.directory
        config = directory / "nginx.conf"
        tls = self.tls_flags(f"ssl_certificate {self.certificate};", f"ssl_certificate_key {self.key};",
                             "ssl_protocols TLSv1.3;", "proxy_ssl on;", "proxy_ssl_protocols TLSv1.3;")
        config.write_text(f"""\
load_module {NGINX_MODULE};
daemon off;
worker_processes 1;
worker_rlimit_nofile 65536;
pid {directory}/nginx.pid;
error_log stderr warn;
events {{ worker_connections 32768; }}
stream {{
    server {{
        listen {self.nginx} backlog=4096{" ssl" if tls else ""};
        {" ".join(tls)}
        proxy_pass {self.source};
        tcp_nodelay on;
    }}
}}
""")
        master = self.processes.start("nginx", [nginx, "-e", "stderr", "-p", str(directory), "-c", str(config)],
                                      self.processes.pinning.proxy)
        self.processes.until("nginx", master, lambda: bool(children_of(master.pid)))
        self.pids["nginx"] = children_of(master.pid)

    def start_penumbra(self, name: str, last_number: int, state: Path, *more: str, shards: int = 1,
                       cores: list[int] | None = None, source: str = "", target: str = "") -> "Penumbra":
        """One more Penumbra of that name, listening on the address with that last number, with its own state."""
        listen, admin = f"{self.args.network}.{last_number}:{self.args.port}", f"{self.args.network}.{last_number}:{self.args.port + 1}"
        process = self.processes.start(
            name,
            [program("penumbra"), "serve", "--source", source or self.source, "--target", target or self.target,
             "--listen", listen, "--admin", admin, "--state", str(state), "--shards", str(shards),
             "--expected-clients", "*", *more],
            self.processes.pinning.proxy if cores is None else cores)
        self.processes.until(name, process, lambda: "serving" in self.processes.log_of(name).read_text())
        penumbra = Penumbra(listen, admin, process.pid)
        penumbra.make_tenants(self.deployment)
        self.penumbras[name] = penumbra
        return penumbra

    def load(self, path: str, operation: str, shape: str, **more) -> dict:
        """One run of the generator. `path` is direct, nginx, or a phase; `more` are rate, duration and which Penumbra."""
        return self.finish_load(self.start_load(path, operation, shape, **more))

    def start_load(self, path: str, operation: str, shape: str, rate: float = 0,
                   duration: float | None = None, penumbra: str = "penumbra",
                   value_size: int | None = None, warmup: float | None = None) -> subprocess.Popen:
        connections, in_flight = shape.split("x")
        part = self.deployment.tenants // len(PHASES)
        ours = self.penumbras[penumbra]
        address, pids, first = {"direct": (self.source, [], 0), "nginx": (self.nginx, self.pids.get("nginx", []), 0)}.get(
            path, (ours.address, [ours.pid], PHASES.index(path) * part if path in PHASES else 0))
        command = [program("bench_load"), "--json", "--to", address, "--connections", connections, "--in-flight",
                   in_flight, "--reads", "1" if operation == "read" else "0", "--style", self.args.style, "--version",
                   self.args.version, "--value-size", str(value_size or self.deployment.value_size), "--first-tenant", str(first),
                   "--tenants", str(part), "--warmup", str(self.args.warmup if warmup is None else warmup), "--duration",
                   str(duration or self.args.duration), *self.tls_flags("--tls-ca", self.certificate)]
        if rate:
            command += ["--rate", str(int(rate))]
        if rate and self.processes.have_precedence:
            for core in self.processes.pinning.cores():
                command += ["--watch-core", str(core)]
        for pid in pids:
            command += ["--pid", str(pid)]
        return subprocess.Popen(self.processes.command(self.processes.pinning.others, command),
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def finish_load(self, load: subprocess.Popen) -> dict:
        out, err = load.communicate()
        if not out:
            raise CannotMeasure(f"{' '.join(load.args)}: {err.strip() or 'no result'}")
        return json.loads(out)
