#pragma once

#include "control/model/surroundings.h"

namespace penumbra::control {

/// Whether the cluster is seen to have no row of the scope. False also if it does not answer in time, or if a table
/// has more than `max_keys` partitions of other tenants. 0 sets no such limit.
Task<bool> is_seen_empty(ClusterView* cluster, routing::Scope scope, routing::TenantColumns columns, Deadline by,
                         std::size_t max_keys = 0);

}  // namespace penumbra::control
