"""Measures routing and scans at one size and at ten times that size, between a Cassandra 4.1 and a 5.0.

Part `routing` compares a switch and a create among many migrations with the same among none. Part `scans` counts the
bytes that the source sends for a copy and a verify of some tenants of a shared table. bench/README.md explains the
figures.
"""

from __future__ import annotations

import argparse
import sys

import scale_routing
import scale_scans
from pair_stand import Figures, new_parser, new_stand, positive, run, show

GOALS: dict[str, dict[str, float]] = {
    "routing": {
        "switch_cpu_to_alone": 2,
        "create_cpu_to_alone": 2,
        "idle_mib": 200,
        "status_ms": 1000,
        "metrics_ms": 1000,
        "dashboard_ms": 1000,
        "untenanted_cpu_growth": 10,
    },
    "scans": {"read_to_own": 3},
}
FACTOR = 10


def measure_size(options: argparse.Namespace, name: str, divisor: int) -> Figures:
    figures: Figures = {}
    if "scans" in options.part:
        with new_stand(options, f"scans_{name}") as stand:
            figures |= scale_scans.measure(stand, max(1, options.partitions // divisor))
    if "routing" in options.part:
        with new_stand(options, f"routing_{name}") as stand:
            tenants, tables = (max(1, number // divisor) for number in (options.tenants, options.tables))
            figures |= scale_routing.measure(stand, tenants, tables)
    show(name, figures)
    return figures


def measure(options: argparse.Namespace) -> Figures:
    small, large = measure_size(options, "small", FACTOR), measure_size(options, "large", 1)
    goals = [name for part in options.part for name in GOALS[part] if name in large]
    figures: Figures = {name: max(small[name], large[name]) for name in goals}
    if "routing" in options.part:
        figures["untenanted_cpu_growth"] = round(large["untenanted_cpu_us"] / small["untenanted_cpu_us"], 2)
    return figures | {"runs": {"small": small, "large": large}}


def main() -> None:
    parser = new_parser("bench/scale", __doc__)
    add = parser.add_argument
    add("--part", action="append", choices=list(GOALS), help="only these")
    add("--tenants", type=positive, default=5000, metavar="N", help="migrations of the large size; default: 5000")
    add("--tables", type=positive, default=300, metavar="N", help="of the large size; default: 300")
    add("--partitions", type=positive, default=50, metavar="N", help="of each tenant in the large scan; default: 50")
    options = parser.parse_args()
    options.part = options.part or list(GOALS)
    sys.exit(run(options, measure, {name: most for part in options.part for name, most in GOALS[part].items()}))


if __name__ == "__main__":
    main()
