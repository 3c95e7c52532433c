#pragma once

#include <filesystem>
#include <string>

#include "cluster/cluster.h"

namespace penumbra::app {

/// The content of a cluster's file `nodes-*`: its contact points, and then the address and host id of each local node.
/// A route that leads to that node alone follows, with its server name.
std::string nodes_text(const std::vector<HostPort>& contact_points, const cluster::Topology& topology);
std::filesystem::path nodes_file(const std::filesystem::path& directory, std::string_view cluster);

/// The nodes of that file. Null if it has none, or if the operator has changed the contact points since, because the
/// new ones may be meant to lead to another cluster.
cluster::TopologyPtr remembered_nodes(const std::filesystem::path& file, const std::vector<HostPort>& contact_points);

}  // namespace penumbra::app
