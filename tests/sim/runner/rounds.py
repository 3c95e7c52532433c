"""One round in a process of its own, since the simulation leaks what killed processes held."""

import json
import os
import subprocess
import textwrap
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PROGRAM = ROOT / "build/release/sim_round"
LONGEST_ROUND = 600  # Real seconds. The simulation reports its own deadlocks, but not a loop without a system call.


@dataclass
class Violation:
    kind: str
    text: str = ""
    subject: str = ""  # The partition, such as "shop.orders ('acme')", if it concerns one.
    runbook: list[str] = field(default_factory=list)


@dataclass
class Report:
    seed: int
    violations: list[Violation]
    features: list[str] = field(default_factory=list)
    steps: list[str] = field(default_factory=list)  # NAME:SEED
    runbook: list[str] = field(default_factory=list)
    figures: dict[str, int] = field(default_factory=dict)
    trace: str = ""


def script_flags(features, steps):
    return ["--features", ",".join(features), "--steps", ",".join(steps)]


def script_as_toml(seed, features, steps):
    lines = textwrap.wrap(" ".join(steps), 108)
    text = f'"{" ".join(lines)}"' if len(lines) < 2 else '"""\n' + "\n".join(lines) + '"""'
    return f'seed = {seed}\nfeatures = "{" ".join(features)}"\nsteps = {text}\n'


def play(program, seed, *flags, fault=""):
    """`fault` names a mutant."""
    try:
        done = subprocess.run([program, str(seed), *flags], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              errors="replace", check=False, timeout=LONGEST_ROUND,
                              env=os.environ | {"PENUMBRA_INJECT": fault})
    except subprocess.TimeoutExpired:
        return Report(seed, [Violation("simulation_failed", f"the round did not end within {LONGEST_ROUND} s")])
    if done.returncode != 0:
        return Report(seed, [Violation("simulation_failed", f"status {done.returncode}: {done.stderr[-2000:]}")])
    told = json.loads(done.stdout)
    return Report(seed, [Violation(**one) for one in told["violations"]], told["features"], told["steps"],
                  told["runbook"], told["figures"], told["trace"])


def ask(program, *words):
    return json.loads(subprocess.run([program, *words], capture_output=True, check=True).stdout)


def steps_of_program(program):
    """The name of each step, with the operations that it covers."""
    return ask(program, "--list")


def seeds_with(program, features, first, count):
    """The next seeds from `first` on whose rounds draw all of these features."""
    return ask(program, "--seeds", str(first), str(count), ",".join(features))["seeds"]
