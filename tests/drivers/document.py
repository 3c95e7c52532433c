"""The last section of README.md, from what the matrix found."""

from __future__ import annotations

from penumbra_tools.cassandra import RELEASES

HEADING = "## Drivers"
KINDS = {"design": "", "missing": " (not implemented)", "bug": " (a known bug)"}


def update(page: str, drivers: list, runs: list, results: dict, entries: list[dict]) -> str:
    """`page` with everything from HEADING on replaced."""
    return page[:page.index(f"\n{HEADING}\n") + 1] + render(drivers, runs, results, entries)


def render(drivers: list, runs: list, results: dict, entries: list[dict]) -> str:
    lines = [
        HEADING, "",
        "<!-- `tests/drivers/run --all` generates the rest of this page; do not edit it. -->", "",
        "`./test --only drivers` runs one program for each driver twice: directly against Cassandra, and through Penumbra between",
        f"Cassandra {RELEASES['4.1']} and {RELEASES['5.0']}. "
        "It compares the values, metadata, errors, warnings and pages of each step.", "",
        "A cell counts the steps with identical results. It is empty if the run does not apply to the driver.", ""]
    shown = [run for run in runs if any(run.name in of for of in results.values())]
    lines += ["| driver | version | " + " | ".join(f"`{run.name}`" for run in shown) + " |",
              "|---|---|" + "---|" * len(shown)]
    for driver in drivers:
        if driver.name in results:
            cells = [_cell(results[driver.name].get(run.name)) for run in shown]
            lines.append(f"| {driver.title} | {driver.version} | " + " | ".join(cells) + " |")
    lines += ["", "### Runs", "", "| run | configuration |", "|---|---|"]
    lines += [f"| `{run.name}` | {run.about} |" for run in shown]
    lines += ["", "### Protocol", "", "The version that each driver negotiates by default.", "",
              "| driver | direct | through Penumbra |", "|---|---|---|"]
    for driver in drivers:
        plain = results.get(driver.name, {}).get("plain")
        if plain:
            lines.append(f"| {driver.title} | {_protocol(plain['direct'])} | {_protocol(plain['proxy'])} |")
    lines += ["", "### Differences", ""]
    table = _differences(drivers, results, entries)
    if table:
        lines += ["| step | drivers | difference |", "|---|---|---|", *table]
    else:
        lines.append("None.")
    return "\n".join(lines) + "\n"


def _cell(outcome: dict | None) -> str:
    if outcome is None:
        return ""
    total = len(outcome["direct"])
    differing = {difference["step"] for difference in outcome["differences"]} | (set(outcome["direct"]) - set(outcome["proxy"]))
    return f"{total}" if not differing else f"{max(total - len(differing), 0)} of {total}"


def _protocol(steps: dict) -> str:
    connected = steps.get("connect")
    return f"v{connected['protocol']}" if isinstance(connected, dict) and "protocol" in connected else "not reported"


def _differences(drivers: list, results: dict, entries: list[dict]) -> list[str]:
    """One line for each listed entry that was met."""
    titles = {driver.name: driver.title for driver in drivers}
    lines = []
    for entry in entries:
        met = [(driver, run, found) for driver, of in results.items() for run, outcome in of.items()
               for found in outcome["differences"] if found["reason"] == entry["reason"]]
        if met:
            where = sorted({found["step"] for _, _, found in met})
            steps = ", ".join(f"`{step}`" for step in where[:3]) + (f" and {len(where) - 3} more" if len(where) > 3 else "")
            names = list(dict.fromkeys(titles[driver] for driver, _, _ in met))
            who = "all" if len(names) == len(results) else ", ".join(names)
            lines.append(f"| {steps} | {who} | {entry['reason']}{KINDS[entry['kind']]} |")
    return lines
