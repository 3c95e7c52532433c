"""The Compose file of deploy/compose: Penumbra and the application with the command lines that are written there."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

import yaml
from chart import ROOT, run
from container import IMAGE_USER, Mount, run_container
from support import PENUMBRA_ADDRESS, CassandraCluster, eventually

COMPOSE = ROOT / "deploy" / "compose"


def services() -> dict[str, Any]:
    found: dict[str, Any] = yaml.safe_load((COMPOSE / "compose.yaml").read_text())["services"]
    return found


def test_every_image_is_pinned_and_every_file_is_there() -> None:
    for name, service in services().items():
        assert re.search(r":v?[0-9]+\.[0-9]+\.[0-9]+(-slim)?$", service["image"]), f"{name}: {service['image']}"
        for volume in service["volumes"]:
            source = volume.split(":")[0]
            assert not source.startswith(".") or (COMPOSE / source).exists(), f"{name}: {volume}"


def test_prometheus_takes_its_configuration(tmp_path: Path) -> None:
    put_files(services()["prometheus"], tmp_path)
    done = run("promtool", "check", "config", tmp_path / "prometheus.yaml")
    assert done.returncode == 0, done.stdout + done.stderr


def put_files(service: dict[str, Any], folder: Path) -> None:
    """What is mounted into the container, side by side as there."""
    for volume in service["volumes"]:
        source, path, _ = volume.split(":")
        (folder / Path(path).name).write_text((COMPOSE / source).read_text())


def entrypoint() -> list[str]:
    """What the image runs with the service's command as arguments; by name, as the program's place is another here."""
    found = re.search(r"^ENTRYPOINT (\[.*\])$", (ROOT / "Dockerfile").read_text(), re.MULTILINE)
    assert found is not None
    program, *arguments = json.loads(found[1])
    return [Path(program).name, *arguments]


def on_address(text: str, address: str) -> str:
    """All interfaces and the loopback of a container are its own. Here other programs listen on theirs."""
    return re.sub(r"\b(0\.0\.0\.0|127\.0\.0\.1)(?=:\d)", address, text)


def ask(path: str, token: str) -> bytes:
    asked = urllib.request.Request(f"http://{PENUMBRA_ADDRESS}:8080{path}",
                                   headers={"Authorization": f"Bearer {token}"})
    with urllib.request.urlopen(asked, timeout=5) as answer:
        content: bytes = answer.read()
    return content


def test_the_application_works_through_penumbra(source: CassandraCluster, target: CassandraCluster,
                                                tmp_path: Path) -> None:
    given = services()
    ours = given["penumbra"]
    fixed = ours["networks"]["default"]["ipv4_address"]
    state = tmp_path / "state"
    state.mkdir(mode=0o700)
    shutil.chown(state, IMAGE_USER, IMAGE_USER)
    mounts = []
    for source_path, path, *read_only in (volume.split(":") for volume in ours["volumes"]):
        mounts.append(Mount(COMPOSE / source_path if read_only else state, path, bool(read_only)))
    hosts = {"cassandra": source.contact_point.partition(":")[0], "scylladb": target.contact_point.partition(":")[0]}
    log = tmp_path / "log"
    command = [on_address(word.replace(fixed, PENUMBRA_ADDRESS), PENUMBRA_ADDRESS)
               for word in [*entrypoint(), *ours["command"]]]
    penumbra = run_container(command, ours["environment"], tmp_path / "root", log, mounts=mounts, user=IMAGE_USER,
                             group=IMAGE_USER, files_group=IMAGE_USER, read_only=False, hosts=hosts)
    try:
        def status() -> Any:
            assert penumbra.poll() is None, log.read_text()
            try:
                return json.loads(ask("/v1/status", ours["environment"]["PENUMBRA_TOKEN"]))
            except urllib.error.HTTPError:
                raise
            except OSError:
                return None
        told = eventually(status, "penumbra answers")
        assert all(told["clusters"][side]["nodes_up"] == 1 for side in ("source", "target"))
        put_files(given["prometheus"], tmp_path)
        scrape = yaml.safe_load((tmp_path / "prometheus.yaml").read_text())["scrape_configs"][0]
        token = (tmp_path / scrape["authorization"]["credentials_file"]).read_text().strip()
        assert b"penumbra_epoch" in ask("/metrics", token)
        # What the image's shell runs after pip, with this environment's Python and an end.
        line = given["app"]["command"][-1].partition("exec python ")[2].replace(fixed, PENUMBRA_ADDRESS)
        done = subprocess.run([sys.executable, *line.split(), "--seconds", "5", "--preload", "50"], text=True,
                              cwd=ROOT / "tools" / "demo", capture_output=True, check=False, timeout=200)
        assert done.returncode == 0, done.stdout + done.stderr
    finally:
        penumbra.terminate()
        penumbra.wait(30)
