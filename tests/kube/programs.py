"""The programs of the kube and pods suites. Each is installed on first use, outside the tree."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

from penumbra_tools import go_programs
from penumbra_tools.common import ToolError, cache_dir, file_lock

KUBERNETES_VERSION = "1.34.3"  # later kubelets drop containerd 1.x and cgroup v1
HELM_VERSION = "3.19.0"
COREDNS_VERSION = "1.8.4"
PACKAGES = (f"kubernetes-server={KUBERNETES_VERSION}", f"kubernetes-client={KUBERNETES_VERSION}",
            f"kubernetes-helm={HELM_VERSION}", f"coredns={COREDNS_VERSION}")


def program(name: str) -> Path:
    """The path of a program of Kubernetes, or of helm, coredns or promtool."""
    if name in go_programs.PROGRAMS:
        return go_programs.program(name)
    home = cache_dir() / "conda" / f"kubernetes-{KUBERNETES_VERSION}-helm-{HELM_VERSION}-dns-{COREDNS_VERSION}"
    with file_lock(home.parent / "lock"):
        if not (home / "complete").exists():
            _install(home)
            (home / "complete").touch()
    return home / "bin" / name


def _install(home: Path) -> None:
    client = shutil.which("micromamba") or shutil.which("mamba") or shutil.which("conda")
    if client is None:
        raise ToolError("the kube suite installs Kubernetes and Helm from conda-forge: put micromamba, mamba or conda "
                        "on the PATH")
    shutil.rmtree(home, ignore_errors=True)  # an interrupted installation
    done = subprocess.run([client, "create", "--yes", "--quiet", "--prefix", home, "--override-channels", "--channel",
                           "conda-forge", *PACKAGES], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          check=False)
    if done.returncode != 0:
        raise ToolError(f"{client} could not install {', '.join(PACKAGES)}:\n{done.stdout}{done.stderr}")
