"""`tools/venv`: the Python environment of the tests and the demo, outside the tree, named by what is in it."""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from .common import ToolError, cache_dir, file_lock

ROOT = Path(__file__).resolve().parents[2]
REQUIREMENTS = ROOT / "tests" / "requirements.txt"
# cassandra-driver and lz4 have no build for Python 3.15, so the environments do not use the caller's Python.
PYTHON = "python" + (ROOT / ".python-version").read_text().strip()


def environment(*lists: Path) -> Path:
    """The environment's directory, made on first use. A changed list of requirements gets a directory of its own, so an
    environment is never altered while someone runs from it. `lists`: what to install, instead of REQUIREMENTS."""
    lists = lists or (REQUIREMENTS,)
    key = hashlib.sha256(b"".join(one.read_bytes() for one in lists) + PYTHON.encode()).hexdigest()[:16]
    root = cache_dir() / "venv"
    home = root / key
    done = home / "complete"  # Written last: an installation that was cut short is not taken for one that ended.
    interpreter = home / "bin" / "python"  # This link dangles after its Python was removed.
    if done.exists() and interpreter.exists():
        return home
    with file_lock(root / f"{key}.lock"):
        if done.exists() and interpreter.exists():
            return home
        shutil.rmtree(home, ignore_errors=True)
        _say(f"creating the Python environment for {' and '.join(one.name for one in lists)} in {home}")
        _create(home)
        _pip(home, lists)
        done.touch()
    return home


def _create(home: Path) -> None:
    try:
        # A version manager selects the interpreter by the .python-version of the working directory.
        subprocess.run([PYTHON, "-m", "venv", home.absolute()], cwd=ROOT, stdout=sys.stderr, check=True)
    except (FileNotFoundError, subprocess.CalledProcessError) as error:
        raise ToolError(f"{PYTHON} -m venv failed ({error}): install {PYTHON} with its venv module "
                        f"(tools/toolchain does)") from None


def _pip(home: Path, lists: tuple[Path, ...]) -> None:
    command = [str(home / "bin" / "python"), "-m", "pip", "--quiet", "--disable-pip-version-check", "install",
               *(word for one in lists for word in ("--requirement", str(one)))]
    with tempfile.TemporaryFile("w+") as output:
        code = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, check=False).returncode
        if code != 0:
            output.seek(0)
            tail = "\n".join("    " + line for line in output.read().strip().splitlines()[-15:])
            raise ToolError(f"pip could not install what {' and '.join(map(str, lists))} list (exit {code}): check the "
                            f"network and pip's configuration. Its last lines:\n{tail}")


def _say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def main(argv: list[str] | None = None) -> int:
    """Prints the directory; with arguments, runs that program of the environment instead."""
    arguments = sys.argv[1:] if argv is None else argv
    if arguments in (["-h"], ["--help"]):
        print("usage: tools/venv [--also LIST]   create or update the environment and print its directory\n"
              "       tools/venv [--also LIST] PROGRAM [ARG]…  run one of its programs: python, pytest, cqlsh\n"
              "--also LIST: also install the packages in this file, such as tests/dashboard.txt")
        return 0
    also = [Path(arguments[1])] if arguments[:1] == ["--also"] and len(arguments) > 1 else []
    arguments = arguments[2 * len(also):]
    try:
        home = environment(REQUIREMENTS, *also)
        if not arguments:
            print(home)
            return 0
        program = home / "bin" / arguments[0]
        if not program.exists():
            raise ToolError(f"there is no program {arguments[0]} in {home / 'bin'}: "
                            f"add its package to {REQUIREMENTS}")
        os.execv(program, [str(program), *arguments[1:]])
    except ToolError as error:
        print(f"tools/venv: {error}", file=sys.stderr)
        return 1
