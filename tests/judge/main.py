"""Moves tenants under random schemas, statements, commands and faults, and judges what the application reads.

Exit status: 0 pass; 1 violations, or a run that proves nothing; 2 could not run.
"""

from __future__ import annotations

import argparse
import itertools
import logging
import os
import sys
import time
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

sys.path.extend(str(Path(__file__).resolve().parents[1] / name) for name in ("faults", "differential", "integration"))

import support
from cassandra.cluster import NoHostAvailable
from differ.wire import Lost
from faults.client import Refused
from faults.stage import HarnessError, Stage, made_stage
from judge.report import reasons_for_no_pass
from judge.rounds import Round

SHOWN_VIOLATIONS = 3
LINE_LENGTH = 400


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/judge/run", description=__doc__)
    add = parser.add_argument
    add("--seed", type=int, default=int(time.time()) % 1_000_000, metavar="N", help="default: from the clock")
    length = parser.add_mutually_exclusive_group()
    length.add_argument("--rounds", type=int, default=3, metavar="N", help="default: 3")
    length.add_argument("--minutes", type=float, metavar="M", help="start rounds for this long")
    add("--only-round", type=int, metavar="K", help="run this round of the seed alone")
    add("--penumbra", type=Path, metavar="PATH", help="default: PENUMBRA_BIN, or build/release/penumbra")
    add("--source", type=_with_port, metavar="ADDR", help="a running cluster; default: start a Cassandra 4.1")
    add("--target", type=_with_port, metavar="ADDR", help="a running cluster; default: start a Cassandra 5.0")
    add("--keep", action="store_true", help="leave the started clusters up")
    add("--names", default="judge", metavar="PREFIX", help="the started clusters are PREFIX-source and PREFIX-target")
    add("--addresses", default="127.0.71,127.0.72,127.0.73", metavar="A,B,C", help="networks of source, target, proxy")
    add("--failures", type=Path, default=Path("judge-failures"), metavar="DIR", help="for the files of failed rounds")
    add("--control", action="store_true", help="test the model: send the statements to the source, past the proxy")
    add("--whole-keyspace", action="store_true", help="move all tables in one migration without tenants")
    return parser.parse_args()


def _with_port(address: str) -> str:
    return address if ":" in address else f"{address}:9042"


def round_numbers(options: argparse.Namespace) -> Iterable[int]:
    if options.only_round is not None:
        return [options.only_round]
    if options.minutes is None:
        return range(1, options.rounds + 1)
    end = time.monotonic() + 60 * options.minutes
    return itertools.takewhile(lambda _: time.monotonic() < end, itertools.count(1))


def play(stage: Stage, options: argparse.Namespace, number: int) -> Counter[str]:
    one = Round(stage, f"{options.seed}/{number}", options.control, options.whole_keyspace)
    one.run()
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
    logging.getLogger("cassandra").setLevel(logging.CRITICAL)
    if options.penumbra:
        os.environ["PENUMBRA_BIN"] = str(options.penumbra.resolve())
    print(f"seed {options.seed}", flush=True)
    figures: Counter[str] = Counter()
    try:
        support.binary()
        with made_stage(options) as stage:
            for session in stage.sessions.values():  # They would be clients that bypass the proxy.
                session.cluster.shutdown()
            for number in round_numbers(options):
                figures.update(play(stage, options, number))
    except (AssertionError, HarnessError, Lost, NoHostAvailable, OSError, Refused) as error:
        print(f"tests/judge/run: {type(error).__name__}: {error}", file=sys.stderr)
        return 2
    rounds, violations = figures.pop("rounds", 0), figures.pop("violations", 0)
    for name in sorted({*figures, "statements legally refused", "differences repaired"}):
        print(f"{figures[name]:8}  {name}")
    kind = "table" if options.whole_keyspace else "tenant"
    reasons = [] if options.control and rounds else reasons_for_no_pass(figures, kind)
    print(f"rounds {rounds}, violations {violations}" + "".join(f"; NO PASS: {reason}" for reason in reasons))
    return 1 if violations or reasons else 0


if __name__ == "__main__":
    sys.exit(main())
