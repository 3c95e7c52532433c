"""The generator covers what Penumbra offers, a seed repeats its round, and the runner shrinks and classifies."""

import json
import re
import subprocess

import pytest
from runner.known import KnownFailure, load_known
from runner.rounds import PROGRAM, ROOT, Report, play, script_flags, steps_of_program
from runner.shrink import without_some


def operations_that_change():
    paths = json.loads((ROOT / "src/admin/openapi.json").read_text())["paths"]
    return {operation["operationId"] for methods in paths.values() for method, operation in methods.items()
            if method in ("post", "put", "patch", "delete")}


def verbs_of_state():
    command = [PROGRAM.with_name("penumbra"), "state", "--help"]
    told = subprocess.run(command, capture_output=True, text=True, check=True)
    return set(re.findall(r"^ +penumbra (state \w+)", told.stdout, re.MULTILINE))


def test_every_operation_and_every_verb_of_state_has_a_step():
    covered = {name for names in steps_of_program(PROGRAM).values() for name in names}
    assert covered == operations_that_change() | verbs_of_state()


@pytest.mark.parametrize("features", ["concurrent_clients", "fleet,replicas,distance,collections,conditions,ttls"])
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_a_seed_repeats_its_round(seed, features):
    first = play(PROGRAM, seed, "--features", features)
    assert first.figures["requests answered"] > 0
    assert play(PROGRAM, seed, "--features", features) == first
    assert play(PROGRAM, seed, *script_flags(first.features, first.steps)).runbook == first.runbook
    assert play(PROGRAM, seed + 100, "--features", features).trace != first.trace


def test_the_shrinker_keeps_only_what_the_failure_needs():
    assert without_some(list(range(20)), lambda items: {3, 11, 12} <= set(items)) == [3, 11, 12]


def test_a_known_failure_requires_its_lines_in_order():
    known = KnownFailure("name", "what", "wrong_.*", runbook=["cancel", "run"])
    assert known.explains(Report(1, "wrong_read", runbook=["run", "cancel", "wait", "run"]))
    assert not known.explains(Report(1, "wrong_read", runbook=["run", "cancel"]))
    assert not known.explains(Report(1, "crash", runbook=["cancel", "run"]))


@pytest.mark.parametrize("kind", ["", "crash", "long_wait", "not_simulated", "simulation_failed", "stays_pending"])
def test_no_known_failure_covers_these_kinds(kind):
    assert not [known.name for known in load_known() if re.fullmatch(known.kind, kind)]
