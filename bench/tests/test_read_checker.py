"""The read checker of bench/busy accepts what one healthy cluster may answer, and nothing else."""

import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from read_checker import ConditionalHistory, CounterHistory, ListHistory, RegisterHistory  # noqa: E402

# The steps: a write that is acknowledged or of unknown outcome, and a read that is right or wrong.
ACK, UNKNOWN, RIGHT, WRONG = "acknowledged", "unknown", "right", "wrong"
REGISTER = {
    "a lost write": [(RIGHT, None), (ACK, 1), (WRONG, None), (ACK, 2), (WRONG, 1), (RIGHT, 2)],
    "a value that nobody wrote": [(ACK, 1), (UNKNOWN, 2), (WRONG, 3)],
    "a late write stays once it was read": [(ACK, 1), (UNKNOWN, 2), (RIGHT, 1), (RIGHT, 2), (WRONG, 1), (RIGHT, 2)],
    "a late write loses to a later one": [(UNKNOWN, 1), (ACK, 2), (WRONG, 1)],
}
CASES = {
    RegisterHistory: REGISTER | {
        "a deleted value returns": [(ACK, 1), (ACK, None), (WRONG, 1), (RIGHT, None)],
        "two late writes": [(UNKNOWN, 1), (UNKNOWN, 2), (RIGHT, 1), (RIGHT, 2), (WRONG, 1)],
    },
    ConditionalHistory: REGISTER | {
        "two writes win on one condition": [(ACK, 1), (UNKNOWN, 2), (UNKNOWN, 3), (RIGHT, 2), (WRONG, 3)],
    },
    ListHistory: {
        "a lost element": [(ACK, 1), (ACK, 2), (WRONG, [1]), (WRONG, [2]), (RIGHT, [1, 2])],
        "another order": [(ACK, 1), (ACK, 2), (WRONG, [2, 1])],
        "an element that nobody wrote": [(ACK, 1), (WRONG, [1, 2])],
        "an append applied twice": [(ACK, 1), (WRONG, [1, 1]), (UNKNOWN, 2), (WRONG, [1, 2, 2])],
        "a late append stays": [(UNKNOWN, 1), (ACK, 2), (RIGHT, [2]), (RIGHT, [2, 1]), (WRONG, [2]), (WRONG, [1, 2])],
    },
    CounterHistory: {
        "a lost or repeated increment": [(ACK, 1), (ACK, 2), (WRONG, 1), (WRONG, 5), (RIGHT, 3)],
        "a late increment stays": [(UNKNOWN, 1), (ACK, 2), (RIGHT, 2), (RIGHT, 3), (WRONG, 2), (WRONG, 4)],
    },
}


@pytest.mark.parametrize(("kind", "name"), [(kind, name) for kind, cases in CASES.items() for name in cases])
def test_reads_are_judged_by_the_history(kind, name):
    history = kind()
    for step, value in CASES[kind][name]:
        if step in (ACK, UNKNOWN):
            getattr(history, step)(value)
        else:
            assert history.accepts(value) == (step == RIGHT), f"{value} is {step} after {history}"


def test_only_a_late_write_explains_a_failed_condition():
    history = ConditionalHistory()
    history.acknowledged(1)
    history.unknown(2)
    assert not history.accepts_not_applied(1)
    assert not history.accepts_not_applied(None)
    assert history.accepts_not_applied(2)
    assert not history.accepts(1)
