"""From one pod to a fleet and back: by Helm, by plain manifests, with TLS, and from the released chart."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path

import yaml
from authority import Authority, trusting
from images import RELEASED_TAG, REPOSITORY, ROOT, TAG
from isolation import GUARDED_ETCD
from node import spawn
from shop import CHART, SMALL, UPGRADE, Application, Shop, guide
from support import eventually

EXAMPLE = f"--values {CHART}/examples/beside-both-operators.yaml --set image.repository={REPOSITORY}"
FLEET = "--set etcd.address=etcd.shop:2379 --set replicas=3"
LONGEST_OUTAGE = 10


def await_members(shop: Shop, count: int) -> None:
    def members() -> list[str]:
        return sorted(one["host"] for one in shop.ask("fleet")["proxies"] if one["role"] != "lost")
    shop.await_pods(count)
    eventually(lambda: members() == [f"penumbra-{pod}" for pod in range(count)], "the pods are members", 60, 1)
    eventually(lambda: shop.ask("fleet")["journals"] == [], "the journals are handed over", 60, 1)


def lose_the_leader(shop: Shop, app: Application) -> None:
    """The other pods serve, and cannot be rolled back to the lost one."""
    assert [one["host"] for one in shop.ask("fleet")["proxies"] if one["role"] == "leader"] == ["penumbra-0"]
    with app.outage():
        shop.sh(f"kubectl -n shop set image pod/penumbra-0 penumbra={REPOSITORY}:missing")  # keeps it down
        shop.kill("penumbra-0")
    pods = shop.proxies()
    assert "its first proxy is down" in shop.refused_by_check("helm rollback penumbra 1 -n shop")
    assert "deleted" in shop.sh(guide("pending-rollback"))
    app.load.more(30)
    assert shop.proxies() == pods and not app.load.errors
    shop.sh("kubectl -n shop delete pod penumbra-0")
    await_members(shop, 3)


def test_helm_grows_shrinks_and_rolls_back(shop: Shop, application: Callable[..., Application]) -> None:
    shop.install()
    app = application()
    app.move()
    addresses = shop.addresses()
    with app.outage() as failures:
        shop.sh(guide("--set replicas=3"))
        await_members(shop, 3)
    assert [restarts for _, restarts in shop.proxies().values()] == [0, 0, 0]
    outage = failures[-1] - failures[0]
    eventually(lambda: "(penumbra-worker-" in shop.sh("penumbra fleet"), "the worker has joined", 60, 1)
    shop.sh(guide("--from=cronjob"))
    shop.sh("kubectl -n shop wait --for=condition=Complete job/penumbra-backup-now --timeout=2m")
    lose_the_leader(shop, app)

    shop.sh(f"{UPGRADE} --set replicas=2")
    await_members(shop, 2)
    app.load.more(30)
    for revision, pods in ((1, 1), (2, 3)):
        with app.outage():
            shop.sh(f"helm rollback penumbra {revision} -n shop")
            shop.await_pods(pods)
        assert app.phase() == "target_primary"
    await_members(shop, 3)
    assert shop.addresses() == addresses
    app.check_all_rows()
    assert outage < LONGEST_OUTAGE


def start_guarded_etcd(shop: Shop, authority: Authority) -> None:
    """It requires a client certificate and a password."""
    certificate, key = authority.issue("etcd", f"IP:{GUARDED_ETCD},DNS:guarded-etcd.shop")
    url = f"https://{GUARDED_ETCD}:2379"
    spawn("etcd", f"--data-dir={shop.home}/etcd", f"--listen-client-urls={url}", f"--advertise-client-urls={url}",
          f"--listen-peer-urls=http://{GUARDED_ETCD}:2380", "--client-cert-auth", f"--trusted-ca-file={authority.ca}",
          f"--cert-file={certificate}", f"--key-file={key}", "--bcrypt-cost=4", name="guarded-etcd")
    etcdctl = f"ETCDCTL_ENDPOINTS={url} etcdctl --cacert {authority.ca} --cert {certificate} --key {key}"
    eventually(lambda: shop.run(f"{etcdctl} endpoint health").returncode == 0, "etcd answers", 60, 1)
    for command in ("user add root:root", "user grant-role root root", "user add penumbra:s3cret", "role add fleet",
                    "role grant-permission fleet readwrite /penumbra/shop-penumbra/ --prefix=true",
                    "user grant-role penumbra fleet", "auth enable"):
        shop.sh(f"{etcdctl} {command}")
    for name, subject in (("etcd", "/O=shop"), ("etcd-named", "/CN=penumbra")):
        certificate, key = authority.issue(f"client-{name}", subject=subject)
        shop.sh(f"kubectl -n shop create secret generic {name} --from-file=ca.crt={authority.ca} "
                f"--from-file=tls.key={key} --from-file=tls.crt={certificate} "
                "--from-literal=username=penumbra --from-literal=password=s3cret")


def sync(shop: Shop, template: str) -> str:
    """As Argo CD does: the hook first, and the other objects only if it succeeds. Returns the log of a failed hook."""
    job = shop.sh(f"{template} --show-only templates/check.yaml | kubectl -n shop create -o name --filename -").strip()
    eventually(lambda: {"succeeded", "failed"} & shop.get(job)["status"].keys(), "the hook has ended", 120, 0.5)
    has_failed = "failed" in shop.get(job)["status"]
    log = shop.sh(f"kubectl -n shop logs {job}; kubectl -n shop delete {job} > /dev/null")
    if has_failed:
        return f"refused: {log}"
    shop.sh(f"{template} --no-hooks | kubectl -n shop apply --server-side --filename -")
    return ""


def issue_certificate(shop: Shop, authority: Authority, template: str) -> None:
    """As cert-manager would for the chart's Certificate."""
    asked = yaml.safe_load(shop.sh(f"{template} --set tls.secretName=,tls.certManager.issuerRef.name=ca "
                                   "--show-only templates/certificate.yaml"))["spec"]
    certificate, key = authority.issue("penumbra", ",".join(f"DNS:{name}" for name in asked["dnsNames"]))
    shop.sh(f"kubectl -n shop create secret generic {asked['secretName']} --from-file=ca.crt={authority.ca} "
            f"--from-file=tls.crt={certificate} --from-file=tls.key={key}")


def test_manifests_converge_with_tls_and_any_user(shop: Shop, application: Callable[..., Application]) -> None:
    """Without `lookup`, and with new tokens in each render."""
    authority = Authority(shop.home / "ca", "The shop's issuer")
    start_guarded_etcd(shop, authority)
    single = {**SMALL, "tls": {"enabled": True, "secretName": "penumbra-tls"}, "backup": {"enabled": False},
              "podSecurityContext": {"runAsUser": 1000670000, "runAsGroup": 0, "fsGroup": 1000670000}}
    fleet = {"replicas": 3, "etcd": {"address": "guarded-etcd.shop:2379", "credentialsSecret": "etcd",
                                     "tls": {"caSecret": "etcd", "clientSecret": "etcd"}}}
    template = (f"helm template penumbra {CHART} -n shop --api-versions apps/v1/StatefulSet {EXAMPLE} "
                + shop.values("single", single))
    grown = f"{template} {shop.values('fleet', fleet)}"
    issue_certificate(shop, authority, template)
    try:
        assert sync(shop, template) == ""
        shop.await_pods(1)
        app = application(ssl_context=trusting(authority.ca, names=False))
        app.move()
        assert "common name" in sync(shop, f"{grown} --set etcd.tls.clientSecret=etcd-named")
        with app.outage() as failures:
            assert sync(shop, grown) == ""
            await_members(shop, 3)
        shop.sh("kubectl -n shop exec penumbra-0 -- /penumbra/settings/pod query penumbra.shop.svc")
        program = Path(__file__).with_name("EveryPod.java")
        answered = shop.sh(f"keytool -importcert -noprompt -file {authority.ca} -keystore trust -storepass changeit\n"
                           f'java -XX:TieredStopAtLevel=1 -cp "$JAVA_DRIVER/*" {program} penumbra.shop.svc trust')
        assert set(answered.split()) == {address for name, address in shop.addresses().items() if name != "penumbra"}
        with app.outage():
            assert sync(shop, template) == ""
            shop.await_pods(1)
        assert "not part of a fleet" in shop.sh("penumbra fleet") and app.phase() == "target_primary"
        app.check_all_rows()
        assert failures[-1] - failures[0] < LONGEST_OUTAGE
    finally:
        print(shop.run("kubectl -n shop logs --prefix --tail=25 -l app.kubernetes.io/name=penumbra").stdout)
        shop.sh(f"{template} --no-hooks | kubectl -n shop delete --filename -")


def test_a_fleet_of_the_released_chart_is_upgraded(shop: Shop, application: Callable[..., Application]) -> None:
    shop.sh(f"mkdir released; git -C {ROOT} archive 2beddf71 {CHART} | tar x -C released")
    small = {"resources": SMALL["resources"], "settings": SMALL["settings"],
             "metrics": {"serviceMonitor": {"enabled": False}, "rules": {"enabled": False}},
             "image": {"repository": REPOSITORY, "tag": RELEASED_TAG if os.environ.get("PENUMBRA_BIN_BEFORE") else TAG}}
    shop.sh(f"helm install penumbra released/{CHART} -n shop {FLEET} "
            f"--values released/{CHART}/examples/beside-both-operators.yaml {shop.values('small', small)}")
    shop.await_pods(3)
    app = application()
    app.move()
    upgrade = f"helm upgrade penumbra {CHART} -n shop --reuse-values --set-string image.tag={TAG}"
    if os.environ.get("PENUMBRA_BIN_BEFORE"):
        assert "another fleet protocol" in shop.refused_by_check(upgrade)
    with app.outage():
        shop.sh(f"{upgrade},check.restartAllFor={TAG}")
        shop.sh(guide("kill 1"))
        await_members(shop, 3)
    assert app.phase() == "target_primary"
    app.check_all_rows()
