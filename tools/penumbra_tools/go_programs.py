"""`tools/go-program`: the programs that check the Helm chart, and files of Go modules that they need. Versions are
pinned here; what is installed lives outside the tree."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

from .common import ToolError, cache_dir, file_lock

PROGRAMS = {
    "actionlint": "github.com/rhysd/actionlint/cmd/actionlint@v1.7.12",
    "promtool": "github.com/prometheus/prometheus/cmd/promtool@v0.317.0",
}
NEEDS_GO = (1, 27)


def program(name: str) -> Path:
    """The path of one of PROGRAMS, built on first use (which takes minutes)."""
    package = PROGRAMS[name]
    home = cache_dir() / "go" / package.rpartition("/")[2]
    built = home / name
    if built.exists():
        return built
    with file_lock(home.with_suffix(".lock")):
        if not built.exists():
            print(f"building {package}", file=sys.stderr, flush=True)
            _go(["install", package], {"GOBIN": str(home)})
    return built


def module(name_and_version: str) -> Path:
    """The files of a Go module, such as `github.com/cert-manager/cert-manager@v1.22.0`."""
    told = json.loads(_go(["mod", "download", "-json", name_and_version], {}))
    return Path(told["Dir"])


def _go(arguments: list[str], environment: dict[str, str]) -> str:
    try:
        done = subprocess.run(["go", *arguments], env={**os.environ, **environment}, cwd=cache_dir(), text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, check=False)
    except FileNotFoundError:
        raise ToolError("there is no `go` here: tools/setup installs it") from None
    if done.returncode != 0:
        tail = "\n".join("    " + line for line in (done.stderr or done.stdout).strip().splitlines()[-10:])
        wanted = ".".join(map(str, NEEDS_GO))
        raise ToolError(f"go {' '.join(arguments)} failed. It takes Go {wanted} or later (`go version`) and its module "
                        f"proxy. Its last lines:\n{tail}")
    return done.stdout


def main(argv: list[str] | None = None) -> int:
    """Runs a program with the rest of the arguments."""
    arguments = sys.argv[1:] if argv is None else argv
    if not arguments or arguments[0] not in PROGRAMS:
        print(f"usage: tools/go-program {'|'.join(PROGRAMS)} [ARG]…    builds it on first use, then runs it")
        return 0 if arguments in (["-h"], ["--help"]) else 2
    try:
        path = program(arguments[0])
    except ToolError as error:
        print(f"tools/go-program: {error}", file=sys.stderr)
        return 1
    return os.execv(path, [str(path), *arguments[1:]])  # does not return, in fact
