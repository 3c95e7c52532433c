"""Namespaces and cgroups in which a kubelet can change nothing of the machine, and reach nothing outside."""

from __future__ import annotations

import contextlib
import os
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path

NODE, DNS, SOURCE, TARGET, ETCD, GUARDED_ETCD = (f"10.200.0.{last}" for last in (1, 10, 21, 22, 30, 31))
_CGROUP = "penumbra-pods"
# Reading the first has an effect, and the kernel changes the others by itself.
_UNSTEADY = {"stat_refresh", "ns_last_pid", "perf_event_max_sample_rate"}


def _own_cgroups() -> list[Path]:
    """This process's folder in each hierarchy."""
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    if "memory" not in own:
        raise SystemExit("the pods suite requires a machine with cgroup v1")
    found = []
    for _, path, kind, options, *_ in map(str.split, Path("/proc/mounts").read_text().splitlines()):
        if kind.startswith("cgroup"):
            key = "" if kind == "cgroup2" else next(key for key in own if key.split(",")[0] in options.split(","))
            found.append(Path(path + own[key]))
    return found


@contextlib.contextmanager
def _child_cgroups() -> Iterator[list[Path]]:
    """They are children, so that the limits of this process still apply."""
    made = [parent / f"{_CGROUP}-{os.getpid()}" for parent in _own_cgroups()]
    try:
        for cgroup in made:
            cgroup.mkdir()
            for name in ("cpuset.cpus", "cpuset.mems"):
                if (cgroup / name).exists():
                    (cgroup / name).write_text((cgroup.parent / name).read_text())
            if (cgroup / "cpu.shares").exists():  # by default, the whole node would weigh as much as one thread outside
                (cgroup / "cpu.shares").write_text(str(8 * 1024))
        yield made
    finally:
        for cgroup in made:
            for folder, _, _ in os.walk(cgroup, topdown=False):
                os.rmdir(folder)


@contextlib.contextmanager
def isolated(home: Path) -> Iterator[list[str]]:
    """Yields the words that run a command inside. All processes, mounts, links and rules end with the block."""
    (home / "resolv.conf").write_text(f"nameserver {DNS}\nsearch svc.cluster.local cluster.local\noptions ndots:5\n")
    (home / "hosts").write_text(f"127.0.0.1 localhost\n{NODE} node\n")
    with _child_cgroups() as cgroups:
        joins = "".join(f"echo $$ >{shlex.quote(str(cgroup))}/cgroup.procs; " for cgroup in cgroups)
        join = ["sh", "-ec", joins + 'exec "$@"', "join"]
        with subprocess.Popen(
                [*join, "unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--fork", "--kill-child",
                 "--mount-proc", "--propagation", "private", str(Path(__file__).with_name("node-init")), str(home),
                 NODE, DNS, SOURCE, TARGET, ETCD, GUARDED_ETCD],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as unshare:
            assert unshare.stdout is not None
            if unshare.stdout.readline() != "ready\n":
                raise SystemExit("the node's namespaces could not be prepared")
            first = subprocess.check_output(["ps", "-o", "pid=", "--ppid", str(unshare.pid)], text=True).strip()
            # The block's end closes the input of node-init. unshare returns when the last process inside has ended.
            yield [*join, "nsenter", "--target", first, "-n", "-m", "-p", "-u", "-i", "-C", "env", "-C", os.getcwd()]


def machine_state() -> set[str]:
    """What a kubelet would change: sysctls, mounts, cgroups, links and firewall rules, as lines."""
    lines = set(Path("/proc/mounts").read_text().splitlines())
    for file in [*Path("/proc/sys").rglob("*"), *Path("/sys/module/nf_conntrack/parameters").glob("*")]:
        if file.is_file() and file.stat().st_mode & 0o600 == 0o600 and file.name not in _UNSTEADY:
            try:
                lines.add(f"{file} = {file.read_text()}")
            except OSError as error:  # such as a secret that is not set
                lines.add(f"{file}: {error.strerror}")
    # Other programs of the machine may have cgroups that come and go.
    lines |= {folder for folder, _, _ in os.walk("/sys/fs/cgroup")
              if any(name in folder for name in (_CGROUP, "kubepods", "k8s.io"))}
    for command in (["iptables", "--list-rules"], ["iptables", "--table=nat", "--list-rules"],
                    ["ip", "-brief", "address"], ["ip", "route"]):
        lines |= set(subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines())
    return lines
