#pragma once

#include <cstddef>

#include "sim/cluster/state/cluster_state.h"

namespace penumbra::sim {

/// The rows of a system table outside the schema, as one node has them. size_estimates is empty, as it is on a real
/// node for five minutes after a table is created.
Replica node_rows(const Table& table, const ClusterState& cluster, std::size_t node);

}  // namespace penumbra::sim
