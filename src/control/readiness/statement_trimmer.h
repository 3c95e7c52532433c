#pragma once

#include "control/readiness/cluster_probe.h"
#include "proxy/stats/usage.h"
#include "runtime/async.h"
#include "runtime/gate.h"

namespace penumbra::control {

/// Makes room in a Usage that has more than Capacities::statement_shapes. It prepares the oldest statements on both
/// clusters, and drops those that the clusters treat alike. Below that capacity it sends nothing. Control shard.
class StatementTrimmer {
  public:
    StatementTrimmer(proxy::Usage& usage, ClusterProbe& source, ClusterProbe& target)
        : usage_(usage), source_(source), target_(target) {}

    void start() { gate_.spawn(run()); }
    Task<void> stop();
    /// Checks the present surplus once. Returns false if it had none that is due, or if a cluster did not answer.
    Task<bool> trim();

  private:
    Task<void> run();
    Task<Result<proxy::Usage::Verdict>> verdict_of(proxy::UsedStatementPtr statement);

    proxy::Usage& usage_;
    ClusterProbe& source_;
    ClusterProbe& target_;
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::control
