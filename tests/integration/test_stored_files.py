"""The commands that need no server open what each release stored. tests/stored tests the rest before real clusters."""

from __future__ import annotations

import json
import subprocess
import tarfile
from pathlib import Path
from typing import Any

import pytest
import support

STORED = support.ROOT / "tests" / "stored"
RELEASES = sorted(archive.parent.name for archive in STORED.glob("*/directory.tar.xz"))


def unpack(archive: Path, home: Path) -> Any:
    with tarfile.open(archive) as packed:
        packed.extractall(home, filter="data")
    return json.loads((home / "recording.json").read_text())


def penumbra(*arguments: str | Path) -> str:
    return subprocess.run([support.binary(), *arguments], check=True, stdout=subprocess.PIPE, text=True).stdout


def test_no_release_is_missing() -> None:
    assert set(RELEASES) >= {"8aa4295", "c7e6ffb", "bf71d81f", "8dd5973a", "2beddf71"}


@pytest.mark.parametrize("release", RELEASES)
def test_the_journal_and_the_state_open(release: str, tmp_path: Path) -> None:
    stored = unpack(STORED / release / "directory.tar.xz", tmp_path)
    state = tmp_path / "proxy1" / "state"
    penumbra("journal", "verify", "--state", state)
    dumped = [json.loads(line) for line in penumbra("journal", "dump", "--state", state).splitlines()]
    assert len(dumped) > 10
    for present, recorded in zip(dumped, stored["journal"], strict=True):
        assert present["kind"] != "unreadable"
        assert [present[name] for name in ("entry", "state")] == [recorded[name] for name in ("entry", "state")]

    migrations = f"{len(stored['shown']['migrations'])} migrations"
    backup = tmp_path / "backup"
    assert f"saved {migrations}" in penumbra("state", "backup", "--state", state, "--to", backup)
    assert f"restored {migrations}" in penumbra("state", "restore", "--state", tmp_path / "new", "--from", backup)


@pytest.mark.parametrize("release", [one for one in RELEASES if (STORED / one / "backup.tar.xz").exists()])
def test_the_backup_opens(release: str, tmp_path: Path) -> None:
    stored = unpack(STORED / release / "backup.tar.xz", tmp_path)
    restored = penumbra("state", "restore", "--state", tmp_path / "new", "--from", tmp_path / "backup")
    assert f"restored {len(stored['shown']['migrations'])} migrations" in restored
