"""Shows what happened during the longest hold and the oldest pending write of a stage of bench/busy.

It reads the files of `bench/busy --json FILE --logs DIR`. bench/README.md explains the lines.
"""

from __future__ import annotations

import argparse
import json
from collections.abc import Callable, Iterator
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

LOG, TRACE = "busy.log", "requests.tsv"
SLOW, LARGE = 0.5, 1_000_000  # Seconds and bytes.
ALL = 5  # The consistency level.


class Traced(NamedTuple):
    """A line of the relay's trace."""

    began: float  # Seconds since 1970.
    seconds: float
    host: str
    size: int  # Of the request or its response, whichever is larger.
    level: int  # -1 unless the request is prepared.
    outcome: str
    label: str

    def stands_out(self) -> bool:
        """Only Penumbra reads at ALL, and mostly for a counter."""
        return self.outcome != "ok" or self.seconds >= SLOW or self.size >= LARGE or self.level == ALL

    def __str__(self) -> str:
        level = " at ALL" if self.level == ALL else ""
        return f"{1000 * self.seconds:7.1f} ms  {self.host}  {self.size} B  {self.outcome}  {self.label}{level}"


def requests_in(trace: Path) -> Iterator[Traced]:
    with trace.open() as lines:
        for line in lines:
            if line.endswith("\n"):
                began, seconds, host, size, level, outcome, label = line[:-1].split("\t")
                yield Traced(float(began), float(seconds), host, int(size), int(level), outcome, label)


def log_lines(log: Path) -> Iterator[tuple[float, str]]:
    for line in log.read_text(errors="replace").splitlines():
        stamp, _, text = line.partition(" ")
        if stamp[:4].isdigit() and stamp.endswith("Z"):
            yield datetime.fromisoformat(stamp).timestamp(), f"LOG {text}"


def timeline(logs: Path, moment: dict[str, Any], is_shown: Callable[[Traced], bool]) -> list[str]:
    """The log of the second around the moment, and the requests that were in flight during it."""
    begin, end = moment["from"], moment["to"]
    events = [(at, text) for at, text in log_lines(logs / LOG) if begin - 1 <= at <= end + 1]
    overlapping = (one for one in requests_in(logs / TRACE) if one.began <= end and begin <= one.began + one.seconds)
    events += [(one.began, str(one)) for one in overlapping if is_shown(one)]
    return [f"{at - begin:+8.3f}  {text}" for at, text in sorted(events)]


def profile(stage: dict[str, Any], logs: Path) -> Iterator[str]:
    yield from (f"{name}: {stage[name]}" for name in ("cpu_percent", "direct"))
    if hold := stage["longest_hold"]:
        yield f"\nlongest hold: {stage['longest_hold_ms']} ms, {hold}"
        yield from timeline(logs, hold, lambda _: True)
    if pending := stage["oldest_pending"]:
        yield f"\noldest pending write: {stage['oldest_pending_seconds']} s, {pending}"
        yield from timeline(logs, pending, Traced.stands_out)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("json", type=Path)
    parser.add_argument("logs", type=Path)
    parser.add_argument("stage", help="such as switch or failover")
    options = parser.parse_args()
    stages = json.loads(options.json.read_text())["stages"]
    if options.stage not in stages:
        parser.error(f"the stages are {', '.join(stages)}")
    print(*profile(stages[options.stage], options.logs), sep="\n")


if __name__ == "__main__":
    main()
