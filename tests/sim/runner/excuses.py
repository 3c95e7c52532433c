"""What the checkers excuse, and how often they may: excuses.toml."""

import tomllib
from collections import Counter
from pathlib import Path

LIST = Path(__file__).resolve().parents[1] / "excuses.toml"
# Of all checks of a partition.
MOST_EXCUSED_PERCENT = 6
# The shares of a shorter run vary too much.
FEWEST_ROUNDS = 300


def load_limits():
    """For each excuse, the percentage of the rounds that may use it."""
    return {name: entry["most"] for name, entry in tomllib.loads(LIST.read_text()).items()}


class ExcuseTally:
    """Counts the excuses of a run."""

    def __init__(self):
        self.limits = load_limits()
        self.uses, self.rounds_with = Counter(), Counter()
        self.rounds = self.checked = self.excused = 0

    def add(self, figures):
        used = {name.removeprefix("excuse "): count for name, count in figures.items() if name.startswith("excuse ")}
        self.uses.update(used)
        self.rounds_with.update(used.keys())
        self.rounds += 1
        self.checked += figures.get("partitions checked", 0)
        self.excused += figures.get("partitions checked while excused", 0)

    def percent_of(self, name):
        return 100 * self.rounds_with[name] / self.rounds

    def excused_percent(self):
        return 100 * self.excused / max(self.checked, 1)

    def lines(self):
        yield f"{'excuse':40}{'uses':>8}{'rounds':>9}{'limit':>8}"
        for name, limit in self.limits.items():
            yield f"{name:40}{self.uses[name]:8}{self.percent_of(name):7.1f} %{limit:6} %"
        yield f"{'partitions that were not judged':48}{self.excused_percent():7.1f} %{MOST_EXCUSED_PERCENT:6} %"

    def unlisted(self):
        return [f"{LIST.name} lacks {name}" for name in sorted(self.uses.keys() - self.limits.keys())]

    def excesses(self):
        if self.rounds < FEWEST_ROUNDS:
            return []
        names = [name for name, limit in self.limits.items() if self.percent_of(name) > limit]
        if self.excused_percent() > MOST_EXCUSED_PERCENT:
            names.append("all excuses together")
        return [f"above its limit: {name}" for name in names]
