"""The operator's commands for one migration. None is forced."""

from __future__ import annotations

import json

from support import CommandFailed, Penumbra, eventually
from test_phases import change
from twins import comes_true

NOTICE = 60  # Seconds. Penumbra has this long to notice a change that was made directly on a cluster.


class Migration:
    def __init__(self, process: Penumbra, name: str) -> None:
        self._process, self.name = process, name

    def show(self) -> dict:
        status, migration = self._process.http("GET", f"/v1/migrations/{self.name}")
        assert status == 200, migration
        return migration

    def wait_for_cluster(self, side: str, state: str) -> None:
        def has_state() -> bool:
            return self._process.http("GET", "/v1/status")[1]["clusters"][side]["state"] == state

        eventually(has_state, f"the {side} is {state}", 90, interval=0.5)

    def wait_in_step(self) -> None:
        def is_in_step() -> bool:
            migration = self.show()
            is_idle = not migration["owed"] and migration["verify"]["state"] != "running"
            return is_idle and migration["health"]["sync"] == "in_step"

        assert comes_true(is_in_step, 180), self.show()

    def expect_ready(self) -> None:
        """A failover becomes `safe` without a command of the operator, and then a verify finds nothing."""
        shadow = "source" if self.show()["phase"] == "target_primary" else "target"
        assert comes_true(lambda: self._plan_failover(shadow)["verdict"] == "safe", NOTICE), self._plan_failover(shadow)
        self._process.cli("verify", self.name)

    def change_primary(self, unless_refused_for: str | None = None) -> None:
        """A refusal protects the application too, but a closed gate must name the given cause."""
        if unless_refused_for is None:
            self.wait_in_step()
        verb = ["reverse"] if self.show()["phase"] == "target_primary" else ["switch", "--to", "target_primary"]
        try:
            change(self._process, self.name, *verb)
        except CommandFailed as refusal:
            closed = [gate["detail"] for gate in refusal.json.get("gates", []) if not gate["passed"]]
            if unless_refused_for is None or not any(unless_refused_for in detail for detail in closed):
                raise

    def fail_over(self, unless_warned_of: str | None = None) -> None:
        """The operator goes ahead, unless the dry run withholds `safe` and names the given cause."""

        def warns() -> bool:
            plan = self._plan_failover("target")
            return plan["verdict"] not in ("safe", "pending") and unless_warned_of in json.dumps(plan)

        if unless_warned_of and comes_true(warns, NOTICE):
            return
        self._process.cli("failover", self.name, "--to", "target", "--force")
        assert self.show()["phase"] == "target_primary"

    def _plan_failover(self, to: str) -> dict:
        request = {"to": to, "migrations": [self.name], "dry_run": True}
        (plan,) = self._process.http("POST", "/v1/failover", request)[1]["migrations"]
        return plan
