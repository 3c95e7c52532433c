"""The chart and the output of `penumbra convert` on a real API server, with strict validation and the Pod Security
level `restricted`."""

import json
import subprocess

import pytest
from apiserver import start_api_server
from chart import CHART, EXAMPLES, ROOT, only, render, render_text
from definitions import all_definitions
from support import NET, binary
from test_chart import VALUES

ONE_ON_ETCD = {**VALUES, "etcd": {"address": "etcd:2379"}}
EVERY_OPTION = {
    **VALUES, "replicas": 2, "ipFamily": "IPv6",
    "etcd": {"address": "etcd:2379", "credentialsSecret": "etcd", "tls": {"caSecret": "ca", "clientSecret": "pair"}},
    "cql": {"advertise": "2001:db8::1,2001:db8::2", "service": {"type": "LoadBalancer", "annotations": {"a": "b"}},
            "allowFrom": [{"podSelector": {"matchLabels": {"app": "shop"}}}]},
    "tls": {"enabled": True, "caSecret": "ca",
            "certManager": {"issuerRef": {"name": "ca"}, "dnsNames": ["*.example.com"], "ipAddresses": ["192.0.2.1"]}},
    "admin": {"tls": {"secretName": "admin", "serverName": "admin.example.com"}},
    "metrics": {name: {"enabled": True} for name in ("serviceMonitor", "rules", "dashboard")},
    "journal": {"storageClassName": "fast"}, "imagePullSecrets": [{"name": "registry"}],
    "extraVolumes": [{"name": "logins", "secret": {"secretName": "logins"}}],
    "extraVolumeMounts": [{"name": "logins", "mountPath": "/penumbra/logins"}],
    "nodeSelector": {"pool": "proxies"}, "tolerations": [{"key": "proxies", "operator": "Exists"}],
    "podLabels": {"team": "db"}, "podAnnotations": {"owner": "db"}, "commonLabels": {"shop": "yes"},
    "workers": {"replicas": 1}, "backup": {"enabled": True}, "serviceAccount": {"create": True},
}

DATACENTER = """\
apiVersion: cassandra.datastax.com/v1beta1
kind: CassandraDatacenter
metadata: {name: dc1, namespace: NAMESPACE}
spec:
  clusterName: shop
  serverType: cassandra
  serverVersion: "4.1.9"
  size: 3
  users: [{secretName: shop-medusa, superuser: true}, {secretName: app, superuser: false}]
  racks:
    - {name: r1, nodeAffinityLabels: {topology.kubernetes.io/zone: us-east-1a}}
    - {name: r2, nodeAffinityLabels: {topology.kubernetes.io/zone: us-east-1b}}
    - {name: r3, nodeAffinityLabels: {topology.kubernetes.io/zone: us-east-1c}}
  tolerations: [{key: db, operator: Exists}]
  additionalLabels: {backed-up: "yes", audited: "n", since: "2019"}
  resources: {requests: {cpu: 3500m, memory: 32Gi}}
  storageConfig:
    cassandraDataVolumeClaimSpec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 500Gi}}}
    additionalVolumes: [{name: certs, mountPath: /certs, volumeSource: {secret: {secretName: certs}}}]
  config: {cassandra-yaml: {read_request_timeout: 5s}}
"""


@pytest.fixture(scope="module")
def api_server(tmp_path_factory):
    with start_api_server(tmp_path_factory.mktemp("apiserver"), f"{NET}.39") as server:
        server.install_definitions(all_definitions())
        yield server


@pytest.fixture
def namespace(api_server):
    return api_server.create_namespace()


def convert(text, *flags):
    done = subprocess.run([binary(), "convert", "-", *flags], input=text, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def upgrade(api_server, namespace, values):
    """No kubelet would run a hook."""
    return api_server.run("helm", "upgrade", "--install", "penumbra", CHART, "--namespace", namespace, "--no-hooks",
                          "--values", "-", text=json.dumps(values))


def install(api_server, namespace, values):
    done = upgrade(api_server, namespace, values)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize("values", [*EXAMPLES, VALUES, EVERY_OPTION, {**EVERY_OPTION, "maintenance": True}],
                         ids=[*(path.stem for path in EXAMPLES), "defaults", "every-option", "maintenance"])
def test_the_chart_and_its_pod_are_accepted(api_server, namespace, values):
    api_server.apply(render_text(values, namespace), "--namespace", namespace)
    api_server.admit_pod(namespace, api_server.get(namespace, "statefulset", "penumbra"))


def test_an_unknown_field_and_an_unrestricted_pod_are_rejected(api_server, namespace):
    stateful_set = only(render(VALUES, namespace), "StatefulSet")
    with pytest.raises(AssertionError, match="replicaz"):
        api_server.apply(json.dumps({**stateful_set, "spec": {**stateful_set["spec"], "replicaz": 1}}),
                         "--namespace", namespace)
    with pytest.raises(AssertionError, match="memberz"):
        api_server.apply(convert(DATACENTER.replace("NAMESPACE", namespace)).replace("members:", "memberz:"))
    del stateful_set["spec"]["template"]["spec"]["securityContext"]
    with pytest.raises(AssertionError, match="violates PodSecurity"):
        api_server.admit_pod(namespace, stateful_set)


def test_an_upgrade_keeps_the_tokens_and_explains_a_new_size(api_server, namespace):
    install(api_server, namespace, VALUES)
    tokens = api_server.get(namespace, "secret", "penumbra-admin")["data"]
    install(api_server, namespace, {**ONE_ON_ETCD, "replicas": 3})
    assert api_server.get(namespace, "secret", "penumbra-admin")["data"] == tokens
    assert "--cascade=orphan" in upgrade(api_server, namespace, {**VALUES, "journal": {"size": "80Gi"}}).stderr


def test_a_converted_datacenter_is_accepted_and_deleting_it_spares_the_source(api_server, namespace):
    source = DATACENTER.replace("NAMESPACE", namespace)
    api_server.apply(source)
    converted = convert(source, "--backup-location", "s3:backups")
    api_server.apply(converted)
    # Applying a Namespace object would remove the labels that it lacks.
    labels = api_server.get(namespace, "namespace", namespace)["metadata"]["labels"]
    assert labels.get("pod-security.kubernetes.io/enforce") == "restricted"

    job = api_server.get(namespace, "job", "shop-roles")
    api_server.admit_pod(namespace, job)
    users = {one["name"]: one["valueFrom"]["secretKeyRef"]["name"]
             for one in job["spec"]["template"]["spec"]["containers"][0]["env"] if one["name"].endswith("_NAME")}
    assert users == {"USER_0_NAME": "shop-superuser", "USER_1_NAME": "app"}

    # The operator copies these fields into pods. Only there does the API server validate their values.
    cluster = api_server.get(namespace, "scyllacluster", "shop")["spec"]
    for rack in cluster["datacenter"]["racks"]:
        affinity = dict(rack["placement"])
        tolerations = affinity.pop("tolerations")
        container = {"name": "scylla", "image": "scylla", "resources": rack["resources"],
                     "volumeMounts": rack["volumeMounts"]}
        pod = {"apiVersion": "v1", "kind": "PodTemplate", "metadata": {"name": rack["name"], "namespace": namespace},
               "template": {"metadata": cluster["podMetadata"],
                            "spec": {"affinity": affinity, "tolerations": tolerations, "volumes": rack["volumes"],
                                     "containers": [container]}}}
        done = api_server.run("kubectl", "create", "--validate=strict", "--filename", "-", text=json.dumps(pod))
        assert done.returncode == 0, done.stderr
    api_server.apply(convert(converted, "--name", "back"))

    api_server.kubectl("delete", "--wait=false", "--filename", "-", text=converted)
    assert api_server.get(namespace, "namespace", namespace)["status"]["phase"] == "Active"
    assert api_server.get(namespace, "cassandradatacenter", "dc1")["spec"]["size"] == 3


def test_a_new_namespace_is_created_with_the_cluster(api_server, namespace):
    converted = convert(DATACENTER.replace("NAMESPACE", namespace), "--namespace", f"{namespace}-new",
                        "--name", "moved", "--scylla-version", "2026.2.0")
    api_server.apply(converted)
    assert api_server.get(f"{namespace}-new", "scyllacluster", "moved")["spec"]["version"] == "2026.2.0"


@pytest.mark.parametrize("sample", ["cassandra-dc1.yaml", "scylla-cluster.yaml"])
def test_the_fixed_samples_and_their_conversions_are_accepted(api_server, namespace, sample):
    fixed = convert((ROOT / "src/kube/tests/data" / sample).read_text(), "--fix", "--check")
    api_server.apply(fixed, "--namespace", namespace)
    api_server.apply(convert(fixed, "--namespace", namespace))
