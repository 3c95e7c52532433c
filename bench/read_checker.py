"""What a read of one cell may return, given the writes and reads of the cell's only client.

An acknowledged write has been applied. A write of unknown outcome is applied once, at any later time, or never.
A value that was read stays until a later write replaces it. A wrong read leaves a history unchanged.
"""

from __future__ import annotations

from dataclasses import dataclass, field


@dataclass
class RegisterHistory:
    """Writes have rising timestamps, so a late write never replaces a later one. None is an absent value."""

    possible: list[int | None] = field(default_factory=lambda: [None])  # The certain value, then later writes.

    def acknowledged(self, value: int | None) -> None:
        self.possible = [value]

    def unknown(self, value: int | None) -> None:
        self.possible.append(value)

    def accepts(self, seen: int | None) -> bool:
        if seen not in self.possible:
            return False
        del self.possible[: self.possible.index(seen)]
        return True


@dataclass
class ConditionalHistory:
    """Each write has a new value and the condition that the cell is `certain`. So at most one open write wins."""

    certain: int | None = None
    open: set[int] = field(default_factory=set)

    def acknowledged(self, value: int) -> None:
        self.certain, self.open = value, set()

    def unknown(self, value: int) -> None:
        self.open.add(value)

    def accepts(self, seen: int | None) -> bool:
        if seen is not None and seen in self.open:
            self.acknowledged(seen)
        return seen == self.certain

    def accepts_not_applied(self, seen: int | None) -> bool:
        """A write whose condition failed returns the value that it found."""
        return seen != self.certain and self.accepts(seen)


@dataclass
class ListHistory:
    """Each append has a new element. An append of unknown outcome may appear at any position."""

    certain: list[int] = field(default_factory=list)
    open: set[int] = field(default_factory=set)

    def acknowledged(self, element: int) -> None:
        self.certain.append(element)

    def unknown(self, element: int) -> None:
        self.open.add(element)

    def accepts(self, seen: list[int]) -> bool:
        if len(set(seen)) < len(seen) or [element for element in seen if element not in self.open] != self.certain:
            return False
        self.certain, self.open = list(seen), self.open - set(seen)
        return True


@dataclass
class CounterHistory:
    """Increments are positive."""

    least: int = 0
    most: int = 0

    def acknowledged(self, increment: int) -> None:
        self.least += increment
        self.most += increment

    def unknown(self, increment: int) -> None:
        self.most += increment

    def accepts(self, seen: int) -> bool:
        if not self.least <= seen <= self.most:
            return False
        self.least = seen
        return True
