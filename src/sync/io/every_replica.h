#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "base/clock.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "sync/guard/guarded_session.h"

namespace penumbra::sync {

/// Makes a copy or verify read every local replica of one cluster, because a row may be on only one of them. CQL has
/// no such level, so the reads are at ALL.
struct EveryReplica {
    routing::Side side = routing::Side::source;
    /// If a replica stays away, the job fails. Otherwise it reads a quorum, and counts Report::quorum_reads.
    bool is_required = false;
    /// Each keyspace has three replicas, all of them local. THREE then replaces an ALL that the cluster refuses.
    bool are_three = false;
    /// No read asks for every replica before this time. All splits of the job share it.
    std::shared_ptr<std::atomic<SteadyTime>> away_until = std::make_shared<std::atomic<SteadyTime>>();
};

/// Empty if a local quorum is every local replica of the scope's tables. `cluster` is that of `side`.
std::optional<EveryReplica> plan_every_replica(const GuardedSession& cluster, routing::Side side,
                                               const routing::Scope& scope, const routing::TenantColumns& columns);

}  // namespace penumbra::sync
