"""One round in a process of its own, since the simulation leaks what killed processes held."""

import json
import os
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PROGRAM = ROOT / "build/release/sim_round"
LONGEST_ROUND = 600  # Real seconds. The simulation reports its own deadlocks, but not a loop without a system call.


@dataclass
class Report:
    seed: int
    kind: str  # Of the violation. Empty for a clean round.
    text: str = ""
    features: list[str] = field(default_factory=list)
    steps: list[str] = field(default_factory=list)  # NAME:SEED
    runbook: list[str] = field(default_factory=list)
    figures: dict[str, int] = field(default_factory=dict)
    trace: str = ""


def script_flags(features, steps):
    return ["--features", ",".join(features), "--steps", ",".join(steps)]


def play(program, seed, *flags, fault=""):
    """`fault` names a mutant."""
    try:
        done = subprocess.run([program, str(seed), *flags], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              errors="replace", check=False, timeout=LONGEST_ROUND,
                              env=os.environ | {"PENUMBRA_INJECT": fault})
    except subprocess.TimeoutExpired:
        return Report(seed, "simulation_failed", f"the round did not end within {LONGEST_ROUND} s")
    if done.returncode != 0:
        return Report(seed, "simulation_failed", f"status {done.returncode}: {done.stderr[-2000:]}")
    told = json.loads(done.stdout)
    violation = told["violation"] or {"kind": "", "text": ""}
    return Report(seed, violation["kind"], violation["text"], told["features"], told["steps"], told["runbook"],
                  told["figures"], told["trace"])


def steps_of_program(program):
    """The name of each step, with the operations that it covers."""
    return json.loads(subprocess.run([program, "--list"], capture_output=True, check=True).stdout)
