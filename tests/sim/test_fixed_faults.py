"""The rounds of fixed-faults.toml stay clean."""

import tomllib
from pathlib import Path

import pytest
from runner.known import load_known, new_violations
from runner.rounds import PROGRAM, play, script_flags

ROUNDS = tomllib.loads(Path(__file__).with_name("fixed-faults.toml").read_text())


@pytest.mark.parametrize("name", ROUNDS)
def test_the_round_is_clean(name):
    script = ROUNDS[name]
    steps = script["steps"].split()
    report = play(PROGRAM, script["seed"], *script_flags(script["features"].split(), steps))
    assert not new_violations(load_known(), report)
    # A round that skips one of its steps no longer tells its story.
    played = sum(count for figure, count in report.figures.items() if figure.startswith("step "))
    assert played == len(steps), [line for line in report.runbook if line.endswith(" is not possible")]
    assert report.figures["reads judged"] > 0
