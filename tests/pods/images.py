"""The images of the suite, as archives in the cache. buildah runs outside the node, because the Dockerfile uses apt."""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from penumbra_tools.common import cache_dir

ROOT = Path(__file__).resolve().parents[2]
PAUSE, BASE = "localhost/pause:1", "localhost/debian:12"
REPOSITORY = "localhost/penumbra"
TAG, RELEASED_TAG = "0.1.0", "released"


def _run(*command: str | Path) -> str:
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise SystemExit(f"{' '.join(map(str, command))} failed:\n{done.stdout[-3000:]}{done.stderr[-3000:]}")
    return done.stdout.strip()


def _buildah(work: Path, *arguments: str | Path) -> str:
    return _run("unshare", "--mount", "--propagation", "private", "buildah", "--storage-driver", "vfs",
                "--root", work / "storage", "--runroot", work / "run", *arguments)


def _build(work: Path, dockerfile: str, name: str, archive: Path) -> None:
    (work / "context" / "Dockerfile").write_text(dockerfile)
    _buildah(work, "bud", "--isolation", "chroot", "--pull-never", "--format", "docker", "--tag", name,
             work / "context")
    _buildah(work, "push", name, f"docker-archive:{work / 'image.tar'}:{name}")
    (work / "image.tar").rename(archive)


def _base(work: Path, cache: Path) -> None:
    """A minimal Debian 12 stands in for the Dockerfile's base image, since no registry is at hand."""
    system = cache / "bookworm.tar"
    if not system.exists():
        _run("mmdebstrap", "--variant=minbase", "bookworm", work / "bookworm.tar")
        (work / "bookworm.tar").rename(system)
    container = _buildah(work, "from", "scratch")
    _buildah(work, "add", container, system, "/")
    _buildah(work, "commit", "--rm", container, BASE)


def _package_of(program: Path, tree: Path, package: Path) -> None:
    """The package with another program in it, and the shared libraries which that one needs."""
    for folder in ("DEBIAN", "usr/bin", "usr/local/lib", "etc/penumbra"):
        (tree / folder).mkdir(parents=True)
    _run("strip", "-o", tree / "usr/bin/penumbra", program)
    for library in re.findall(r"=> (/\S+)", _run("ldd", program)):
        if not re.match(r"lib[cm]\.so", Path(library).name):
            shutil.copy(library, tree / "usr/local/lib")
    shutil.copy(ROOT / "deploy/package/penumbra.yaml", tree / "etc/penumbra")
    shutil.copy(ROOT / "deploy/package/postinst", tree / "DEBIAN")
    (tree / "DEBIAN/triggers").write_text("activate-noawait ldconfig\n")
    (tree / "DEBIAN/control").write_text(
        f"Package: penumbra\nVersion: 0.1.0\nArchitecture: {_run('dpkg', '--print-architecture')}\nDepends: passwd\n"
        "Maintainer: Penumbra\nDescription: PENUMBRA_BIN\n")
    _run("dpkg-deb", "--build", "-Znone", tree, package)


def _penumbra(work: Path, cache: Path, content: Path, tag: str) -> Path:
    """The Dockerfile's last stage, with a package or a program."""
    stage = "FROM " + (ROOT / "Dockerfile").read_text().rpartition("\nFROM ")[2]
    archive = cache / f"{tag}-{hashlib.sha256(stage.encode() + content.read_bytes()).hexdigest()[:16]}.tar"
    if archive.exists():
        return archive
    for older in cache.glob(f"{tag}-*.tar"):
        older.unlink()
    package = work / "context" / "penumbra_0.1.0.deb"
    if content.suffix == ".deb":
        shutil.copy(content, package)
    else:
        _package_of(content, work / tag, package)
    _base(work, cache)
    steps = stage.removeprefix("FROM debian:12-slim\n")
    assert steps != stage, "the Dockerfile has another base image than Debian 12"
    dockerfile = f"FROM scratch AS build\nCOPY {package.name} /src/build/ship/\nFROM {BASE}\n{steps}"
    _build(work, dockerfile, f"{REPOSITORY}:{tag}", archive)
    return archive


def build_images() -> list[Path]:
    """Penumbra comes from PENUMBRA_BIN, or else from `tools/build ship package`."""
    contents = {TAG: os.environ.get("PENUMBRA_BIN") or next((ROOT / "build/ship").glob("penumbra_*.deb")),
                RELEASED_TAG: os.environ.get("PENUMBRA_BIN_BEFORE")}
    cache = cache_dir() / "pods"
    cache.mkdir(parents=True, exist_ok=True)
    pause = cache / "pause.tar"
    with tempfile.TemporaryDirectory(dir=cache) as folder:
        work = Path(folder)
        (work / "context").mkdir()
        if not pause.exists():
            shutil.copy("/bin/busybox", work / "context")
            _build(work, 'FROM scratch\nCOPY busybox /\nUSER 65535\nENTRYPOINT ["/busybox", "sleep", "1000000"]\n',
                   PAUSE, pause)
        return [pause, *(_penumbra(work, cache, Path(content), tag) for tag, content in contents.items() if content)]
