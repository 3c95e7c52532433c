"""The load that the profile-guided build learns from. tools/build runs it against an instrumented proxy."""

from __future__ import annotations

import argparse
import contextlib
import itertools
import os
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from stand import PHASES, Bench, CannotMeasure, Deployment, Pinning, Processes

# Style, protocol version and seconds for each phase. Most applications use prepared statements.
LOADS = (("prepared", "v4", 0.4), ("prepared", "v5", 0.2), ("simple", "v4", 0.1), ("batch", "v4", 0.1))
PORT = 19742  # A database on the build machine may listen on 9042 of every address.


@contextlib.contextmanager
def counters_to(directory: Path) -> Iterator[None]:
    """The servers and the load link the proxy's libraries. Their counts must stay out of its profile."""
    os.environ["GCOV_PREFIX"] = str(directory)
    try:
        yield
    finally:
        del os.environ["GCOV_PREFIX"]


def train(directory: Path) -> None:
    options = argparse.Namespace(network=os.environ.get("PENUMBRA_TEST_NET", "127.0.97"), port=PORT, warmup=0)
    processes = Processes(Pinning(), directory)
    bench = Bench(options, processes, Deployment(value_size=200))
    try:
        with counters_to(directory):
            bench.start_servers()
        bench.start_proxy()
        with counters_to(directory):
            for load, phase, operation in itertools.product(LOADS, PHASES, ("read", "write")):
                options.style, options.version, options.duration = load
                result = bench.load(phase, operation, "32x16")
                if result["errors"]:
                    raise CannotMeasure(f"requests failed in {phase}: {result['errors']}")
    finally:
        processes.stop()  # The proxy writes its profile when it exits.


def main() -> int:
    try:
        with tempfile.TemporaryDirectory(prefix="penumbra-train-") as directory:
            train(Path(directory))
    except CannotMeasure as why:
        print(f"the training load failed: {why}\nSet PENUMBRA_TRAIN=0 to build without it", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
