#pragma once

#include <set>

#include "control/coordinator_options.h"
#include "control/failover/dependencies.h"
#include "control/model/workflow.h"

namespace penumbra::control {

/// Gives the cluster that is about to be the primary, or to be alone, all that clients have written or read. It serves
/// one change of phase, on the control shard.
///
/// Most of the work happens in catch_up(), while clients go on. The hold that follows has a short budget. If that does
/// not suffice, the caller releases the clients and makes the next attempt.
class SwitchDrain {
  public:
    /// After `stop`, catch_up() waits no longer for the replay, and the next attempt is the last.
    SwitchDrain(const CoordinatorOptions& options, const Surroundings& surroundings, StopSignal& stop,
                routing::ScopeId scope, Move move, bool force);

    /// Waits for the writes that are in flight or pending, in rounds that get shorter. If a write outlasts the whole
    /// patience, the next attempt is the last.
    Task<void> catch_up();
    /// Holds the scope. On failure nothing is held.
    Task<Status> hold(Deadline by);
    /// Requires the hold, which ends at `by`.
    Task<Status> finish(Deadline by);
    /// Returns false if neither hold() nor finish() has run out of time, or if that was the last attempt.
    bool next_attempt();
    /// Call it after the last attempt.
    Task<void> end();

  private:
    bool has_pending_from(WallMicros time) const;
    Task<void> await_pending();
    /// Returns false at the deadline.
    Task<bool> await_batches(Deadline by);
    Task<void> await_list_batches();
    bool has_pending_for(Nanos age) const;
    Task<void> defer_counters();
    Task<void> refuse_counters();
    /// Returns the number of resyncs that it has appended.
    Task<Result<std::size_t>> resync_late_rows();
    std::uint64_t rejected() const;
    Nanos budget() const;
    Task<Status> hand_over(Deadline by);
    Task<void> restart_late_reads();
    Task<Status> await_replay(Deadline by);

    const CoordinatorOptions& options_;
    const Surroundings& surroundings_;
    sync::FollowUps& follow_ups_ = surroundings_.owed.follow_ups();
    StopSignal& stop_;
    const routing::ScopeId scope_;
    const Move move_;
    const bool force_;
    const std::uint64_t rejected_before_;
    Deadline patience_;
    int attempt_;
    std::set<sync::Rows> resynced_;  ///< late rows; only a request that touches `watched_` can have read more of them
    sync::WatchedRowsPtr watched_;
    proxy::CatchUpMode mode_;
    bool has_awaited_list_batch_ = false;
    bool is_stuck_ = false;
    bool has_timed_out_ = false;
};

}  // namespace penumbra::control
