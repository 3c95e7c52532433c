"""Reads clang's profiles, and tells which lines of the product ran."""

import shutil
import subprocess
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

from .rounds import ROOT

MODULES = ("sync", "control", "proxy", "schema", "journal", "member")


def llvm(tool, *arguments):
    """The version must be the compiler's (cmake/clang.cmake)."""
    program = shutil.which(f"{tool}-22") or tool
    return subprocess.run([program, *arguments], capture_output=True, text=True, check=True).stdout


@dataclass
class Coverage:
    files: dict[Path, dict[int, bool]]  # Below src/. Whether each line with code ran.
    functions: dict[Path, dict[int, bool]]  # The same for the first line of each function and lambda.

    @classmethod
    def read(cls, folder, programs):
        merged = folder / "merged.profdata"
        llvm("llvm-profdata", "merge", "--sparse", "-o", merged, *folder.glob("*.profraw"))
        objects = [f"--object={program}" for program in programs[1:]]
        sources = [ROOT / "src" / module for module in MODULES]
        return cls.parse(llvm("llvm-cov", "export", "--format=lcov", f"--instr-profile={merged}", programs[0],
                              *objects, *sources))

    @classmethod
    def parse(cls, lcov):
        files, functions = {}, {}
        for record in lcov.splitlines():
            kind, _, value = record.partition(":")
            if kind == "SF":
                path = Path(value).relative_to(ROOT / "src")
                lines, entered, first_lines = {}, {}, {}
                if "tests" not in path.parts:
                    files[path], functions[path] = lines, entered
            elif kind == "FN":
                number, name = value.split(",", 1)
                first_lines[name] = int(number)
            elif kind == "FNDA":
                # A template has a record for each instantiation.
                count, name = value.split(",", 1)
                entered[first_lines[name]] = entered.get(first_lines[name], False) or count != "0"
            elif kind == "DA":
                number, count = value.split(",")[:2]
                lines[int(number)] = count != "0"
        return cls(files, functions)

    def _flags(self, modules):
        return [ran for path, lines in self.files.items() if path.parts[0] in modules for ran in lines.values()]

    def lines(self, modules):
        return len(self._flags(modules))

    def percent(self, modules):
        return 100 * sum(self._flags(modules)) / self.lines(modules)

    def unreached(self):
        """Each run of lines that did not run, with the text of its first one."""
        for path, lines in sorted(self.files.items()):
            text = (ROOT / "src" / path).read_text().splitlines()
            for ran, group in groupby(sorted(lines), lines.get):
                numbers = list(group)
                if not ran:
                    yield f"src/{path}:{numbers[0]}-{numbers[-1]}: {text[numbers[0] - 1].strip()}"

    def unreached_functions(self):
        """Each function or lambda that never began, with the text of its first line."""
        for path, entered in sorted(self.functions.items()):
            text = (ROOT / "src" / path).read_text().splitlines()
            yield from (f"src/{path}:{number}: {text[number - 1].strip()}"
                        for number, ran in sorted(entered.items()) if not ran)
