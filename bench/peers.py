"""The other ways to bring a table from one cluster to another, measured beside ours: `cqlsh COPY`, and DSBulk.

`copy` returns the seconds that the program itself reports. They exclude its start, which a large table would hide.
"""
from __future__ import annotations

import re
import shlex
import subprocess
import sys
from pathlib import Path

from copy_shapes import KEY, Shape
from stand import ROOT, CannotMeasure

sys.path.insert(0, str(ROOT / "tools"))
from penumbra_tools.cassandra import find_java  # noqa: E402
from penumbra_tools.common import ToolError  # noqa: E402
from penumbra_tools.maven import fetch_jars  # noqa: E402

DSBULK_RELEASE = "1.10.0"  # of later ones Maven Central lacks parts
DSBULK_PARTS = [f"com.datastax.oss:dsbulk-{part}"
                for part in ("runner", "workflow-load", "workflow-unload", "connectors-csv", "executor-reactor",
                             "batcher-reactor")]
LEVEL = "LOCAL_QUORUM"  # Penumbra reads and writes at this one.
DSBULK_MAIN = "com.datastax.oss.dsbulk.runner.DataStaxBulkLoader"


def run(command: list[str], what: str) -> str:
    """What the program said."""
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    said = done.stdout + done.stderr
    if done.returncode != 0:
        raise CannotMeasure(f"{what}: exit {done.returncode}\n{said[-2000:]}")
    return said


def seconds_in(said: str, pattern: str) -> float:
    """Of "… in 0 hour, 1 minute, and 2.3 seconds"; `pattern` is what stands before."""
    _, _, time = re.split(f"({pattern}) in ", said, maxsplit=1) if re.search(f"{pattern} in ", said) else ("", "", "")
    units = {"day": 86400, "hour": 3600, "minute": 60, "second": 1}
    parts = re.findall(r"([\d.]+) (day|hour|minute|second)", time.partition("\n")[0])
    if not parts:
        raise CannotMeasure(f"no time in what was said:\n{said[-2000:]}")
    return sum(float(number) * units[unit] for number, unit in parts)


class Cqlsh:
    """`COPY TO` and then `COPY FROM`, which lose timestamps and TTLs."""

    name = "cqlsh"

    def __init__(self) -> None:
        self.command = str(ROOT / "tools" / "venv")
        run([self.command], "tools/venv")  # made now, not while it is measured

    def ask(self, address: str, text: str) -> str:
        return run([self.command, "cqlsh", "--request-timeout=120", address, "-e", text], f"cqlsh {address}: {text}")

    def can_copy(self, shape: Shape) -> bool:
        return shape.tenant is None and shape.has_one_timestamp

    def copy(self, source: str, target: str, shape: Shape, directory: Path) -> float:
        file = directory / "cqlsh.csv"
        out = seconds_in(self.ask(source, f"CONSISTENCY {LEVEL}; COPY {shape.table} TO '{file}'"),
                         r"rows exported to \d+ files?")
        into = seconds_in(self.ask(target, f"CONSISTENCY {LEVEL}; COPY {shape.table} FROM '{file}'"),
                          r"rows imported from \d+ files?")
        file.unlink()
        return out + into


class Dsbulk:
    """`unload` piped into `load`, with timestamps and TTLs."""

    name = "dsbulk"

    def __init__(self) -> None:
        try:
            self.java = find_java()
            self.jars = fetch_jars("DSBulk", DSBULK_RELEASE, DSBULK_PARTS)
        except ToolError as error:
            raise CannotMeasure(f"DSBulk cannot be installed: {error}") from error

    def _command(self, verb: str, address: str, shape: Shape, directory: Path, own: dict[str, str]) -> str:
        options = {
            "-h": address,
            "-dc": "datacenter1",
            "-cl": LEVEL,
            "--log.directory": str(directory / f"dsbulk-{verb}"),
            "--log.checkpoint.enabled": "false",
            "--log.maxQueryWarnings": "0",
            "--engine.maxConcurrentQueries": "32" if verb == "load" else "4",
            "--executor.continuousPaging.enabled": "false",
            # Times stay numbers, which saves their formatting and parsing.
            "--codec.timestamp": "UNITS_SINCE_EPOCH",
            "--codec.unit": "MICROSECONDS",
            "--batch.mode": "PARTITION_KEY" if shape.rows_in_partition > 1 else "REPLICA_SET",
            **own,
        }
        java = [str(self.java), "-Xms1g", "-Xmx1g", "-XX:+UseParallelGC", "-cp", f"{self.jars}/*", DSBULK_MAIN]
        return shlex.join([*java, verb, *(word for option in options.items() for word in option)])

    def fill(self, address: str, shape: Shape, rows: int, directory: Path) -> None:
        file = directory / "rows.csv"
        shape.write_rows(file, rows)
        for cells in shape.writes:
            options = {"-url": str(file), "-query": _insert(shape, cells, "TTL 2592000")}
            run(["bash", "-c", self._command("load", address, shape, directory, options)], "dsbulk load")
        file.unlink()

    def can_copy(self, _shape: Shape) -> bool:
        return True

    def copy(self, source: str, target: str, shape: Shape, directory: Path) -> float:
        """DSBulk's own way to keep timestamps writes each cell alone, so only rows that require it get it."""
        if shape.has_one_timestamp:
            where = "" if shape.tenant is None else f" WHERE tenant = {shape.tenant} ALLOW FILTERING"
            columns = f"{', '.join((*KEY, *shape.cells))}, writetime(total) AS written, ttl(total) AS life"
            read = {"-query": f"SELECT {columns} FROM {shape.table}{where}"}
            write = {"-query": _insert(shape, shape.cells, "TIMESTAMP :written AND TTL :life")}
        else:
            keyspace, _, name = shape.table.partition(".")
            read = write = {"-k": keyspace, "-t": name, "-timestamp": "true", "-ttl": "true"}
        unload = self._command("unload", source, shape, directory, read)
        load = self._command("load", target, shape, directory, write)
        said = run(["bash", "-o", "pipefail", "-c", f"{unload} | {load}"], "dsbulk")
        return seconds_in(said, r"Operation LOAD\S+ completed successfully")


def _insert(shape: Shape, cells: tuple[str, ...], using: str) -> str:
    columns = (*KEY, *cells)
    return f"INSERT INTO {shape.table} ({', '.join(columns)}) VALUES (:{', :'.join(columns)}) USING {using}"
