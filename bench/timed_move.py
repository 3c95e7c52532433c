"""The operator's part of bench/busy: the commands of each stage. None is forced, and none repairs."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Callable

from pair_stand import Figures, ask
from proxy_watch import ProxyWatch
from relayed_stand import RelayedStand
from support import CommandFailed

NAME = "busy"
ATTEMPTS = 3  # Later stages depend on a command, so the operator repeats it. Every failure counts.
REACTION = 1.0  # Seconds from a failure, or from the loss of a cluster, to the next command.
PATIENCE = 900.0  # Seconds for a command.


class TimedMove:
    def __init__(self, stand: RelayedStand, watch: ProxyWatch) -> None:
        self.commands: list[Figures] = []
        self._stand, self._watch = stand, watch

    def create(self, tenants: list[str], keyspace: str) -> None:
        file = self._stand.proxy.home / "tenants.txt"
        file.write_text("\n".join(tenants) + "\n")
        self._stand.proxy.cli("migration", "create", NAME, "--tenants-file", str(file), "--table", f"{keyspace}.*")

    def phase(self) -> str | None:
        """None if the proxy has ended."""
        return str(ask(self._stand.proxy, f"migrations/{NAME}")["phase"]) if self._stand.proxy.running() else None

    def order(self, verb: str, *options: str, attempts: int = ATTEMPTS) -> None:
        words = (verb, NAME, *options)
        for _ in range(attempts):
            if self._timed(" ".join(words), lambda: self._stand.proxy.cli(*words, timeout=PATIENCE)):
                return
            time.sleep(REACTION)

    def verify(self) -> None:
        """Once, because a difference stays without a repair."""
        self.order("verify", attempts=1)

    def switch(self) -> None:
        """A migration that has not reached shadow_sync cannot take this step."""
        if self.phase() == "shadow_sync":
            self.order("switch", "--to", "target_primary")

    def reverse(self) -> None:
        """After a failed switch there is nothing to reverse."""
        if self.phase() == "target_primary":
            self.order("reverse")

    def restart(self) -> None:
        proxy = self._stand.proxy

        def stop() -> None:
            assert proxy.running(), f"the proxy had ended by itself:\n{proxy.log_tail()}"
            proxy.stop()

        with self._watch.restarting():
            self._timed("SIGTERM", stop)
            self._timed("serve", proxy.start)

    def fail_over(self) -> None:
        """Kills all nodes of the primary. That is the target only after a failed reverse."""
        lost, survivor = ("target", "source") if self.phase() == "target_primary" else ("source", "target")
        self._stand.clusters[lost].do("kill")
        time.sleep(REACTION)
        self.order("failover", "--to", survivor, "--force")

    def _timed(self, command: str, action: Callable[[], object]) -> bool:
        began = time.monotonic()
        try:
            output = action()
            result: Figures = {"failed": False, "output": output if isinstance(output, str) else ""}
        except CommandFailed as error:
            result = {"failed": True, "message": f"exit status {error.code}: {error.out}{error.err}"}
        except (AssertionError, subprocess.TimeoutExpired) as error:
            result = {"failed": True, "message": str(error)}
        self.commands.append({"command": command, "seconds": round(time.monotonic() - began, 3)} | result)
        if result["failed"]:
            print(f"FAILED: {command}: {result['message']}", flush=True)
        return not result["failed"]
