"""A round of bench/run is made of short slices, in which the paths take turns.

A shared machine can halve its speed within seconds. Slices give each path the same mix of speeds.
"""

from __future__ import annotations

import math
import statistics
from collections import Counter
from typing import Any

Load = dict[str, Any]  # What bench_load prints.

SLICE_SECONDS = 0.5
WARMUP_SECONDS = 0.1  # Of each slice but the first, for its new connections.


def slices_of(seconds: float) -> list[float]:
    count = math.ceil(seconds / SLICE_SECONDS)
    return [seconds / count] * count


def merge(loads: list[Load]) -> Load:
    """The slices as one run. A percentile of the latency is the median of the slices' percentiles."""
    requests = [load["reads"] + load["writes"] for load in loads]
    merged = dict(loads[0])
    for name in ("reads", "writes", "seconds", "unanswered", "not_sent"):
        merged[name] = sum(load[name] for load in loads)
    merged["errors"] = dict(sum((Counter(load["errors"]) for load in loads), Counter[str]()))
    merged["requests_per_second"] = sum(requests) / merged["seconds"]
    merged["latency_us"] = {
        name: (max if name == "max" else statistics.median)([load["latency_us"][name] for load in loads])
        for name in merged["latency_us"]
    }
    if all("cpu_us_per_request" in load for load in loads):
        costs = [(load["cpu_us_per_request"], count) for load, count in zip(loads, requests, strict=True)]
        merged["cpu_us_per_request"] = {
            part: sum(cost[part] * count for cost, count in costs) / sum(requests)
            for part in merged["cpu_us_per_request"]
        }
        merged["cpu_share"] = statistics.fmean(load["cpu_share"] for load in loads)
    return merged
