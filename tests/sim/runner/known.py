"""The faults of Penumbra that the simulation finds and that are not fixed: known-failures.toml."""

import re
import tomllib
from dataclasses import dataclass, field
from pathlib import Path

LIST = Path(__file__).resolve().parents[1] / "known-failures.toml"


@dataclass
class KnownFailure:
    name: str
    what: str
    kind: str  # A pattern that the violation's kind matches in full.
    runbook: list[str] = field(default_factory=list)  # Patterns that the runbook contains, in this order.
    text: str = ""  # A pattern that the violation's text matches.
    feature: str = ""  # One that the round has.

    def explains(self, report):
        if not re.fullmatch(self.kind, report.kind) or not re.search(self.text, report.text):
            return False
        if self.feature and self.feature not in report.features:
            return False
        runbook, position = "\n".join(report.runbook), 0
        for pattern in self.runbook:
            found = re.compile(pattern, re.MULTILINE).search(runbook, position)
            if not found:
                return False
            position = found.end()
        return True


def load_known():
    return [KnownFailure(name, **entry) for name, entry in tomllib.loads(LIST.read_text()).items()]


def find_known(known, report):
    return next((failure for failure in known if failure.explains(report)), None)
