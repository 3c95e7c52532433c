"""The slices of a round add up to one run."""

import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from slices import merge, slices_of  # noqa: E402


def load(reads, cpu, p50, errors):
    return {
        "reads": reads,
        "writes": 0,
        "seconds": 0.5,
        "unanswered": 0,
        "not_sent": 0,
        "errors": errors,
        "latency_us": {"p50": p50, "max": 10 * p50},
        "cpu_us_per_request": {"all": cpu},
        "cpu_share": 1.0,
    }


def test_the_slices_take_the_whole_time():
    assert sum(slices_of(1.2)) == pytest.approx(1.2)
    assert max(slices_of(1.2)) <= 0.5


def test_cpu_is_weighted_by_requests_and_no_error_is_lost():
    merged = merge([load(300, 1.0, 10, {}), load(100, 5.0, 30, {"lost": 1}), load(0, 9.0, 20, {"lost": 2})])
    assert merged["cpu_us_per_request"] == {"all": 2.0}
    assert merged["requests_per_second"] == pytest.approx(400 / 1.5)
    assert merged["latency_us"] == {"p50": 20, "max": 300}
    assert merged["errors"] == {"lost": 3}
