#pragma once

#include <string>
#include <string_view>
#include <variant>

#include "sim/cluster/state/replica_access.h"

namespace penumbra::sim {

struct UsedKeyspace {
    std::string name;
};
/// A ResultSet without columns stands for the protocol's VOID.
using Answer = std::variant<ResultSet, UsedKeyspace, SchemaEvent>;

struct Reply {
    Result<Answer> answer;
    cql::ErrorDetail detail = {};  ///< of a failure; may point into the plan
    Nanos delay{};                 ///< the client gets the reply this much later
};

/// The parts of a client's request besides its statements.
struct Request {
    std::size_t node = 0;
    Endpoint client = {};
    cql::Consistency consistency = cql::Consistency::one;
    cql::Consistency serial_consistency = cql::Consistency::serial;
    Options options = {};   ///< the coordinator sets `now`
    std::string user = {};  ///< the name of an auth::Actor
};

/// Runs a client's statement on the node that received it.
Reply coordinate(ClusterState& cluster, const Plan& plan, Request request);
/// The same for a BATCH message. `text` is what the observer sees.
Reply coordinate(ClusterState& cluster, const WriteRequest& batch, std::string_view text, Request request);

/// Runs a statement as a superuser on all replicas, whatever their faults.
Result<Answer> run_directly(ClusterState& cluster, const Plan& plan);
/// Runs a SELECT and leaves no trace. System tables are those of `node`.
Result<ResultSet> inspect(ClusterState& cluster, const Plan& plan, std::size_t node, Storage& storage);

}  // namespace penumbra::sim
