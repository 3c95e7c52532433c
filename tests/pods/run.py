"""tests/pods/run [PYTEST OPTION...]: the chart in real pods, on a node that is cut off from this machine."""

from __future__ import annotations

import contextlib
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from images import build_images
from isolation import isolated, machine_state
from penumbra_tools.cassandra import fetch
from penumbra_tools.maven import fetch_jars
from programs import program

HERE = Path(__file__).resolve().parent


@contextlib.contextmanager
def running_node(home: Path) -> Iterator[list[str]]:
    """Yields the words that run a command on the node. All downloads come first, since it has no route out."""
    images = build_images()
    for version in ("4.1", "5.0"):
        fetch(version)
    variables = {"PATH": f"{program('kubelet').parent}:{os.environ['PATH']}", "KUBECONFIG": home / "kubeconfig",
                 "KUBECACHEDIR": home / "cache", "XDG_STATE_HOME": home / "state",
                 "JAVA_DRIVER": fetch_jars("java-driver", "4.19.4", ["org.apache.cassandra:java-driver-core"])}
    with isolated(home) as enter:
        inside = [*enter, *(f"{name}={value}" for name, value in variables.items())]
        subprocess.run([*inside, sys.executable, str(HERE / "node.py"), str(home), *map(str, images)], check=True)
        yield inside


def main() -> int:
    if os.geteuid() != 0:
        sys.exit("the pods suite creates namespaces and cgroups: run it as root")
    before = machine_state()
    with tempfile.TemporaryDirectory(prefix="penumbra-pods.") as folder, running_node(Path(folder)) as inside:
        status = subprocess.call([*inside, sys.executable, "-m", "pytest", "-c", str(HERE.parent / "pytest.ini"),
                                  "--timeout=900", "--durations=0", str(HERE), *sys.argv[1:]])
    if changes := before ^ machine_state():
        sys.exit("the machine has changed:\n" + "\n".join(f"{'-' if line in before else '+'} {line}"
                                                           for line in sorted(changes)))
    print("the machine's sysctls, mounts, cgroups, addresses and firewall are unchanged")
    return status


if __name__ == "__main__":
    sys.exit(main())
