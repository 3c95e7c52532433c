#pragma once

#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "control/model/workflow.h"
#include "control/readiness/cluster_probe.h"
#include "proxy/stats/usage.h"

namespace penumbra::control {

/// The gate indexes_built for switches to one cluster. A finished build is remembered until the schema changes.
///
/// A silent node of the target's local data centre closes the gate. Other silent nodes are only named: the proxy may
/// have no route to another data centre, and the way back to the source must stay open. Control shard.
class IndexGate {
  public:
    IndexGate(routing::Side side, ClusterProbe& next) : side_(side), next_(next) {}

    Task<GateResult> judge(std::set<proxy::UsedTable> tables, Deadline by);

  private:
    using Object = std::tuple<Derived, std::string, std::string>;  ///< kind, keyspace and name
    struct Findings {
        std::vector<std::string> unbuilt;
        std::vector<std::string> unchecked;
    };

    std::set<Object> objects_of(const std::set<proxy::UsedTable>& tables) const;
    void take_answers(Derived kind, const std::vector<NodeBuilds>& nodes, std::set<Object>& objects,
                      Findings& findings) const;

    const routing::Side side_;
    ClusterProbe& next_;
    cql::SchemaPtr schema_;  ///< under which built_ holds
    std::set<Object> built_;
};

}  // namespace penumbra::control
