"""node.py HOME IMAGE...: starts a Kubernetes of one node inside the namespaces of isolation.py, which also end it."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

from authority import Authority
from images import PAUSE
from isolation import DNS, NODE
from support import eventually

POD_RANGE = "10.244.0.0/24"
VOLUMES = 40


def spawn(*command: str | Path, name: str = "") -> None:
    with open(f"/var/log/{name or command[0]}.log", "ab") as log:
        subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)


def succeeds(*command: str | Path) -> bool:
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def written(path: Path, document: dict[str, Any]) -> Path:
    path.write_text(json.dumps(document))
    return path


class Node:
    def __init__(self, home: Path) -> None:
        self._home = home
        authority = Authority(home / "pki", "The node's issuer")
        self._ca = authority.ca
        self._server = authority.issue("server", f"IP:{NODE}")
        self._client = authority.issue("client", subject="/O=system:masters/CN=admin")
        self._config = Path(os.environ["KUBECONFIG"])
        self._config.touch(0o600)
        cluster = {"server": f"https://{NODE}:6443", "certificate-authority": str(self._ca)}
        user = {"client-certificate": str(self._client[0]), "client-key": str(self._client[1])}
        written(self._config, {
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
            "clusters": [{"name": "test", "cluster": cluster}], "users": [{"name": "admin", "user": user}]})

    def start_control_plane(self) -> None:
        key = self._home / "accounts.key"
        subprocess.run(["openssl", "genrsa", "-out", key, "2048"], capture_output=True, check=True)
        spawn("etcd", "--data-dir=/run/kubernetes-etcd", name="kubernetes-etcd")
        spawn("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--bind-address={NODE}",
              f"--advertise-address={NODE}", f"--tls-cert-file={self._server[0]}",
              f"--tls-private-key-file={self._server[1]}", f"--client-ca-file={self._ca}", "--authorization-mode=RBAC",
              f"--kubelet-client-certificate={self._client[0]}", f"--kubelet-client-key={self._client[1]}",
              "--kubelet-preferred-address-types=InternalIP", f"--service-account-key-file={key}",
              f"--service-account-signing-key-file={key}", "--service-account-issuer=https://node",
              "--service-cluster-ip-range=10.96.0.0/16")
        eventually(lambda: succeeds("kubectl", "get", "--raw", "/readyz"), "the API server is ready", 240, 1)
        alone = (f"--kubeconfig={self._config}", "--leader-elect=false", "--secure-port=0")
        spawn("kube-controller-manager", *alone, f"--service-account-private-key-file={key}",
              f"--root-ca-file={self._ca}", "--flex-volume-plugin-dir=/var/lib/volume-plugins",
              "--pvclaimbinder-sync-period=2s")
        spawn("kube-scheduler", *alone)
        (self._home / "Corefile").write_text(
            f".:53 {{\nbind {DNS}\nkubernetes cluster.local in-addr.arpa {{\nkubeconfig {self._config} test\n}}\n}}\n")
        spawn("coredns", "-conf", self._home / "Corefile")

    def start_runtime(self, images: list[str]) -> None:
        networks = self._home / "cni"
        networks.mkdir()
        written(networks / "pods.conflist", {"cniVersion": "0.4.0", "name": "pods", "plugins": [{
            "type": "bridge", "bridge": "pods", "isGateway": True, "hairpinMode": True,
            "ipam": {"type": "host-local", "subnet": POD_RANGE, "routes": [{"dst": "10.0.0.0/8"}]}}]})
        (self._home / "containerd.toml").write_text(f"""version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]  # it would create /opt/containerd
[plugins."io.containerd.grpc.v1.cri"]
restrict_oom_score_adj = true
disable_apparmor = true
disable_hugetlb_controller = true
sandbox_image = "{PAUSE}"
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{networks}"}}
""")
        spawn("containerd", "--config", self._home / "containerd.toml")
        eventually(lambda: succeeds("ctr", "version"), "containerd is ready", 60, 0.5)
        for image in images:
            subprocess.run(["ctr", "-n", "k8s.io", "images", "import", image], stdout=subprocess.DEVNULL, check=True)

    def start_kubelet(self) -> None:
        kubelet = written(self._home / "kubelet.json", {
            "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "cgroupDriver": "cgroupfs",
            "failCgroupV1": False, "failSwapOn": False, "oomScoreAdj": 0, "maxOpenFiles": 20000, "resolvConf": "",
            "clusterDNS": [DNS], "clusterDomain": "cluster.local", "imageGCHighThresholdPercent": 100,
            "evictionHard": dict.fromkeys(("memory.available", "nodefs.available", "nodefs.inodesFree",
                                           "imagefs.available"), "0%"),
            "volumePluginDir": "/var/lib/volume-plugins", "tlsCertFile": str(self._server[0]),
            "tlsPrivateKeyFile": str(self._server[1]), "authorization": {"mode": "AlwaysAllow"},
            "authentication": {"x509": {"clientCAFile": str(self._ca)}, "webhook": {"enabled": False}},
            "syncFrequency": "5s"})  # how soon a pod sees a changed ConfigMap or Secret
        spawn("kubelet", f"--config={kubelet}", f"--kubeconfig={self._config}", f"--node-ip={NODE}")
        # Any other value of conntrack would size the machine's table.
        proxy = written(self._home / "kube-proxy.json", {
            "apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration", "mode": "iptables",
            "clientConnection": {"kubeconfig": str(self._config)}, "oomScoreAdj": 0,
            "iptables": {"localhostNodePorts": False},
            "conntrack": {"maxPerCore": 0, "min": 0, "tcpEstablishedTimeout": "0s", "tcpCloseWaitTimeout": "0s"}})
        spawn("kube-proxy", f"--config={proxy}")
        eventually(lambda: succeeds("kubectl", "wait", "--for=condition=Ready", "node/node"),
                   "the node is ready", 240, 1)


def add_volumes() -> None:
    """Local volumes, because kubelet applies fsGroup to no hostPath. Each serves one claim."""
    objects: list[dict[str, Any]] = [{
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner",
        "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "volumeBindingMode": "WaitForFirstConsumer"}]
    here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    for number in range(VOLUMES):
        folder = Path(f"/var/lib/volumes/{number}")
        folder.mkdir(parents=True)
        objects.append({
            "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"local-{number}"},
            "spec": {"capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": "local",
                     "local": {"path": str(folder)}, "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}}}})
    subprocess.run(["kubectl", "create", "--filename", "-"], stdout=subprocess.DEVNULL, text=True, check=True,
                   input=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))


if __name__ == "__main__":
    assert os.uname().nodename == "node", "tests/pods/run starts this in namespaces of its own"
    node = Node(Path(sys.argv[1]))
    node.start_control_plane()
    node.start_runtime(sys.argv[2:])
    node.start_kubelet()
    add_volumes()
