"""The integration tests' clusters, for the Compose file."""

from __future__ import annotations

import importlib.util
import sys
from pathlib import Path

_HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(_HERE), str(_HERE.parents[1] / "tools")]
_spec = importlib.util.spec_from_file_location("integration_conftest", _HERE.parent / "integration" / "conftest.py")
assert _spec is not None and _spec.loader is not None
_fixtures = importlib.util.module_from_spec(_spec)
_spec.loader.exec_module(_fixtures)

source, target = _fixtures.source, _fixtures.target
pytest_addoption = _fixtures.pytest_addoption
