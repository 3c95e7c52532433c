"""per_partition_rate_limit, by docs/dev/per-partition-rate-limit.md of ScyllaDB. It counts no range read."""

from __future__ import annotations

import math
import random
import time

from .wire import CONFIG_ERROR, Refused


class RateLimiter:
    def __init__(self) -> None:
        self._counts: dict[object, tuple[int, int]] = {}  # by partition: the second, and the count
        self._random = random.Random(1)

    def count(self, partition: object, limit: int) -> None:
        """The count halves each second. The error is that for a driver without the protocol extension."""
        now = int(time.monotonic())
        second, count = self._counts.get(partition, (now, 0))
        count = (count >> (now - second)) + 1
        self._counts[partition] = (now, count)
        if self._random.random() > limit / (count * math.log(2)):
            raise Refused(CONFIG_ERROR, "Per-partition rate limit reached for read")
