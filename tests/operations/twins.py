"""Compares the proxied application with the direct one.

A fault of the proxied application alone is a `Difference`. A fault of the direct one is an AssertionError, because the
test then shows nothing about Penumbra.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterator
from typing import Any

from application import Application
from support import eventually

LASTING = 30  # Seconds. An error lasts if the proxied application still gets it this long after the direct one works.
STEADY = 6  # Each node has its own caches, so an answer counts only if it comes this often in a row.


class Difference(Exception):
    """The proxied application fares worse than the direct one."""


class WrongRead(Difference):
    pass


class LastingError(Difference):
    pass


class ExtraErrors(Difference):
    pass


class ExtraRight(Difference):
    pass


def comes_true(condition: Callable[[], Any], within: float) -> bool:
    """As `eventually`, where the end of the time is a result."""
    deadline = time.monotonic() + within
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.5)
    return True


class Twins:
    def __init__(self, proxied: Application, direct: Application) -> None:
        self.proxied, self.direct = proxied, direct

    def __iter__(self) -> Iterator[Application]:
        return iter((self.proxied, self.direct))

    def execute(self, *statements: str) -> None:
        for application in self:
            application.execute(*statements)

    @contextlib.contextmanager
    def event(self, what: str, loses_writes: bool = False) -> Iterator[None]:
        """Both applications send requests during the block. Afterwards both must work, and read what they wrote."""
        before = [application.requests for application in self]
        yield
        for application, requests in zip(self, before, strict=True):
            assert application.requests > requests, f"{application.keyspace} got no request while {what}"
        self._expect_both_work(what)
        if loses_writes:
            for application in self:
                application.forget_rows()
        else:
            self._expect_right_reads(what)

    def go_on(self) -> None:
        """Waits for some requests of both applications, whatever their outcome."""
        goals = [(application, application.requests + 3) for application in self]
        eventually(lambda: all(each.requests >= goal for each, goal in goals), "both applications send requests", 120)

    def expect(self, kind: type[Difference], what: str, action: Callable[[Application], Any], expected: Any) -> None:
        """Both applications get the expected outcome at the first attempt."""
        seen = action(self.direct)
        assert seen == expected, f"{what}: the direct application gets {seen!r}, and not {expected!r}"
        if (seen := action(self.proxied)) != expected:
            raise kind(f"{what}: the direct application gets {expected!r}, and the proxied one {seen!r}")

    def expect_soon(
        self, kind: type[Difference], what: str, action: Callable[[Application], Any], expected: Any
    ) -> None:
        """Both applications get the expected outcome once the caches of the nodes have expired."""

        def is_steady(application: Application) -> bool:
            return all(action(application) == expected for _ in range(STEADY))

        eventually(lambda: is_steady(self.direct), f"{what}: the direct application gets {expected!r}", 60, 0.5)
        if not comes_true(lambda: is_steady(self.proxied), LASTING):
            raise kind(
                f"{what}: the direct application gets {expected!r}, and the proxied one {action(self.proxied)!r}"
            )

    def _expect_both_work(self, what: str) -> None:
        proxied_works, direct_works = (application.works_from_now() for application in self)
        assert comes_true(direct_works, 120), f"after {what}, the direct application gets {self.direct.last_error}"
        if not comes_true(proxied_works, LASTING):
            raise LastingError(f"after {what}, only the proxied application gets {self.proxied.last_error}")

    def _expect_right_reads(self, what: str) -> None:
        self.expect(WrongRead, f"wrong reads after {what}", Application.wrong_reads, [])
