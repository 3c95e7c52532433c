"""Steps of this machine's wall clock. The judge mixes its own timestamps with the proxies', so it needs one time."""
import time
from collections.abc import Callable

NOISE = 0.001  # Of reading two clocks.
# A proxy follows a step forward within a second. After a step back it stays ahead while it trusts older measurements.
FOLLOWED_FORWARD = 3.0
FOLLOWED_BACK = 25.0


def _offset() -> float:
    """A pause between the two readings only lowers the result."""
    return max(time.time() - time.monotonic() for _ in range(3))


class ClockSteps:
    def __init__(self, offset: Callable[[], float] = _offset, now: Callable[[], float] = time.monotonic) -> None:
        self._read_offset, self._now = offset, now
        self._offset = offset()
        self._steps: list[tuple[float, float]] = []  # The size, and when all clocks agree again.

    def disagreement(self) -> float:
        """How long a write must wait, so that its timestamp is the later one by every clock."""
        now, step = self._now(), self._read_offset() - self._offset
        if abs(step) > NOISE:
            self._offset += step
            self._steps.append((abs(step), now + (FOLLOWED_FORWARD if step > 0 else FOLLOWED_BACK - step)))
        self._steps = [(size, end) for size, end in self._steps if end > now]
        return sum(min(size, end - now) for size, end in self._steps)
