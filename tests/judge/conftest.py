"""Makes the packages that the judge reuses importable."""

import sys
from pathlib import Path

import pytest

sys.path.extend(str(Path(__file__).resolve().parents[1] / name) for name in ("faults", "differential", "integration"))


def pytest_configure(config: pytest.Config) -> None:
    """support.py uses a mark of the integration tests."""
    config.addinivalue_line("markers", "cassandra_only(reason): as in tests/integration")
