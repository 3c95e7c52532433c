"""Measures RPO and RTO of `penumbra failover --all --force` between a Cassandra 4.1 and a 5.0.

Fifty migrations take plain, conditional, list, counter and batch writes. The primary is killed in one run and frozen
in another. The application then reads all its rows through the proxy, while the old primary is still gone. No verify
or repair runs after the loss. bench/README.md explains the figures.
"""

from __future__ import annotations

import argparse
import contextlib
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from ledger import FULL_ROUNDS, SCRIPTS, Ledger, writing
from pair_stand import Figures, Stand, new_parser, new_stand, positive, run, show
from support import eventually

GOALS: dict[str, float] = {"lost": 0, "rto_ms": 1000}
FAULTS = {"killed": "kill", "frozen": "pause"}  # Verbs of tools/cluster.
WRITES_BEFORE = 4 * FULL_ROUNDS * len(SCRIPTS)  # Of each tenant: every kind several times.
# Less than a round, so that most writes from just before the loss are still the last ones of their rows.
WRITES_AFTER = 3
REACTION = 1.0  # Seconds from the loss to the command. The proxy does not yet count a frozen cluster as down.
PATIENCE = 60.0  # Seconds for every tenant to write again.


def migrate(stand: Stand, options: argparse.Namespace) -> list[Ledger]:
    def one(number: int) -> Ledger:
        ledger = Ledger(stand.keyspace, f"tenant{number}")
        ledger.write(stand.session, 1)
        stand.migrate(ledger.tenant, "shadow_sync" if options.primary == "source" else "target_primary")
        return ledger

    with ThreadPoolExecutor(4) as pool:
        return list(pool.map(one, range(options.migrations)))


def recovery_ms(ledgers: list[Ledger], ordered: float) -> float | None:
    """Waits until every tenant writes again. None if one does not."""

    def successes() -> list[list[float]]:
        return [[at for at in ledger.acknowledged_at if at > ordered] for ledger in ledgers]

    with contextlib.suppress(AssertionError):
        eventually(lambda: min(map(len, successes())) >= WRITES_AFTER, "every tenant writes again", PATIENCE)
        return round(1000 * (max(times[0] for times in successes()) - ordered), 1)
    return None


def lose_primary(stand: Stand, options: argparse.Namespace, fault: str) -> Figures:
    ledgers = migrate(stand, options)
    survivor = "target" if options.primary == "source" else "source"
    began = time.monotonic()
    with writing(stand.session, ledgers, pause=options.migrations / options.rate):
        eventually(lambda: all(len(each.acknowledged_at) >= WRITES_BEFORE for each in ledgers), "the load runs", 600)
        rate = sum(at > began for each in ledgers for at in each.acknowledged_at) / (time.monotonic() - began)
        errors_before = sum(len(ledger.errors) for ledger in ledgers)
        stand.clusters[options.primary].do(fault)
        time.sleep(REACTION)  # The load goes on against the lost cluster, as it does until an operator reacts.
        ordered = time.monotonic()
        # Under this load some lists are always at risk. The figures have the verdicts.
        answer = stand.proxy.cli("failover", "--all", "--to", survivor, "--force", "-o", "json")
        command_ms = round(1000 * (time.monotonic() - ordered), 1)
        rto_ms = recovery_ms(ledgers, ordered)
    losses = [loss for ledger in ledgers for loss in ledger.losses(stand.session)]
    listed = stand.proxy.cli("at-risk", "list", "-o", "json")["at_risk"]
    return {
        "acknowledged": sum(len(ledger.acknowledged_at) for ledger in ledgers),
        "lost": sum(loss.writes for loss in losses),
        "at_risk": len(listed),
        "rto_ms": rto_ms,
        "command_ms": command_ms,
        "pending": sum(each["pending"] for each in answer["migrations"]),
        "writes_per_second": round(rate),
        "errors_before_loss": errors_before,
        "errors": Counter(type(error).__name__ for ledger in ledgers for error in ledger.errors),
        "verdicts": Counter(each["verdict"] for each in answer["migrations"]),
        "lost_samples": [str(loss) for loss in losses[:20]],
        "at_risk_samples": listed[:20],
    }


def measure(options: argparse.Namespace) -> Figures:
    runs = {}
    for name, fault in FAULTS.items():
        with new_stand(options, name) as stand:
            runs[name] = lose_primary(stand, options, fault)
        show(f"{options.primary} {name}", runs[name])
    times = [each["rto_ms"] for each in runs.values()]
    return {
        **{name: sum(each[name] for each in runs.values()) for name in ("acknowledged", "lost", "at_risk")},
        "rto_ms": None if None in times else max(times),
        "migrations": options.migrations,
        "primary": options.primary,
        "runs": runs,
    }


def main() -> None:
    parser = new_parser("bench/failover", __doc__)
    add = parser.add_argument
    add("--migrations", type=positive, default=50, metavar="N", help="one tenant each; default: 50")
    add("--rate", type=positive, default=500, metavar="N", help="most writes a second, in all; default: 500")
    add("--primary", choices=("source", "target"), default="source", help="the cluster to lose; default: source")
    sys.exit(run(parser.parse_args(), measure, GOALS))


if __name__ == "__main__":
    main()
