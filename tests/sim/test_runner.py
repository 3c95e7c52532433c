"""The generator covers what Penumbra offers, a seed repeats its round, and the runner shrinks and classifies."""

import json
import re
import runpy
import subprocess

import pytest
from runner.excuses import ExcuseTally, load_limits
from runner.known import KnownFailure, find_known, load_known, new_violations
from runner.mutants import load_mutants
from runner.rounds import PROGRAM, ROOT, Report, Violation, play, script_flags, seeds_with, steps_of_program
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


@pytest.mark.parametrize("features", ["concurrent_clients", "fleet,replicas,distance,collections,conditions,ttls",
                                      "standby,logins,replicas,spare_nodes,consistency_levels,retries"])
@pytest.mark.parametrize("seed", [2, 3, 4])
def test_a_seed_repeats_its_round(seed, features):
    first = play(PROGRAM, seed, "--features", features)
    assert first.figures["requests answered"] > 0
    assert play(PROGRAM, seed, "--features", features) == first
    assert play(PROGRAM, seed, *script_flags(first.features, first.steps)).runbook == first.runbook
    assert play(PROGRAM, seed + 100, "--features", features).trace != first.trace


def test_the_shrinker_keeps_only_what_the_failure_needs():
    assert without_some(list(range(20)), lambda items: {3, 11, 12} <= set(items)) == [3, 11, 12]


def explains(known, kind, runbook):
    return known.explains(Report(1, []), Violation(kind, subject="shop.orders ('acme')", runbook=runbook))


def test_a_known_failure_requires_its_lines_in_order():
    known = KnownFailure("name", "what", "wrong_.*", runbook=["cancel", "run"])
    assert explains(known, "wrong_read", ["run", "cancel", "wait", "run"])
    assert not explains(known, "wrong_read", ["run", "cancel"])
    assert not explains(known, "crash", ["cancel", "run"])


def test_a_known_failure_may_require_the_table_of_its_violation():
    known = KnownFailure("name", "what", "wrong_read", runbook=["TRUNCATE {table}$"])
    assert explains(known, "wrong_read", ["TRUNCATE shop.orders"])
    assert not explains(known, "wrong_read", ["TRUNCATE shop.carts"])


def test_only_a_listed_failure_is_no_new_violation(tmp_path):
    listed = tmp_path / "known-failures.toml"
    stale, other = Violation("wrong_read", "a stale row"), Violation("wrong_read", "no row")
    report = Report(1, [stale, other], features=["fleet"])
    listed.write_text("# No entries.\n")
    assert new_violations(load_known(listed), report) == [stale, other]
    listed.write_text('[name]\nwhat = "what"\nkind = "wrong_read"\ntext = "stale"\nrequires = "fleet"\n')
    assert new_violations(load_known(listed), report) == [other]
    assert new_violations(load_known(listed), Report(1, [stale])) == [stale]


@pytest.mark.parametrize("kind", ["", "crash", "long_wait", "not_simulated", "simulation_failed"])
def test_no_known_failure_covers_these_kinds(kind):
    assert not [known.name for known in load_known() if re.fullmatch(known.kind, kind)]


def test_the_script_of_each_known_failure_shows_it():
    """A fix removes the entry. After another change, `tests/sim/run --known NAME` finds a new script."""
    for known in load_known():
        report = play(PROGRAM, known.seed, *script_flags(known.features.split(), known.steps.split()))
        assert known in [find_known(load_known(), report, violation) for violation in report.violations]


def test_a_run_fails_above_the_share_of_an_excuse():
    tally = ExcuseTally()
    for seed in range(400):
        tally.add({"partitions checked": 100, "excuse site_lost": 3} if seed < 4 else {"partitions checked": 100})
    assert not tally.excesses()
    for _ in range(100):
        tally.add({"partitions checked": 100, "partitions checked while excused": 50, "excuse site_lost": 1})
    assert tally.excesses() == ["above its limit: site_lost", "above its limit: all excuses together"]
    tally.add({"excuse new": 1})
    assert tally.unlisted() == ["excuses.toml lacks new"]


def text_of(folder):
    return "".join(path.read_text() for path in (ROOT / folder).rglob("*") if path.suffix in (".cc", ".h"))


def test_the_checkers_have_every_listed_excuse():
    sources = text_of("tests/sim")
    assert not [name for name in load_limits() if f'"{name}"' not in sources]


def test_every_named_fault_is_a_mutant():
    named = set(re.findall(r'INJECT\("([\w.]+)"\)', text_of("src")))
    by_unit_tests = set(re.findall(r"(\w+\.\w+)=\d", (ROOT / "tests/faults/mutants").read_text()))
    by_incidents = {f"fleet.{rule}" for rule in runpy.run_path(str(ROOT / "tests/sim/fleet/run"))["RULES"]}
    by_demo = {"proxy.drop_shadow_write"}
    assert named == load_mutants().keys() | by_unit_tests | by_incidents | by_demo


def test_the_source_has_at_most_100_named_faults():
    definition = (ROOT / "src/base/inject.h").read_text()
    arguments = re.findall(r"\bINJECT\(([^)]*)\)", text_of("src").replace(definition, ""))
    # A computed name could hide many faults behind one use.
    assert [one for one in arguments if not re.fullmatch(r'"\w+\.\w+"', one)] == []
    assert 0 < len(arguments) <= 100


def test_the_list_of_events_names_steps_and_features():
    simulated = (ROOT / "tests/sim/events.md").read_text().partition("## What cannot matter")[0]
    features = set(re.findall(r"`(\w+)`", simulated)) - steps_of_program(PROGRAM).keys()
    assert features
    for feature in features:
        assert seeds_with(PROGRAM, [feature], 1, 1)
