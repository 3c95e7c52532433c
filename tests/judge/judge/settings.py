"""The proxy's flags, the faults, and the size of a round."""

from __future__ import annotations

import random

# Names from tests/faults/faults/kinds.py.
LINK_FAULTS = ("source_cut", "target_cut", "source_stall", "target_stall", "source_mute", "target_mute")
FAULTS = ("penumbra_kill", *LINK_FAULTS)  # A fleet loses proxies in takeover.py alone, where writes are pending.
FAULTS_PER_ROUND = (0, 1, 1, 2)
LOSSES_PER_ROUND = (1, 1, 2)
DRAWS_AROUND_A_LOSS = 50  # Of these writes, only those of the affected migrations are sent.
STEPS = 30  # Each step has one operator command.
STEPS_WITHOUT_A_REPLICA = (0, 12)  # With --stale-replica: before the first copy, and among the switches.
STATEMENTS_PER_STEP = 20
FIRST_WRITES_PER_TABLE = 40


def proxy_flags(rng: random.Random) -> tuple[str, ...]:
    """Flags of `penumbra serve`, besides addresses and state."""
    flags = {
        "--request-timeout": "3s",
        "--late-writes": "3s",
        "--shadow-timeout": rng.choice(("300ms", "1s")),
        "--unmergeable-reads": "refuse",
        "--shards": rng.choice(("1", "2")),
        "--durability": rng.choice(("acked", "acked", "intent")),
    }
    return tuple(word for flag in flags.items() for word in flag)
