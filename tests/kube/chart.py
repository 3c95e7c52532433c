"""The Helm chart, rendered without a cluster."""

from __future__ import annotations

import importlib.util
import json
import subprocess
from importlib.machinery import SourceFileLoader
from pathlib import Path
from typing import Any

import yaml
from programs import KUBERNETES_VERSION, program

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "deploy" / "helm" / "penumbra"
EXAMPLES = sorted((CHART / "examples").glob("*.yaml"))
VERSION = KUBERNETES_VERSION

Manifest = dict[str, Any]


def run(tool: str, *arguments: str | Path, text: str | None = None) -> subprocess.CompletedProcess[str]:
    return subprocess.run([program(tool), *arguments], input=text, capture_output=True, text=True, check=False)


def render_text(values: Path | Manifest, namespace: str = "shop", name: str = "penumbra") -> str:
    """What a first `helm install` would send to the API server."""
    given = str(values) if isinstance(values, Path) else "-"
    text = None if isinstance(values, Path) else json.dumps(values)
    done = run("helm", "template", name, CHART, "--namespace", namespace, "--kube-version", VERSION,
               "--values", given, text=text)
    assert done.returncode == 0, done.stderr
    return done.stdout


def render(values: Path | Manifest, namespace: str = "shop", name: str = "penumbra") -> list[Manifest]:
    return [document for document in yaml.safe_load_all(render_text(values, namespace, name)) if document]


def only(objects: list[Manifest], kind: str) -> Manifest:
    [found] = [one for one in objects if one["kind"] == kind]
    return found


def settings_of(objects: list[Manifest], kind: str = "StatefulSet") -> Manifest:
    """The settings file of the proxies, or of the workers' Deployment."""
    annotations = only(objects, kind)["spec"]["template"]["metadata"]["annotations"]
    found: Manifest = yaml.safe_load(annotations["penumbra/settings"])
    return found


def manual_check() -> Any:
    """tests/manual/check as a module: it knows what anchors a page has."""
    loader = SourceFileLoader("manual_check", str(ROOT / "tests" / "manual" / "check"))
    spec = importlib.util.spec_from_loader(loader.name, loader)
    assert spec is not None
    module = importlib.util.module_from_spec(spec)
    loader.exec_module(module)
    return module
