#pragma once

#include <string>
#include <vector>

namespace penumbra::kube {

/// What scylla-operator puts together to `cluster-datacenter-rack` for a StatefulSet, and with a number for a pod.
struct ClusterNames {
    std::string cluster;
    std::string datacenter;
    std::vector<std::string> racks;

    /// The nearest names that the API server takes, alone and joined: racks are numbered before the cluster's name is
    /// cut, and that before the datacenter's, which keyspaces name.
    ClusterNames fitted() const;
    std::size_t longest_joined() const;
};

}  // namespace penumbra::kube
