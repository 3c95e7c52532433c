#pragma once

#include <map>
#include <string_view>

#include "cql/protocol/md5.h"
#include "sim/cluster/state/cluster_state.h"

namespace penumbra::sim {

/// The prepared statements of one node's process.
class PreparedStatements {
  public:
    explicit PreparedStatements(ClusterState& cluster) : cluster_(cluster) {}

    /// Returns the id that Cassandra gives the statement.
    cql::Md5 add(const PlanPtr& plan);
    /// Null if the statement is unknown, or if a change of the schema has evicted it.
    PlanPtr find(BytesView id);

  private:
    ClusterState& cluster_;
    std::map<cql::Md5, PlanPtr> plans_;
};

}  // namespace penumbra::sim
