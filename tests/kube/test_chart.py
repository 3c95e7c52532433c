"""The Helm chart's rendered objects. tests/pods runs them."""

from __future__ import annotations

import base64
import json
import re
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml
from chart import CHART, EXAMPLES, ROOT, VERSION, manual_check, only, render, run, settings_of
from support import binary

VALUES: dict[str, Any] = {"source": {"address": "a:9042"}, "target": {"address": "b:9042"}}


@pytest.mark.parametrize("values", EXAMPLES, ids=lambda path: path.stem)
def test_lint_takes_the_examples(values: Path) -> None:
    done = run("helm", "lint", "--strict", CHART, "--values", values)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize(("values", "said"), [
    ({}, "source"),
    ({"source": {"address": ""}, "target": {"address": "b:9042"}}, "source.address is required"),
    ({**VALUES, "replicas": 0}, "at least one pod is required"),
    ({**VALUES, "settings": {"admin": "0.0.0.0:1"}}, "is managed by the chart"),
    ({**VALUES, "settings": {"admin-tokens": "/mine"}}, "is managed by the chart"),
    ({**VALUES, "tls": {"enabled": True}}, "issuerRef is required"),
    ({**VALUES, "journal": {"size": "ten"}}, "size"),
    ({**VALUES, "settings": {"hold-timeuot": "2s"}}, "hold-timeuot"),
    ({**VALUES, "settings": {"journal": {"qouta": "2GiB"}}}, "qouta"),
    ({**VALUES, "settings": {"hold-timeout": 2}}, "hold-timeout"),
    ({**VALUES, "settings": {"hold-timeout": "61s"}}, "61s is more than 1m"),
    ({**VALUES, "settings": {"max-frame": 1000}}, "1000 is less than 64KiB"),
    ({**VALUES, "settings": {"durability": "always"}}, "durability"),
    ({**VALUES, "settings": {"connections": 65}}, "connections"),
    ({**VALUES, "settings": {"journal.quota": "41GiB"}}, "must exceed settings.journal.quota"),
    ({**VALUES, "workers": {"replicas": 1}}, "requires etcd.address"),
])
def test_wrong_values_are_refused_with_their_name(values: dict[str, Any], said: str) -> None:
    done = run("helm", "template", "penumbra", CHART, "--kube-version", VERSION, "--values", "-",
               text=json.dumps(values))
    assert done.returncode != 0 and said in done.stderr


def test_the_alerts_are_valid_rules(tmp_path: Path) -> None:
    objects = render({**VALUES, "metrics": {"rules": {"enabled": True}}})
    rules = tmp_path / "rules.yaml"
    rules.write_text(yaml.safe_dump(next(one for one in objects if one["kind"] == "PrometheusRule")["spec"]))
    done = run("promtool", "check", "rules", rules)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_alerts_follow_the_health_metrics() -> None:
    done = run("promtool", "test", "rules", Path(__file__).with_name("alerts.yaml"))
    assert done.returncode == 0, done.stdout + done.stderr


def test_each_alert_names_a_section_of_the_manual() -> None:
    manual = manual_check()
    for alert in yaml.safe_load((CHART / "files" / "rules.yaml").read_text())["groups"][0]["rules"]:
        page, _, section = alert["annotations"]["runbook"].partition("#")
        assert section in {"", *manual.anchors(ROOT / page)}, f"{alert['alert']}: {page} has no #{section}"
        assert page != "docs/operating.md" or f"`{alert['alert']}`" in (ROOT / page).read_text(), alert["alert"]


def test_every_metric_of_the_alerts_and_the_dashboard_is_one_of_the_program() -> None:
    source = "".join(file.read_text() for file in (ROOT / "src").rglob("*.cc") if "tests" not in file.parts)
    there = set(re.findall(r'(?:counter|gauge|histogram)\(\s*"(penumbra_\w+)"', source))
    asked = {name for file in ("rules.yaml", "dashboard.json")
             for name in re.findall(r"penumbra_\w+", (CHART / "files" / file).read_text())}
    assert len(asked) > 10
    assert {re.sub(r"_(bucket|sum|count)$", "", name) for name in asked} - there == set()


def start_policy(objects: list[dict[str, Any]]) -> str:
    return next(one["spec"]["podManagementPolicy"] for one in objects if one["kind"] == "StatefulSet")


def test_a_fleet_starts_in_any_order() -> None:
    objects = render(CHART / "examples" / "fleet.yaml")
    assert start_policy(objects) == start_policy(render(VALUES)) == "Parallel"
    assert [one["metadata"]["name"] for one in objects
            if one["kind"] == "Service" and not one["spec"].get("publishNotReadyAddresses")] == ["penumbra"]


def secret_of(objects: list[dict[str, Any]]) -> dict[str, str]:
    return next(one["data"] for one in objects if one["kind"] == "Secret")


def test_each_install_has_tokens_of_its_own_that_the_server_takes() -> None:
    first, second = (secret_of(render(VALUES)) for _ in range(2))
    assert first != second
    plain = {key: base64.b64decode(value).decode() for key, value in first.items()}
    assert yaml.safe_load(plain["tokens.yaml"]) == {"operator": {"role": "operator", "token": plain["operator"]},
                                                    "prometheus": {"role": "viewer", "token": plain["viewer"]}}
    assert min(len(plain["operator"]), len(plain["viewer"])) >= 16


def test_given_tokens_are_used_and_none_are_made() -> None:
    objects = render({**VALUES, "admin": {"tokensSecret": "people"}, "metrics": {"serviceMonitor": {"enabled": True}}})
    assert not [one for one in objects if one["kind"] == "Secret"]
    pod = next(one for one in objects if one["kind"] == "StatefulSet")["spec"]["template"]["spec"]
    assert [one["secret"]["secretName"] for one in pod["volumes"] if one["name"] == "admin"] == ["people"]
    scrape = next(one for one in objects if one["kind"] == "ServiceMonitor")["spec"]["endpoints"][0]
    assert scrape["authorization"]["credentials"] == {"name": "people", "key": "viewer"}


def test_tls_of_the_admin_port_holds_for_probes_and_prometheus_too() -> None:
    objects = render({**VALUES, "admin": {"tls": {"secretName": "ours", "serverName": "penumbra-admin.shop.svc"}},
                      "metrics": {"serviceMonitor": {"enabled": True}}})
    pod = next(one for one in objects if one["kind"] == "StatefulSet")["spec"]["template"]["spec"]
    probes = [pod["containers"][0][f"{name}Probe"] for name in ("startup", "liveness", "readiness")]
    assert [probe["httpGet"]["scheme"] for probe in probes] == ["HTTPS"] * 3
    scrape = next(one for one in objects if one["kind"] == "ServiceMonitor")["spec"]["endpoints"][0]
    assert (scrape["scheme"], scrape["tlsConfig"]["serverName"]) == ("https", "penumbra-admin.shop.svc")
    assert settings_of(objects)["admin-tls.cert"] == "/penumbra/admin-tls/tls.crt"


def live_settings_of(objects: list[dict[str, Any]]) -> dict[str, Any]:
    found: dict[str, Any] = yaml.safe_load(only(objects, "ConfigMap")["data"]["penumbra.yaml"])
    return found


def test_settings_reach_the_file_as_they_were_given() -> None:
    """Helm reads numbers as floating point, and would write a million as 1e+06."""
    given = {"copy.rows-per-second": 1000000, "tablets-off": True, "journal.quota": "30GiB", "durability": "intent"}
    objects = render({**VALUES, "settings": given})
    file = next(one for one in objects if one["kind"] == "ConfigMap")["data"]["penumbra.yaml"]
    assert "copy.rows-per-second: 1000000\n" in file + "\n"
    assert (settings_of(objects) | live_settings_of(objects)).items() >= given.items()


@pytest.mark.parametrize(("more", "threads"), [
    ({}, (2, 1)),
    ({"resources": {"requests": {"cpu": "500m"}}}, (1, 1)),
    ({"resources": {"requests": {"cpu": 8.5}}}, (9, 2)),
    ({"resources": {"limits": {"cpu": 4}}}, (None, None)),  # the process reads its CPU limit
    ({"resources": None}, (None, None)),
    ({"settings": {"shards": 6, "background.shards": 0}}, (6, 0)),
    ({"settings": {"background": {"shards": 3}}}, (2, 3)),
])
def test_the_threads_follow_the_cpu_request_not_the_worker(more: dict[str, Any], threads: tuple[Any, Any]) -> None:
    file = settings_of(render({**VALUES, **more}))
    assert (file.get("shards"), file.get("background.shards")) == threads


@pytest.mark.parametrize("more", [{}, {"etcd": {"address": "etcd:2379"}}], ids=["single", "fleet"])
@pytest.mark.parametrize(("family", "everywhere"), [("IPv4", "0.0.0.0"), ("IPv6", "[::]")])
def test_the_program_accepts_the_pods_file(more: dict[str, Any], family: str, everywhere: str, tmp_path: Path) -> None:
    """`config check` parses the addresses and opens no socket."""
    file = settings_of(render({**VALUES, **more, "ipFamily": family}))
    assert (file["listen"], file["admin"]) == (f"{everywhere}:9042", f"{everywhere}:8080")
    (tmp_path / "penumbra.yaml").write_text(yaml.safe_dump(file))
    done = subprocess.run([binary(), "config", "check", tmp_path / "penumbra.yaml", "--live-config=", "--admin-tokens",
                           ROOT / "deploy/compose/admin-tokens.yaml"], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def test_the_schema_takes_every_setting_with_its_default() -> None:
    shown = subprocess.run([binary(), "config", "show", "--all"], capture_output=True, text=True, check=False).stdout
    managed = {*settings_of(render({**VALUES, "etcd": {"address": "etcd:2379"}})), "fleet-address", "worker"}
    given = {name: value for name, value in yaml.safe_load(shown).items()
             if name not in managed and not name.endswith(("-user", "-password"))}
    assert len(given) > 80
    objects = render({**VALUES, "settings": given})
    assert (settings_of(objects) | live_settings_of(objects)).items() >= given.items()


def test_a_live_setting_changes_no_pod() -> None:
    before, after = (render({**VALUES, "settings": {"hold-timeout": time}}) for time in ("1s", "1m"))
    assert only(before, "StatefulSet") == only(after, "StatefulSet")
    assert live_settings_of(after) == {"hold-timeout": "1m"}


@pytest.mark.parametrize(("size", "quota"), [("40Gi", None), ("8Gi", "6144MiB"), ("1G", "715MiB")])
def test_the_default_quota_fits_the_claim(size: str, quota: str | None) -> None:
    assert settings_of(render({**VALUES, "journal": {"size": size}})).get("journal.quota") == quota


def test_the_usual_values_of_a_chart_reach_every_object() -> None:
    digest = "sha256:" + 64 * "a"
    objects = render({**VALUES, "fullnameOverride": "cql", "commonLabels": {"team": "db"}, "image": {"digest": digest},
                      "serviceAccount": {"create": True}, "extraEnv": [{"name": "TZ", "value": "UTC"}],
                      "podSecurityContext": {"runAsUser": None, "fsGroup": 7}, "backup": {"enabled": True},
                      "securityContext": {"readOnlyRootFilesystem": False}})
    for one in objects:
        assert one["metadata"]["name"].startswith("cql") and one["metadata"]["labels"]["team"] == "db"
    pod = only(objects, "StatefulSet")["spec"]["template"]["spec"]
    [container] = pod["containers"]
    assert (pod["serviceAccountName"], container["image"]) == ("cql", f"penumbra@{digest}")
    assert "runAsUser" not in pod["securityContext"] and pod["securityContext"]["fsGroup"] == 7
    assert {"name": "TZ", "value": "UTC"} in container["env"]
    assert not container["securityContext"]["readOnlyRootFilesystem"]


def test_openshift_assigns_the_ids() -> None:
    done = run("helm", "template", CHART, "--kube-version", VERSION, "--api-versions", "security.openshift.io/v1",
               "--values", "-", text=json.dumps(VALUES))
    assert "runAsNonRoot" in done.stdout and not re.search("runAsUser|runAsGroup|fsGroup:", done.stdout)


@pytest.mark.parametrize("links", ["target,admin", ["target", "admin"]])
def test_the_check_of_an_upgrade_keeps_the_accepted_links(links: str | list[str]) -> None:
    """Its script adds to this list while the pods' certificate does not exist yet."""
    done = run("helm", "template", "penumbra", CHART, "--kube-version", VERSION, "--show-only", "templates/check.yaml",
               "--values", "-", text=json.dumps({**VALUES, "settings": {"accept-weaker-links": links}}))
    (container,) = yaml.safe_load(done.stdout)["spec"]["template"]["spec"]["containers"]
    assert {"name": "WEAKER_LINKS", "value": "target,admin"} in container["env"]
