"""`tools/lint`: formatters, linters and type checkers on the files that are newer than the first release.

Older files are left as they are: a pass over all of them would hide what the history says of each line.
"""

from __future__ import annotations

import argparse
import os
import re
import subprocess
import sys
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path

from .common import ToolError, clang_tool
from .tidy import Tidy
from .venv import environment

ROOT = Path(__file__).resolve().parents[2]
REQUIREMENTS = ROOT / "tools" / "lint-requirements.txt"
FIRST_RELEASE = "8aa429514afa650e096fac14d41ed631d6e7f5a8"


class Unknown(Exception):
    """Which files are new cannot be told. The text says why, and what helps."""


def _git(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["git", "-C", str(ROOT), *arguments], capture_output=True, text=True, check=False)


def new_files() -> list[Path]:
    """Those that the first release does not have, committed or not. A file that was only moved is not new."""
    if _git("rev-parse", "--git-dir").returncode != 0:
        raise Unknown(f"{ROOT} is no git repository: clone it to have new files checked, or name files")
    if _git("cat-file", "-e", FIRST_RELEASE + "^{commit}").returncode != 0:
        # A shallow clone lacks it; one commit without its history is enough to compare with.
        _git("fetch", "--quiet", "--depth", "1", "origin", FIRST_RELEASE)
    if _git("cat-file", "-e", FIRST_RELEASE + "^{commit}").returncode != 0:
        raise Unknown(f"this clone lacks commit {FIRST_RELEASE[:7]}, the first release, and its origin does not give "
                      f"it: `git fetch --unshallow` brings a shallow clone's history; or name files")
    added = _names("diff", "--name-only", "--diff-filter=A", "--find-renames", "-l0", FIRST_RELEASE)
    added |= _names("ls-files", "--others", "--exclude-standard")
    # git misses a move when most of the file has changed since. Such a file has kept its module and its name.
    gone = _names("diff", "--name-only", "--diff-filter=D", "--no-renames", FIRST_RELEASE)
    moved = {(path.parts[:2], path.name) for path in gone}
    return sorted(ROOT / path for path in added if (path.parts[:2], path.name) not in moved and (ROOT / path).is_file())


def _names(verb: str, *arguments: str) -> set[Path]:
    done = _git(verb, "-z", *arguments)
    if done.returncode != 0:
        raise ToolError(f"git failed: {done.stderr}")
    return {Path(name) for name in done.stdout.split("\0") if name}


@dataclass
class Chosen:
    """The files by what checks them."""

    cpp: list[Path] = field(default_factory=list)
    python: list[Path] = field(default_factory=list)
    typescript: list[Path] = field(default_factory=list)

    @staticmethod
    def of(files: Iterable[Path]) -> Chosen:
        chosen = Chosen()
        for file in files:
            if file.suffix in (".cc", ".h"):
                chosen.cpp.append(file)
            elif file.suffix == ".py" or (not file.suffix and _is_python_script(file)):
                chosen.python.append(file)
            elif file.suffix in (".ts", ".tsx"):
                chosen.typescript.append(file)
        return chosen


def _is_python_script(file: Path) -> bool:
    with open(file, "rb") as opened:
        return re.match(rb"#!.*\bpython3?\b", opened.readline(100)) is not None


def is_test(file: Path) -> bool:
    """Tests are linted and formatted like everything else, and need no types."""
    return "tests" in file.relative_to(ROOT).parts


def _run(what: str, command: list[str | Path], cwd: Path = ROOT) -> bool:
    """Whether `command` found nothing. What it found is shown."""
    try:
        done = subprocess.run(command, cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              check=False)
    except FileNotFoundError:
        raise ToolError(f"{command[0]} is not installed: tools/setup installs it") from None
    if done.returncode != 0:
        print(f"{what}:\n{done.stdout.strip()}", flush=True)
    return done.returncode == 0


def check(chosen: Chosen, fix: bool) -> bool:
    clean = True
    if chosen.cpp:
        how = ["-i"] if fix else ["--dry-run", "--Werror"]
        clean &= _run("clang-format (tools/lint --fix mends it)", [clang_tool("clang-format", 22), *how, *chosen.cpp])
    if chosen.python:
        programs = environment(REQUIREMENTS) / "bin"
        how = ["--fix"] if fix else []
        clean &= _run("ruff (tools/lint --fix mends most)",
                      [programs / "ruff", "check", "--config", ROOT / "tools" / "ruff.toml", *how, *chosen.python])
        typed = [file for file in chosen.python if not is_test(file)]
        if typed:
            clean &= _run("mypy", [programs / "mypy", "--config-file", ROOT / "tools" / "mypy.ini",
                                   "--scripts-are-modules", *typed])
    for project in sorted({_typescript_project(file) for file in chosen.typescript}):
        files = [file for file in chosen.typescript if _typescript_project(file) == project]
        clean &= _run("installing the packages", [project / "install"], project)
        clean &= _run("generating the types", ["npm", "run", "types"], project)
        clean &= _run("eslint", ["npx", "--no-install", "eslint", *(["--fix"] if fix else []), *files], project)
        clean &= _run("tsc", ["npx", "--no-install", "tsc", "--noEmit"], project)
    if chosen.cpp:
        clean &= Tidy(chosen.cpp).run()
    return clean


def _typescript_project(file: Path) -> Path:
    for folder in file.parents:
        if (folder / "package.json").exists():
            return folder
        if folder == ROOT:
            break
    raise ToolError(f"{file.relative_to(ROOT)} has no package.json above it, which would name its eslint and tsc")


def main(argv: list[str] | None = None) -> int:
    parser = argparse.ArgumentParser(
        prog="tools/lint",
        description=f"clang-format, clang-tidy, ruff, mypy, eslint and tsc on files added since {FIRST_RELEASE[:7]}, "
                    f"committed or not. Older files are left as they are.")
    parser.add_argument("files", nargs="*", type=Path, help="these instead")
    parser.add_argument("--fix", action="store_true", help="let clang-format, ruff and eslint mend what they can")
    parser.add_argument("--list", action="store_true", help="print the files that would be checked")
    options = parser.parse_args(argv)
    try:
        files = [file.resolve(strict=True) for file in options.files] or new_files()
        if options.list:
            print("\n".join(str(file.relative_to(ROOT)) for file in files))
            return 0
        chosen = Chosen.of(files)
        if chosen == Chosen():
            raise Unknown("no file is C++, Python or TypeScript")
        clean = check(chosen, options.fix)
        print(f"lint: {len(chosen.cpp)} files of C++, {len(chosen.python)} of Python, {len(chosen.typescript)} of "
              f"TypeScript: {'clean' if clean else 'NOT clean'}")
        return 0 if clean else 1
    except Unknown as why:
        print(f"lint: NOTHING WAS CHECKED: {why}")
        return 1 if os.environ.get("CI") else 0  # a source archive has no history, and its tests may still pass
    except (ToolError, OSError) as error:
        print(f"tools/lint: {error}", file=sys.stderr)
        return 1
