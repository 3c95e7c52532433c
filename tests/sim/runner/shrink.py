"""Removes the steps and features that a failure does not need."""

from .rounds import play, script_flags


def without_some(items, still_fails):
    """Tries to remove ever smaller runs of items, from the end, where removing one disturbs the fewest others."""
    size = max(len(items) // 2, 1)
    while True:
        end = len(items)
        while end > 0:
            begin = max(end - size, 0)
            fewer = items[:begin] + items[end:]
            if still_fails(fewer):
                items = fewer
            end = begin
        if size == 1:
            return items
        size //= 2


def shrink(program, report, is_wanted, fault=""):
    """Returns the report of a shorter round that still has a violation which `is_wanted(report, violation)` selects."""
    best = report

    def still_fails(features, steps):
        nonlocal best
        attempt = play(program, report.seed, *script_flags(features, steps), fault=fault)
        fails = any(is_wanted(attempt, violation) for violation in attempt.violations)
        if fails:
            best = attempt
        return fails

    for _ in range(2):  # A step that is gone may free a feature, and the reverse.
        before = len(best.steps) + len(best.features)
        without_some(best.steps, lambda steps: still_fails(best.features, steps))
        without_some(best.features, lambda features: still_fails(features, best.steps))
        if len(best.steps) + len(best.features) == before:
            break
    return best
