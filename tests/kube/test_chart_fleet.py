"""The chart's rendered objects for a fleet."""

from __future__ import annotations

import json
from typing import Any

import pytest
from chart import CHART, VERSION, render, run, settings_of
from test_chart import VALUES

FLEET: dict[str, Any] = {**VALUES, "replicas": 3, "etcd": {"address": "etcd:2379"}}


def spec_of(objects: list[dict[str, Any]], kind: str) -> dict[str, Any]:
    found: dict[str, Any] = next(one for one in objects if one["kind"] == kind)["spec"]
    return found


def refusal(values: dict[str, Any]) -> str:
    done = run("helm", "template", "penumbra", CHART, "--namespace", "shop", "--kube-version", VERSION,
               "--values", "-", text=json.dumps(values))
    assert done.returncode != 0
    return done.stderr


def test_what_a_fleet_cannot_be_is_refused_with_the_remedy() -> None:
    assert "Set etcd.address, or set replicas: 1" in refusal({**VALUES, "replicas": 3})
    assert "give one address per pod" in refusal({**FLEET, "cql": {"advertise": "10.0.0.1,10.0.0.2"}})
    assert "without ports" in refusal({**FLEET, "replicas": 1, "cql": {"advertise": "10.0.0.1:9042"}})
    assert "is managed by the chart" in refusal({**FLEET, "settings": {"fleet-address": "10.0.0.1"}})


def test_several_pods_may_lose_one_and_one_pod_none() -> None:
    def allowed(values: dict[str, Any]) -> int:
        return int(spec_of(render(values), "PodDisruptionBudget")["maxUnavailable"])
    assert [allowed(FLEET), allowed({**FLEET, "replicas": 1}), allowed(VALUES)] == [1, 0, 0]
    assert allowed({**FLEET, "podDisruptionBudget": {"maxUnavailable": 0}}) == 0


def test_etcd_is_reached_with_what_it_asks_for() -> None:
    objects = render({**FLEET, "etcd": {"address": "e0:2379,e1:2379", "credentialsSecret": "login",
                                        "tls": {"caSecret": "ca", "clientSecret": "pair"}}})
    file = settings_of(objects)
    assert (file["state"], file["data"]) == ("etcd://e0:2379,e1:2379/shop-penumbra", "/var/lib/penumbra")
    assert file["state-tls.ca"] == "/penumbra/state-ca/ca.crt"
    assert file["state-tls.cert"] == "/penumbra/state-tls/tls.crt"
    assert file["state-password-file"] == "/penumbra/state-login/password"


def test_the_pods_reach_each_other_whoever_else_may() -> None:
    objects = render({**FLEET, "cql": {"allowFrom": [{"podSelector": {"matchLabels": {"app": "shop"}}}]}})
    own = spec_of(objects, "StatefulSet")["selector"]["matchLabels"]
    rules = spec_of(objects, "NetworkPolicy")["ingress"]
    among = next(rule for rule in rules if rule["from"] == [{"podSelector": {"matchLabels": own}}])
    assert {port["port"] for port in among["ports"]} == {"cql", "admin"}


def test_drivers_outside_are_told_an_address_for_each_pod() -> None:
    objects = render({**FLEET, "cql": {"advertise": "192.0.2.1,192.0.2.2,192.0.2.3"}})
    assert settings_of(objects)["proxies"][0] == "penumbra-0.advertised:9042"
    aliases = spec_of(objects, "StatefulSet")["template"]["spec"]["hostAliases"]
    assert aliases[2] == {"ip": "192.0.2.3", "hostnames": ["penumbra-2.advertised"]}


def test_every_revision_has_the_services_that_outlive_it() -> None:
    def kept(values: dict[str, Any]) -> dict[str, str]:
        objects = render({**values, "cql": {"service": {"type": "LoadBalancer"}}})
        return {one["metadata"]["name"]: one["spec"]["type"] for one in objects
                if one["metadata"].get("annotations", {}).get("helm.sh/resource-policy") == "keep"}
    assert kept({**FLEET, "replicas": 5}).keys() == kept(VALUES).keys()
    assert list(kept({**FLEET, "replicas": 2}).values()) == [*3 * ["LoadBalancer"], "ClusterIP"]


def test_a_worker_gives_its_cpus_to_the_copy_and_is_in_no_service() -> None:
    objects = render({**FLEET, "workers": {"replicas": 2, "resources": {"requests": {"cpu": 8}}}})
    file = settings_of(objects, "Deployment")
    assert (file["shards"], file["background.shards"]) == (1, 8)
    labels = spec_of(objects, "Deployment")["template"]["metadata"]["labels"].items()
    assert not [one for one in objects if one["kind"] == "Service" and one["spec"]["selector"].items() <= labels]


def test_the_check_asks_the_first_pod_before_the_others() -> None:
    objects = render({**FLEET, "admin": {"port": 8443, "tls": {"secretName": "ours", "serverName": "admin"}}})
    [container] = spec_of(objects, "Job")["template"]["spec"]["containers"]
    pods = f"{spec_of(objects, 'StatefulSet')['serviceName']}.shop.svc:8443"
    assert container["args"][:3] == ["check", "--replaces", f"https://penumbra-0.{pods},https://{pods}"]


@pytest.mark.parametrize(("tag", "is_allowed"), [("0.2.0", True), ("0.3.0", False)])
def test_the_check_allows_another_protocol_only_for_the_named_image(tag: str, is_allowed: bool) -> None:
    objects = render({**FLEET, "image": {"tag": tag}, "check": {"restartAllFor": "0.2.0"}})
    [container] = spec_of(objects, "Job")["template"]["spec"]["containers"]
    assert ("--restarts-all" in container["args"]) == is_allowed
