#pragma once

#include <cstdint>
#include <string>
#include <unordered_set>
#include <vector>

#include "control/model/workflow.h"
#include "control/readiness/cluster_probe.h"
#include "proxy/stats/usage.h"

namespace penumbra::control {

/// ScyllaDB prepares INSERT JSON with a condition and ignores the condition, so the proxy refuses it.
bool ignores_condition(const proxy::UsedStatement& statement, const cql::Schema& source, const cql::Schema& target);

/// Describes the first result column or JSON key of the statement that `next` names otherwise than `current`. Empty if
/// there is none.
Task<Result<std::string>> renamed_column(std::string text, ClusterProbe* next, ClusterProbe* current, Deadline by);

/// The gate statements_ready for switches to one cluster. It prepares each statement shape there, once for each version
/// of its keyspace and of the cluster's guardrails. Control shard.
class StatementGate {
  public:
    static constexpr std::size_t kAtOnce = 32;

    StatementGate(routing::Side side, ClusterProbe& next, ClusterProbe& current)
        : side_(side), next_(next), current_(current) {}

    /// `guardrails` is Guardrails::version().
    Task<GateResult> judge(std::vector<proxy::UsedStatementPtr> statements, std::uint64_t guardrails, Deadline by);

  private:
    /// Empty: the switch changes nothing for it.
    Task<std::string> problem_of(proxy::UsedStatementPtr statement, Deadline by);

    const routing::Side side_;
    ClusterProbe& next_;
    ClusterProbe& current_;
    // accepted_ holds under these two.
    cql::SchemaPtr schema_;
    std::uint64_t guardrails_ = 0;
    std::unordered_set<proxy::UsedStatementPtr> accepted_;
};

}  // namespace penumbra::control
