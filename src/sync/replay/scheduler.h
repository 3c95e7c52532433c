#pragma once

#include <array>
#include <deque>
#include <map>
#include <set>
#include <utility>

#include "sync/replay/queue.h"

namespace penumbra::sync {

/// Chooses among the items that are ready for a step on a cluster. Scopes take turns, and the oldest item of a scope
/// goes first. A scope pauses while its steps fail, because its keyspace may be all that is down. One shard.
class Scheduler {
  public:
    /// An item that has failed before waits in a lane of its own, so it delays no other.
    enum class Lane : std::uint8_t { fresh, retry, range };

    explicit Scheduler(const RetryPolicy& policy) : policy_(policy) {}

    void add(const QueuedPtr& queued, Lane lane);
    /// Null if nothing may run. Lane::range is skipped while the scope has `max_ranges` of them.
    QueuedPtr next(SteadyTime now, std::size_t max_ranges);
    /// The end of the first pause.
    SteadyTime next_due() const { return pauses_.empty() ? SteadyTime::max() : pauses_.begin()->first; }

    void range_began(routing::ScopeId scope) { ++scopes_[scope].ranges; }
    void range_ended(routing::ScopeId scope);
    void succeeded(routing::ScopeId scope, SteadyTime now);
    /// Returns whether a pause begins.
    bool failed(routing::ScopeId scope, Lane lane, SteadyTime now);

  private:
    struct ScopeLanes {
        std::array<std::map<journal::EntryId, QueuedPtr>, 3> items;
        std::array<bool, 3> has_turn = {};
        std::array<SteadyTime, 3> paused_until = {};
        Nanos pause{0};
        SteadyTime succeeded_at = {};
        std::size_t ranges = 0;
    };

    void give_turns(routing::ScopeId scope);

    const RetryPolicy& policy_;
    std::map<routing::ScopeId, ScopeLanes> scopes_;
    std::deque<std::pair<routing::ScopeId, std::size_t>> turns_;  ///< with a Lane
    std::set<std::pair<SteadyTime, routing::ScopeId>> pauses_;
};

}  // namespace penumbra::sync
