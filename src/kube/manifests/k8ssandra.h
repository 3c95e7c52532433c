#pragma once

#include <vector>

#include "kube/yaml/yaml.h"

namespace penumbra::kube {

/// The objects that k8ssandra-operator makes of a K8ssandraCluster and that a conversion reads: a CassandraDatacenter
/// per datacenter, and a MedusaConfiguration when the cluster says where backups go. What has no place in them is said
/// in `out`.
std::vector<Node> expand_k8ssandra_cluster(const Node& cluster, Diagnostics& out);

}  // namespace penumbra::kube
