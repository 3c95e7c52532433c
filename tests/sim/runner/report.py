"""What tests/sim/run prints."""

import shlex

from .rounds import PROGRAM, ROOT, script_as_toml, script_flags

VERDICTS = ("accepted", "refused", "interrupted")


def print_failure(report, violation):
    print(f"\nseed {report.seed}, with {', '.join(report.features) or 'no feature'}:", *violation.runbook, sep="\n")
    print(f"VIOLATION {violation.kind}: {violation.text}")
    command = [str(PROGRAM.relative_to(ROOT)), str(report.seed), *script_flags(report.features, report.steps), "--log"]
    print(script_as_toml(report.seed, report.features, report.steps), end="")
    print(f"The proxies' logs: {shlex.join(command)}\n", flush=True)


def print_commands(figures):
    verbs = sorted({name.removeprefix("command ").partition(":")[0] for name in figures if name.startswith("command ")})
    print(f"{'command':20}" + "".join(f"{verdict:>12}" for verdict in VERDICTS))
    for verb in verbs:
        print(f"{verb:20}" + "".join(f"{figures[f'command {verb}: {verdict}']:12}" for verdict in VERDICTS))
    for name in sorted(figures):
        if not name.startswith(("command ", "step ", "excuse ")):
            print(f"{figures[name]:10}  {name}")
