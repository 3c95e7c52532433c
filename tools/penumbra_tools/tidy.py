"""clang-tidy on a set of files, with a cache of the files that were clean.

clang-tidy spends most of its time parsing headers. The sources of a module are therefore concatenated and checked as
one file. Including them instead would disable the checks that look at the main file only. The libraries' headers are
precompiled.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .common import ToolError, cache_dir, clang_tool
from .includes import with_headers
from .unity_groups import unity_groups

ROOT = Path(__file__).resolve().parents[2]
PROGRAM = clang_tool("clang-tidy", 22)  # older versions also match in library headers, which doubles the time
BUILD = ROOT / "build" / "lint"


def _output(command: list[str | Path]) -> str:
    try:
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout
    except FileNotFoundError:
        raise ToolError(f"{command[0]} is not installed: tools/setup installs it") from None
    except subprocess.CalledProcessError as error:
        raise ToolError(f"{command[0]} failed: {error.stdout}{error.stderr}") from None


def _compiler_flags() -> list[str]:
    """The language standard, include paths and definitions of all targets."""
    _output(["cmake", "-S", ROOT, "-B", BUILD, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Debug", "-DPENUMBRA_PRECOMPILE=ON"])
    commands = json.loads((BUILD / "compile_commands.json").read_text())
    words = {word for entry in commands for word in shlex.split(entry["command"])}
    words.discard("-Dmain=penumbra_main")  # Only the simulation's copy of main.cc has it.
    return sorted(word for word in words if word.startswith(("-std=", "-I", "-D")))


def _with_precompiled(flags: list[str], kind: str, folder: Path) -> list[str]:
    """`flags`, and the libraries' headers that the build precompiles for that kind of target."""
    # clang-tidy reads only what its own version has precompiled.
    compiler = Path(shutil.which(PROGRAM) or PROGRAM).resolve().with_name("clang++")
    header = next(BUILD.rglob(f"precompiled_{kind}_base.dir/cmake_pch.hxx"), None)
    if header is None or not compiler.exists():
        return flags
    _output([compiler, *flags, "-fpch-instantiate-templates", "-x", "c++-header", header, "-o", folder / kind])
    return [*flags, "-include-pch", str(folder / kind)]


def _concatenate(files: list[Path]) -> tuple[str, list[str]]:
    """The text of all files, and FILE:LINE for each of its lines. An include that an earlier file has is dropped."""
    lines: list[str] = []
    origins: list[str] = []
    included: set[str] = set()
    for file in files:
        own = [f'#include "{file}"'] if file.suffix == ".h" else file.read_text(encoding="utf-8").split("\n")
        lines += ["" if line in included else line for line in own]
        origins += [f"{file}:{number}" for number in range(1, len(own) + 1)]
        included |= {line for line in own if line.startswith("#include")}
    return "\n".join(lines), origins


class Tidy:
    def __init__(self, files: list[Path]) -> None:
        self._headers = {file for file in files if file.suffix == ".h"}
        sources = [file for file in files if file.suffix == ".cc"]
        self._units = sources + sorted(self._headers.difference(*map(with_headers, sources)))
        self._settings = b"".join([(ROOT / ".clang-tidy").read_bytes(), Path(__file__).read_bytes(),
                                   _output([PROGRAM, "--version"]).split("\n")[0].encode()])

    def run(self) -> bool:
        """Checks every file that has changed, or whose headers have changed, since it was found clean."""
        stamps = {unit: stamp for unit in self._units if not (stamp := self._stamp(unit)).exists()}
        print(f"clang-tidy: {len(stamps)} files to check, {len(self._units) - len(stamps)} unchanged", flush=True)
        if not stamps:
            return True
        by_target: dict[tuple[str, bool], list[Path]] = defaultdict(list)
        for unit in stamps:
            parts = unit.relative_to(ROOT).parts
            by_target["/".join(parts[:2]), "tests" in parts].append(unit)
        groups = [group for units in by_target.values() for group in unity_groups(units)]
        clean = 0
        kinds = ["test" if any(unit.name.endswith("_test.cc") for unit in group) else "hot" for group in groups]
        common = _compiler_flags()
        with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(os.cpu_count() or 1) as pool:
            # Precompiling costs about as much as it saves in three groups.
            frequent = {kind for kind in kinds if kinds.count(kind) > 3}
            flags = {kind: _with_precompiled(common, kind, Path(folder)) for kind in frequent}
            for passed in pool.map(self._check, [flags.get(kind, common) for kind in kinds], groups):
                clean += len(passed)
                for unit in passed:
                    stamps[unit].parent.mkdir(parents=True, exist_ok=True)
                    stamps[unit].touch()
        return clean == len(stamps)

    def _stamp(self, unit: Path) -> Path:
        """The stamp is outside the tree and named by content, so that checkouts share it."""
        digest = hashlib.sha256(self._settings)
        for file in sorted(with_headers(unit)):
            digest.update(f"{file.relative_to(ROOT)} {file in self._headers}\n".encode())
            digest.update(file.read_bytes())
        return cache_dir() / "tidy" / digest.hexdigest()

    def _check(self, flags: list[str], group: list[Path]) -> list[Path]:
        """Prints the findings and returns the files that are clean."""
        text, origins = _concatenate(group)
        headers = self._headers & set().union(*map(with_headers, group))
        header_filter = "|".join(f"^{re.escape(str(header))}$" for header in headers) or "^$"
        with tempfile.NamedTemporaryFile("w", suffix=".cc", encoding="utf-8") as joined:
            print(text, file=joined, flush=True)
            done = subprocess.run([PROGRAM, f"--config-file={ROOT / '.clang-tidy'}", "--quiet",
                                   "--warnings-as-errors=*", f"--header-filter={header_filter}", joined.name, "--",
                                   *flags], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        if done.returncode == 0:
            return group
        if len(group) > 1 and "clang-diagnostic-error" in done.stdout:  # the files may clash with each other
            half = len(group) // 2
            return self._check(flags, group[:half]) + self._check(flags, group[half:])
        findings = re.sub(re.escape(joined.name) + r":(\d+)", lambda found: origins[int(found[1]) - 1], done.stdout)
        print(f"clang-tidy:\n{findings.strip()}", flush=True)
        return []
