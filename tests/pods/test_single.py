"""One pod: the guide from the install to the restore, and the `docker run` line."""

from __future__ import annotations

import base64
import contextlib
import http.client
import json
import shlex
import subprocess
import tarfile
from collections.abc import Callable

from images import REPOSITORY, TAG
from isolation import SOURCE, TARGET
from shop import UPGRADE, Application, Shop, guide
from support import eventually


def refuse_bad_values(shop: Shop) -> None:
    assert "hold-timeuot" in shop.refused(f"{UPGRADE} --set settings.hold-timeuot=3s")
    shop.sh("kubectl -n shop create secret generic wrong --from-literal=username=cassandra --from-literal=password=x")
    briefly = "settings.connect-timeout=1s,settings.request-timeout=1s"
    for flags, reason in (("settings.failover.after=1s", "at least 5s"),
                          ("etcd.address=nowhere.shop:2379", "nowhere.shop"),
                          (f"source.address=mistyped.shop:9042,{briefly}", "mistyped.shop"),
                          ("source.address=shop-client.shop:9042", "is not the cluster"),
                          ("target.credentialsSecret=wrong", "password are incorrect")):
        assert reason in shop.refused_by_check(f"{UPGRADE} --set {flags}")


def look_as_prometheus(shop: Shop) -> None:
    token = base64.b64decode(shop.get("secret penumbra-admin")["data"]["viewer"]).decode()
    address = shop.get("service penumbra-admin")["spec"]["clusterIP"]

    def status(method: str, path: str, headers: dict[str, str]) -> int:
        with contextlib.closing(http.client.HTTPConnection(address, 8080, timeout=30)) as connection:
            connection.request(method, path, headers=headers)
            return connection.getresponse().status
    viewer = {"Authorization": f"Bearer {token}"}
    assert [status("GET", "/metrics", viewer), status("GET", "/metrics", {}),
            status("DELETE", "/v1/migrations/any", viewer)] == [200, 401, 403]


def change_without_restart(shop: Shop) -> None:
    shop.sh(guide("settings.hold-timeout"))
    token = "a-new-token-of-the-operator"
    secret = {"stringData": {"operator": token, "tokens.yaml": f"alice: {{role: operator, token: {token}}}"}}
    shop.sh(f"kubectl -n shop patch secret penumbra-admin --patch {shlex.quote(json.dumps(secret))}")
    show = (f"kubectl -n shop exec penumbra-0 -- env PENUMBRA_TOKEN={token} penumbra debug bundle - "
            "| tar xzO --wildcards '*/settings.json'")

    def hold_timeout() -> str:
        settings = json.loads(shop.run(show).stdout or "{}").get("settings", [])
        return next((one["value"] for one in settings if one["name"] == "hold-timeout"), "")
    eventually(lambda: hold_timeout() == "3s", "the new token and the new setting hold", 90, 2)
    shop.sh("penumbra status")
    assert "--cascade=orphan" in shop.refused(f"{UPGRADE} --set journal.size=80Gi")
    shop.sh(guide("--cascade=orphan"))


def test_one_pod_moves_a_tenant_and_survives_its_operator(shop: Shop, application: Callable[..., Application]) -> None:
    shop.install()
    shop.sh(guide("helm test").splitlines()[-1])
    app = application()
    shop.sh(guide("alias penumbra"))
    (shop.home / "tenants.txt").write_text(f"{app.tenant}\n")
    shop.sh(guide("--tenants-file"))
    phase = app.phase()
    assert phase.startswith("target_")
    with tarfile.open(shop.home / "bundle.tar.gz") as bundle:
        assert any(name.endswith("/status.json") for name in bundle.getnames())
    assert json.loads(shop.sh(f"penumbra verify {app.tenant} --report -"))
    shop.sh("penumbra config check /penumbra/settings/penumbra.yaml")

    pods = shop.proxies()
    look_as_prometheus(shop)
    refuse_bad_values(shop)
    change_without_restart(shop)
    assert shop.proxies() == pods
    app.load.more(30)

    with app.outage():
        shop.kill("penumbra-0")
        eventually(lambda: "crashed or was killed" in shop.run("kubectl -n shop logs penumbra-0").stdout,
                   "the next process reports the crash", 60, 1)
        shop.await_pods(1)

    addresses = shop.addresses()
    with app.outage(), subprocess.Popen(["kubectl", "-n", "shop", "logs", "--follow", "penumbra-0"],
                                        stdout=subprocess.PIPE, text=True) as log:
        shop.sh("helm uninstall penumbra -n shop --wait")
        lines = log.communicate()[0]
        assert "SIGTERM" in lines and json.loads(lines.splitlines()[-1])["exit_status"] == "0"
        shop.install()
    assert (shop.addresses(), app.phase()) == (addresses, phase)
    app.check_all_rows()


def test_a_lost_claim_is_restored_from_the_backup(shop: Shop, application: Callable[..., Application]) -> None:
    shop.install("--set settings.late-writes=1s")
    app = application()
    app.move()
    shop.sh(f"penumbra complete {app.tenant} --force --reason 'the source must become stale'")
    app.load.more(100)
    shop.sh(guide("--from=cronjob"))
    shop.sh("kubectl -n shop wait --for=condition=Complete job/penumbra-backup-now --timeout=2m\n"
            "kubectl -n shop delete job penumbra-backup-now --cascade=foreground")
    with app.outage():
        shop.sh("kubectl -n shop delete pvc journal-penumbra-0 --wait=false; kubectl -n shop delete pod penumbra-0")
        shop.await_pods(1)
        assert shop.ask("migration list")["migrations"] == []
        stop, wait, show, restore, start = guide("maintenance=true").splitlines()
        backups = shop.sh(f"{stop}\n{wait}\n{show} > backups; cat backups").split()
        assert "restored 1 migration" in shop.sh(restore.replace("FILE", backups[-1]))
        from_input = restore.replace("exec", "exec -i").replace("/backups/FILE", "- < state.backup")
        assert "restored 1 migration" in shop.sh(from_input)
        shop.sh(start)
    assert app.phase() == "target_only"
    app.check_all_rows()


def test_the_docker_line_serves_the_files_of_init(shop: Shop) -> None:
    """A pod stands in for the documented `docker run` line. Its user id differs from that of the image."""
    folder = "/var/lib/operator"
    shop.sh(f"install -d -m 0700 -o 1234 -g 1234 {folder}")
    line = guide("docker run", "install.md").partition("\n")[2].replace("\\\n", "")
    words = shlex.split(line.replace("$(id -u):$(id -g)", "1234:1234").replace("$PWD", folder))
    assert words[:10] == ["docker", "run", "--read-only", "--network", "host", "--user", "1234:1234", "--volume",
                          f"{folder}:{folder}", "penumbra"]
    container = {"image": f"{REPOSITORY}:{TAG}", "volumeMounts": [{"name": "here", "mountPath": folder}],
                 "securityContext": {"readOnlyRootFilesystem": True, "runAsUser": 1234, "runAsGroup": 1234}}
    init = ["init", f"--source={SOURCE}", f"--target={TARGET}", f"--output={folder}/penumbra.yaml",
            *(f"--{side}-{what}=cassandra" for side in ("source", "target") for what in ("user", "password"))]
    ready = {"httpGet": {"host": "127.0.0.1", "port": 8080, "path": "/readyz"}, "periodSeconds": 1}
    (shop.home / "pod.json").write_text(json.dumps({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "docker"},
        "spec": {"hostNetwork": True, "volumes": [{"name": "here", "hostPath": {"path": folder}}],
                 "securityContext": {"runAsNonRoot": True},
                 "initContainers": [{"name": "own-user", "image": container["image"], "args": ["--version"]},
                                    {**container, "name": "init", "args": init}],
                 "containers": [{**container, "name": "serve", "args": words[10:], "readinessProbe": ready}]}}))
    shop.sh("kubectl create --filename pod.json\n"
            "trap 'kubectl logs docker --all-containers; kubectl delete pod docker' EXIT\n"
            "kubectl wait --for=condition=Ready pod/docker --timeout=2m")
