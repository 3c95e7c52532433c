"""The lint, the header check and the layer check fail when they should. The lint can run beside the tests."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
SOURCE = """#include <string>
#include <utility>

std::string NAME(std::string text) {
    const std::string moved = std::move(text);
    return moved + moved;
}
"""


def run(*command, **environment):
    return subprocess.run([sys.executable, *command], capture_output=True, text=True, check=False,
                          env=os.environ | environment)


@pytest.fixture
def project(tmp_path):
    """A project of two sources with the real lint."""
    shutil.copytree(ROOT / "tools", tmp_path / "tools")
    for name in (".clang-tidy", ".clang-format", ".python-version"):
        shutil.copy(ROOT / name, tmp_path)
    (tmp_path / "src/m").mkdir(parents=True)
    for name in "ab":
        (tmp_path / f"src/m/{name}.cc").write_text(SOURCE.replace("NAME", name))
    (tmp_path / "CMakeLists.txt").write_text("cmake_minimum_required(VERSION 3.25)\nproject(p CXX)\n"
                                             "set(CMAKE_EXPORT_COMPILE_COMMANDS ON)\nadd_library(m src/m/a.cc)\n")
    return tmp_path


def lint(project):
    return run(project / "tools/lint", *sorted((project / "src/m").iterdir()), XDG_CACHE_HOME=str(project / "cache"))


def test_a_changed_file_is_checked_again(project):
    assert lint(project).returncode == 0
    assert "0 files to check, 2 unchanged" in lint(project).stdout
    (project / "src/m/b.cc").write_text(SOURCE.replace("+ moved", "+ text"))
    assert lint(project).returncode == 1


@pytest.mark.parametrize("name", ["c.cc", "c.h"])
def test_a_use_after_move_is_reported_at_its_line(project, name):
    (project / "src/m" / name).write_text(SOURCE.replace("+ moved", "+ text"))
    done = lint(project)
    assert done.returncode == 1
    assert f"src/m/{name}:6:20: error: 'text' used after it was moved" in done.stdout


def test_a_lint_without_history_fails_in_ci(project):
    done = run(project / "tools/lint", CI="true")
    assert (done.returncode, "NOTHING WAS CHECKED" in done.stdout) == (1, True)


def test_a_header_may_not_rely_on_its_includer(project):
    (project / "src/m/outer.h").write_text('#pragma once\n#include <string>\n#include "m/inner.h"\n')
    (project / "src/m/inner.h").write_text("#pragma once\nstd::string name();\n")
    done = run(project / "tools/check-headers")
    assert (done.returncode, "src/m/inner.h:2" in done.stderr) == (1, True)
    (project / "src/m/inner.h").write_text("#pragma once\n#include <string>\nstd::string name();\n")
    done = run(project / "tools/check-headers")
    assert (done.returncode, done.stdout) == (0, "headers: 2 in 1 chains, 0 chains do not compile\n")


@pytest.mark.parametrize(("folders", "error"), [("rows;jobs", ""), ("jobs+rows", ""), ("jobs;rows", "higher layer"),
                                                ("rows", "not in the FOLDERS")])
def test_folders_are_layers(tmp_path, folders, error):
    (tmp_path / "jobs").mkdir()
    (tmp_path / "jobs/copy.h").write_text('#include "sync/rows/row.h"\n')
    done = run(ROOT / "tools/check-layers", tmp_path, "--module", "sync", "--folders", folders)
    assert done.returncode == bool(error)
    assert error in done.stderr


def test_two_callers_at_once_install_the_packages_once(tmp_path):
    shutil.copy(ROOT / "web/install", tmp_path)
    (tmp_path / "package-lock.json").touch()
    os.utime(tmp_path / "package-lock.json", (0, 0))
    # This npm takes a second, so that the other caller arrives while it runs.
    (tmp_path / "npm").write_text("#!/bin/sh\necho $1 >>calls\nsleep 1\n"
                                  "mkdir -p node_modules\ntouch node_modules/.package-lock.json\n")
    (tmp_path / "npm").chmod(0o755)
    environment = os.environ | {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    callers = [subprocess.Popen([tmp_path / "install"], env=environment) for _ in range(2)]
    assert [caller.wait() for caller in callers] == [0, 0]
    assert (tmp_path / "calls").read_text() == "ci\n"
