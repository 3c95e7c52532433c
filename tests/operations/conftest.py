"""One pair of clusters serves the run. Each test has its own proxy, keyspaces and roles."""

from __future__ import annotations

import contextlib
import importlib.util
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

# This also puts the helpers of the integration tests on the path.
_spec = importlib.util.spec_from_file_location(
    "integration_conftest", Path(__file__).resolve().parents[1] / "integration" / "conftest.py"
)
_integration = importlib.util.module_from_spec(_spec)
_spec.loader.exec_module(_integration)

import support  # noqa: E402
from ring import Ring  # noqa: E402
from setting import Setting  # noqa: E402

penumbra = _integration.penumbra
pytest_runtest_makereport = _integration.pytest_runtest_makereport


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        item.add_marker(pytest.mark.timeout(900))  # The first test also starts six nodes.


@pytest.fixture(scope="session")
def rings() -> Iterator[dict[str, Ring]]:
    rings = {"source": Ring("source", "4.1", first=71), "target": Ring("target", "5.0", first=74)}
    with contextlib.ExitStack() as cleanup:
        for ring in rings.values():
            cleanup.callback(ring.close)
        with ThreadPoolExecutor() as pool:
            list(pool.map(Ring.start, rings.values()))
        yield rings


@pytest.fixture
def source(rings: dict[str, Ring]) -> support.CassandraCluster:
    return rings["source"].cluster


@pytest.fixture
def target(rings: dict[str, Ring]) -> support.CassandraCluster:
    return rings["target"].cluster


@pytest.fixture
def begin(rings: dict[str, Ring], penumbra: Callable, tmp_path: Path) -> Iterator[Callable[..., Setting]]:
    """begin(twin_on="source") starts the proxy and both applications."""
    with contextlib.ExitStack() as cleanup:
        yield lambda *flags, **options: Setting(rings, penumbra, tmp_path, cleanup, *flags, **options)
