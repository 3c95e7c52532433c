#pragma once

#include <functional>
#include <set>
#include <vector>

#include "control/readiness/cluster_probe.h"
#include "routing/closures.h"

namespace penumbra::control {

/// Finds the views that a cluster has not built, since a read of one would miss rows. The same holds for ScyllaDB's
/// indexes, which are views. Cassandra refuses reads by an unfinished index itself. Lives on the control shard.
class BuildWatch {
  public:
    BuildWatch(routing::Side side, ClusterProbe& probe) : side_(side), probe_(probe) {}

    /// `wanted` is the cluster's schema with the views and indexes that are still to be created. `matters` selects
    /// their base tables. What is in `closed` stays closed until the nodes report it as built.
    Task<std::vector<routing::ClosedTable>> unbuilt(cql::SchemaPtr wanted,
                                                    std::function<bool(const cql::Table&)> matters,
                                                    std::vector<routing::ClosedTable> closed, Deadline by);

  private:
    struct Object {
        Derived kind = Derived::view;
        std::string name;
        bool exists = false;
        routing::ClosedTable closure;
    };

    std::vector<Object> objects_of(const cql::Schema& wanted, const cql::Table& table) const;

    const routing::Side side_;
    ClusterProbe& probe_;
    cql::SchemaPtr schema_;
    std::set<routing::ClosedTable> built_;  ///< under `schema_`
};

}  // namespace penumbra::control
