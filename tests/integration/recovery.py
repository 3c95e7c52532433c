"""Tells when a fleet has recovered from a change of leader. Nothing here starts a job or changes a phase."""

from __future__ import annotations

from collections.abc import Callable, Container
from typing import Any

from support import eventually

Ask = Callable[..., tuple[int, Any]]  # Takes a method, a path and a body. Returns the status and the answer.
# By phase: the verb and the body that make the shadow the primary.
CHANGE_OF_PRIMARY: dict[str, tuple[str, dict[str, Any]]] = {
    "shadow_sync": ("switch", {"to": "target_primary"}),
    "target_primary": ("reverse", {}),
}


def open_gates(ask: Ask, name: str, phase: str) -> set[str]:
    """The gates that a change of primary would pass now."""
    verb, body = CHANGE_OF_PRIMARY[phase]
    answer = ask("POST", f"/v1/migrations/{name}/{verb}", body | {"dry_run": True})[1]
    return {gate["gate"] for gate in answer.get("gates", []) if gate["passed"]}


def missing_journals(ask: Ask) -> list[Any]:
    """The journals that the leader still waits for."""
    status, fleet = ask("GET", "/v1/fleet")
    assert status == 200, fleet
    return [journal for journal in fleet["journals"] if journal["state"] == "missing"]


def unfinished(ask: Ask, differing: Container[str] = ()) -> str:
    """Describes what the fleet still has to do by itself. Empty if it has recovered.

    The migrations in `differing` may stay `unknown`, because their differences wait for an operator.
    """
    status, answer = ask("GET", "/v1/migrations")
    if status != 200:
        return f"no leader answers: {answer}"
    for each in answer["migrations"]:
        is_unknown = each["health"]["sync"] == "unknown" and each["name"] not in differing
        if each["owed"] or is_unknown or each["verify"]["state"] == "running":
            return f"{each['name']} has {each['owed']} pending writes; {each['health']}; verify {each['verify']}"
    if journals := missing_journals(ask):
        return f"journals are missing: {journals}"
    for each in answer["migrations"]:
        may_switch = each["health"]["sync"] != "not_copied" and each["name"] not in differing
        if each["phase"] in CHANGE_OF_PRIMARY and may_switch:
            closed = {"in_step", "no_job_running"} - open_gates(ask, each["name"], each["phase"])
            if closed:
                return f"{each['name']} has the closed gates {closed}; {each['health']}; verify {each['verify']}"
    return ""


def wait_recovered(
    ask: Ask, within: float = 120, meanwhile: Callable[[], None] = lambda: None, differing: Container[str] = ()
) -> None:
    """`meanwhile` runs after each poll, also after the last one."""

    def recovered() -> bool:
        left = unfinished(ask, differing)
        meanwhile()
        return not left

    try:
        eventually(recovered, "the fleet recovers by itself", within, interval=0.5)
    except AssertionError as error:
        raise AssertionError(f"{error}\n{unfinished(ask, differing)}") from None
