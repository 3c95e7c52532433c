"""The CustomResourceDefinitions for the objects of the chart and of `penumbra convert`.

The definitions of cass-operator and scylla-operator are built from their field lists in crd-fields.txt, so the API
server checks field names but not value types. PENUMBRA_OPERATOR_CRDS names a directory with the operators' own
definitions to use instead, in their installed form: cass-operator's base file declares `spec.config` as a string, and
its installation patches that.
"""

from __future__ import annotations

import json
import os
from pathlib import Path
from typing import Any

from penumbra_tools.go_programs import module

FIELD_LISTS = Path(__file__).resolve().parents[2] / "src/kube/tests/data/crd-fields.txt"

CHART_DEFINITIONS = {
    "github.com/prometheus-operator/prometheus-operator@v0.96.0": [
        "example/prometheus-operator-crd/monitoring.coreos.com_servicemonitors.yaml",
        "example/prometheus-operator-crd/monitoring.coreos.com_prometheusrules.yaml"],
    "github.com/cert-manager/cert-manager@v1.22.0": ["deploy/crds/cert-manager.io_certificates.yaml"],
}

# Kind: API version, scope and the type of its spec.
KINDS = {
    "CassandraDatacenter": ("cassandra.datastax.com/v1beta1", "Namespaced", "CassandraDatacenterSpec"),
    "ScyllaCluster": ("scylla.scylladb.com/v1", "Namespaced", "ScyllaClusterSpec"),
    "NodeConfig": ("scylla.scylladb.com/v1alpha1", "Cluster", "NodeConfigSpec"),
    "ScyllaDBMonitoring": ("scylla.scylladb.com/v1alpha1", "Namespaced", "MonitoringSpec"),
}

# The fields whose own type has a field list. Any other field accepts any value.
NESTED = {
    "CassandraDatacenterSpec": {"racks": "[]CassandraRack", "users": "[]CassandraUser",
                                "storageConfig": "StorageConfig", "networking": "NetworkingConfig"},
    "StorageConfig": {"additionalVolumes": "[]AdditionalVolume"},
    "ScyllaClusterSpec": {"datacenter": "ScyllaDatacenter", "repairs": "[]RepairTask", "backups": "[]BackupTask",
                          "network": "Network", "exposeOptions": "ExposeOptions"},
    "ScyllaDatacenter": {"racks": "[]ScyllaRack"},
    "ScyllaRack": {"storage": "RackStorage", "placement": "Placement"},
    "ExposeOptions": {"nodeService": "NodeServiceTemplate", "broadcastOptions": "NodeBroadcastOptions"},
    "NodeBroadcastOptions": {"nodes": "BroadcastOptions", "clients": "BroadcastOptions"},
    "NodeConfigSpec": {"placement": "NodeConfigPlacement", "localDiskSetup": "LocalDiskSetup"},
    "LocalDiskSetup": {"raids": "[]Raid", "filesystems": "[]Filesystem", "mounts": "[]DiskMount"},
}


def all_definitions() -> str:
    """One YAML stream."""
    texts = [(module(owner) / file).read_text() for owner, files in CHART_DEFINITIONS.items() for file in files]
    if directory := os.environ.get("PENUMBRA_OPERATOR_CRDS"):
        texts += [file.read_text() for file in sorted(Path(directory).glob("*.yaml"))]
    else:
        lines = (line.partition(":") for line in FIELD_LISTS.read_text().splitlines() if not line.startswith("#"))
        fields = {name: names.split() for name, _, names in lines}
        texts += [json.dumps(_definition(kind, fields)) for kind in KINDS]
    return "\n---\n".join(texts)


def _definition(kind: str, fields: dict[str, list[str]]) -> dict[str, Any]:
    api_version, scope, spec = KINDS[kind]
    group, version = api_version.split("/")
    plural = f"{kind.lower()}s"
    schema = {"type": "object", "properties": {"spec": _schema(spec, fields)}}
    return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": f"{plural}.{group}"},
            "spec": {"group": group, "scope": scope, "names": {"kind": kind, "plural": plural},
                     "versions": [{"name": version, "served": True, "storage": True,
                                   "schema": {"openAPIV3Schema": schema}}]}}


def _schema(name: str | None, fields: dict[str, list[str]]) -> dict[str, Any]:
    if name is None:
        return {"x-kubernetes-preserve-unknown-fields": True}
    if name.startswith("[]"):
        return {"type": "array", "items": _schema(name[2:], fields)}
    nested = NESTED.get(name, {})
    return {"type": "object", "properties": {field: _schema(nested.get(field), fields) for field in fields[name]}}
