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
PAUSE = "localhost/pause:1"
BUILD_BASE, BASE = "docker.io/library/debian:12", "docker.io/library/debian:12-slim"
MICROMAMBA = "docker.io/mambaorg/micromamba:2"
AUTHORITIES = Path("/usr/local/share/ca-certificates")
REPOSITORY = "localhost/penumbra"
TAG, RELEASED_TAG = "0.2.0", "released"
# The files that decide how the packaged program behaves. A change of a test or of the manual builds no new image.
PACKAGE_INPUTS = ("src", "web", "cmake", "deploy/package", "CMakeLists.txt", "CMakePresets.json", "tools/build",
                  "tools/setup", "tools/toolchain", "tools/packages.txt", ":!src/**/tests/**")


def _run(*command: str | Path) -> str:
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise SystemExit(f"{' '.join(map(str, command))} failed:\n{done.stdout[-3000:]}{done.stderr[-3000:]}")
    return done.stdout.strip()


def _buildah(work: Path, *arguments: str | Path) -> str:
    return _run("unshare", "--mount", "--propagation", "private", "buildah", "--storage-driver", "vfs",
                "--root", work / "storage", "--runroot", work / "run", *arguments)


def _build(work: Path, context: Path, name: str, archive: Path, *options: str) -> None:
    _buildah(work, "bud", "--isolation", "chroot", "--pull-never", "--format", "docker", "--tag", name, *options,
             context)
    _buildah(work, "push", name, f"docker-archive:{work / 'image.tar'}:{name}")
    (work / "image.tar").rename(archive)


def _bases(work: Path, cache: Path) -> None:
    """A minimal Debian 12 stands in for the Dockerfile's base images, so that the suite requires no registry."""
    system = cache / "bookworm.tar"
    if not system.exists():
        _run("mmdebstrap", "--variant=minbase", "bookworm", work / "bookworm.tar")
        (work / "bookworm.tar").rename(system)
    container = _buildah(work, "from", "scratch")
    _buildah(work, "add", container, system, "/")
    _buildah(work, "commit", container, BASE)
    if AUTHORITIES.is_dir():  # The build stage reaches npm as this machine does.
        _buildah(work, "copy", container, AUTHORITIES, AUTHORITIES)
    _buildah(work, "commit", "--rm", container, BUILD_BASE)


def _micromamba(work: Path) -> None:
    """This machine's micromamba stands in for the image that the Dockerfile takes it from."""
    program = shutil.which("micromamba")
    if program is None:
        raise SystemExit("micromamba is missing: install it, and put it in PATH")
    container = _buildah(work, "from", "scratch")
    _buildah(work, "copy", container, Path(program).resolve(), "/bin/micromamba")
    _buildah(work, "commit", "--rm", container, MICROMAMBA)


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
        f"Package: penumbra\nVersion: 0.2.0\nArchitecture: {_run('dpkg', '--print-architecture')}\nDepends: passwd\n"
        "Maintainer: Penumbra\nDescription: PENUMBRA_BIN\n")
    _run("dpkg-deb", "--build", "-Znone", tree, package)


def _archive(cache: Path, tag: str, inputs: list[Path]) -> Path:
    """Names the archive by its inputs, and deletes those of other inputs."""
    digest = hashlib.sha256()
    for path in [ROOT / "Dockerfile", *inputs]:
        digest.update(path.name.encode() + b"\0" + path.read_bytes())
    archive = cache / f"{tag}-{digest.hexdigest()[:16]}.tar"
    for older in cache.glob(f"{tag}-*.tar"):
        if older != archive:
            older.unlink()
    return archive


def _image_of_sources(work: Path, cache: Path) -> Path:
    """The whole Dockerfile. Its build stage keeps a compiler cache, so only the first build takes long."""
    names = _run("git", "-C", ROOT, "ls-files", "-z", "--cached", "--others", "--exclude-standard", *PACKAGE_INPUTS)
    archive = _archive(cache, TAG, [ROOT / name for name in sorted(names.split("\0")) if (ROOT / name).is_file()])
    if not archive.exists():
        _bases(work, cache)
        _micromamba(work)
        (cache / "ccache").mkdir(exist_ok=True)
        _build(work, ROOT, f"{REPOSITORY}:{TAG}", archive, f"--volume={cache / 'ccache'}:/root/.cache/ccache")
    return archive


def _image_of_program(work: Path, cache: Path, program: Path, tag: str) -> Path:
    """The Dockerfile's last stage, with a package that has this program."""
    archive = _archive(cache, tag, [program])
    if not archive.exists():
        _bases(work, cache)
        context = work / "context"
        _package_of(program, work / tag, context / "penumbra_0.2.0.deb")
        stage = (ROOT / "Dockerfile").read_text().rpartition("\nFROM ")[2]
        (context / "Dockerfile").write_text(
            f"FROM scratch AS build\nCOPY penumbra_0.2.0.deb /src/build/ship/\nFROM {stage}")
        _build(work, context, f"{REPOSITORY}:{tag}", archive)
    return archive


def build_images() -> list[Path]:
    """Penumbra comes from PENUMBRA_BIN, or else from the sources."""
    cache = cache_dir() / "pods"
    cache.mkdir(parents=True, exist_ok=True)
    pause = cache / "pause.tar"
    with tempfile.TemporaryDirectory(dir=cache) as folder:
        work = Path(folder)
        context = work / "context"
        context.mkdir()
        if not pause.exists():
            shutil.copy("/bin/busybox", context)
            (context / "Dockerfile").write_text(
                'FROM scratch\nCOPY busybox /\nUSER 65535\nENTRYPOINT ["/busybox", "sleep", "1000000"]\n')
            _build(work, context, PAUSE, pause)
        present, released = os.environ.get("PENUMBRA_BIN"), os.environ.get("PENUMBRA_BIN_BEFORE")
        image = _image_of_program(work, cache, Path(present), TAG) if present else _image_of_sources(work, cache)
        images = [pause, image]
        if released:
            images.append(_image_of_program(work, cache, Path(released), RELEASED_TAG))
        return images
