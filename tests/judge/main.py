"""Moves tenants under random schemas, statements, commands and faults, and judges what the application reads.

Exit status: 0 pass; 1 violations, or a run that proves nothing; 2 could not run.
"""

from __future__ import annotations

import argparse
import itertools
import multiprocessing
import os
import sys
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ProcessPoolExecutor, wait
from pathlib import Path

sys.path.extend(str(Path(__file__).resolve().parents[1] / name) for name in ("faults", "differential", "integration"))

import support
from differ.wire import Lost
from faults.client import Refused
from faults.stage import HarnessError, own_clusters, stage_on
from judge import replicas
from judge.report import reasons_for_no_pass
from judge.rounds import Round

SHOWN_VIOLATIONS = 3
LINE_LENGTH = 400
ADDRESSES_PER_JOB = 10

Clusters = dict[str, support.CassandraCluster]


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/judge/run", description=__doc__)
    add = parser.add_argument
    add("--seed", type=int, default=int(time.time()) % 1_000_000, metavar="N", help="default: from the clock")
    length = parser.add_mutually_exclusive_group()
    length.add_argument("--rounds", type=int, default=3, metavar="N", help="default: 3")
    length.add_argument("--minutes", type=float, metavar="M", help="start rounds for this long")
    add("--only-round", type=int, metavar="K", help="run this round of the seed alone")
    add("--proxies", type=int, choices=range(1, 7), default=1, metavar="N", help="more than 1: a fleet on etcd")
    add("--jobs", type=int, choices=range(1, 21), default=1, metavar="N", help="rounds at once; default: 1")
    add("--penumbra", type=Path, metavar="PATH", help="default: PENUMBRA_BIN, or build/release/penumbra")
    add("--source", type=_with_port, metavar="ADDR", help="a running cluster; default: start a Cassandra 4.1")
    add("--target", type=_with_port, metavar="ADDR", help="a running cluster; default: start a Cassandra 5.0")
    add("--keep", action="store_true", help="leave the started clusters up")
    add("--names", default="judge", metavar="PREFIX", help="the started clusters are PREFIX-source and PREFIX-target")
    add("--addresses", default="127.0.71,127.0.72,127.0.73", metavar="A,B,C", help="networks of source, target, proxy")
    add("--failures", type=Path, default=Path("judge-failures"), metavar="DIR", help="for the files of failed rounds")
    add("--control", action="store_true", help="test the model: send the statements to the source, past the proxy")
    add("--whole-keyspace", action="store_true", help="move all tables in one migration without tenants")
    add("--stale-replica", action="store_true", help="start three nodes for each cluster, of which one misses writes")
    options = parser.parse_args()
    if options.stale_replica and (options.source or options.target or options.jobs > 1 or options.proxies > 1):
        parser.error("--stale-replica stops nodes, so it requires its own clusters, one job and one proxy")
    return options


def _with_port(address: str) -> str:
    return address if ":" in address else f"{address}:9042"


def round_numbers(options: argparse.Namespace) -> Iterable[int]:
    if options.only_round is not None:
        return [options.only_round]
    if options.minutes is None:
        return range(1, options.rounds + 1)
    end = time.monotonic() + 60 * options.minutes
    return itertools.takewhile(lambda _: time.monotonic() < end, itertools.count(1))


def play_all(options: argparse.Namespace, own: Clusters) -> Iterator[Counter[str]]:
    """Rounds share the clusters alone. Each has its own process, keyspace, relays, proxies and etcd."""
    numbers, idle = iter(round_numbers(options)), list(range(options.jobs))
    running: dict[Future[Counter[str]], int] = {}
    with ProcessPoolExecutor(options.jobs, multiprocessing.get_context("spawn")) as pool:
        while True:
            for number in itertools.islice(numbers, len(idle)):
                job = idle.pop()
                running[pool.submit(play, options, own, job, number)] = job
            if not running:
                return
            for ended in wait(running, return_when=FIRST_COMPLETED).done:
                idle.append(running.pop(ended))
                yield ended.result()


def play(options: argparse.Namespace, own: Clusters, job: int, number: int) -> Counter[str]:
    try:
        with stage_on(options, own, ADDRESSES_PER_JOB * (job + 1)) as stage:
            one = Round(stage, f"{options.seed}/{number}", options.control, options.whole_keyspace, options.proxies,
                        options.stale_replica)
            one.run()
            return show(one, options, number)
    except (Lost, Refused) as error:  # Refused cannot be pickled.
        raise HarnessError(f"round {number}: {error!r}") from None


def show(one: Round, options: argparse.Namespace, number: int) -> Counter[str]:
    violations = one.report.violations
    print(f"round {number}: {one.summary()}; {f'{len(violations)} VIOLATIONS' if violations else 'clean'}")
    for title, lines in list(violations.items())[:SHOWN_VIOLATIONS]:
        print(f"  {title}", *(f"      {line[:LINE_LENGTH]}" for line in lines), sep="\n")
    if violations:
        folder = options.failures / f"seed{options.seed}-round{number}"
        one.write_down(folder)
        print(f"  repeat with --seed {options.seed} --only-round {number}; all violations are in {folder}")
    sys.stdout.flush()
    return Counter(one.report.figures, rounds=1, violations=len(violations))


def main() -> int:
    options = parse()
    if options.penumbra:
        os.environ["PENUMBRA_BIN"] = str(options.penumbra.resolve())
    print(f"seed {options.seed}", flush=True)
    figures: Counter[str] = Counter()
    try:
        support.binary()
        with own_clusters(options, *(replicas.CLUSTER_OPTIONS if options.stale_replica else ())) as own:
            for of_round in play_all(options, own):
                figures.update(of_round)
    except (AssertionError, HarnessError, OSError) as error:
        print(f"tests/judge/run: {type(error).__name__}: {error}", file=sys.stderr)
        return 2
    rounds, violations = figures.pop("rounds", 0), figures.pop("violations", 0)
    for name in sorted({*figures, "statements legally refused", "differences repaired"}):
        print(f"{figures[name]:8}  {name}")
    kind = "table" if options.whole_keyspace else "tenant"
    reasons = reasons_for_no_pass(figures, kind, options.proxies, options.stale_replica)
    if options.control and rounds:
        reasons = []
    print(f"rounds {rounds}, violations {violations}" + "".join(f"; NO PASS: {reason}" for reason in reasons))
    return 1 if violations or reasons else 0


if __name__ == "__main__":
    sys.exit(main())
