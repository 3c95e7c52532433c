#pragma once

#include <deque>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "control/failover/dependencies.h"
#include "control/jobs/jobs.h"
#include "control/model/health.h"
#include "control/monitors/table_watch.h"
#include "control/store/book.h"
#include "control/store/takeovers.h"
#include "metrics/exposition.h"

namespace penumbra::control {

/// Collects the facts for health_of(). Lives on the control shard.
class HealthMonitor {
  public:
    HealthMonitor(const Book& book, const Jobs& jobs, const ReplayScopes& replay, const TableWatch& tables,
                  const Takeovers& takeovers, const Surroundings& with, routing::Phase default_phase)
        : book_(book),
          jobs_(jobs),
          replay_(replay),
          tables_(tables),
          takeovers_(takeovers),
          with_(with),
          default_phase_(default_phase) {}

    const FailoverPolicy& failover_policy() const { return policy_; }
    void set_failover_policy(FailoverPolicy policy) { policy_ = policy; }

    /// The rollout whose soak the migration is in or waits for, or 0.
    using SoakOf = std::function<std::uint64_t(const Migration&)>;
    void watch_soaks(SoakOf soak_of) { soak_of_ = std::move(soak_of); }

    Health of(const Migration& migration) const;
    /// Health::sync alone, without the search through the rollouts.
    SyncState sync_of(const Migration& migration) const { return health_of(migration, facts_of(migration)).sync; }
    /// As sync_of(). It also notes whether the shadow is ready, for FailoverOutlook::since.
    SyncState sample(const Migration& migration);
    /// The migrations whose last sample can become wrong without an event: it has found writes at risk, or differences
    /// that a running verify may repair.
    std::set<routing::ScopeId> take_unsteady() { return std::exchange(unsteady_, {}); }
    ClusterState state_of(routing::Side side) const;
    /// Samples the clients' errors, at most once a second.
    Task<void> poll();
    void collect(metrics::MetricWriter& out) const;

  private:
    using Failures = std::map<routing::ScopeId, proxy::ScopeErrors>;

    struct Spell {
        routing::Side shadow = routing::Side::target;
        bool is_ready = false;
        WallMicros since = 0;
    };

    HealthFacts facts_of(const Migration& migration) const;
    FailoverOutlook outlook_of(const Migration& migration, const Health& health) const;
    /// As state_of(), without a pass over all migrations.
    ClusterState observed(routing::Side side) const;

    const Book& book_;
    const Jobs& jobs_;
    const ReplayScopes& replay_;
    const TableWatch& tables_;
    const Takeovers& takeovers_;
    const Surroundings& with_;
    const routing::Phase default_phase_;
    FailoverPolicy policy_;
    SoakOf soak_of_;
    Failures failures_;
    std::deque<Failures> history_;              ///< of the last minute, oldest first
    std::map<routing::ScopeId, Spell> spells_;  ///< of the shadowed migrations, at the last sample
    std::set<routing::ScopeId> unsteady_;
    SteadyTime counted_at_{};
    SteadyTime sampled_at_{};
};

}  // namespace penumbra::control
