#pragma once

#include <set>

#include "runtime/gate.h"
#include "sync/replay/options.h"
#include "sync/replay/queue.h"

namespace penumbra::sync {

/// Carries out Action::drain. Afterwards, each write of an item's rows that the primary had before its claim is on the
/// shadow, or in the journal below QueuedItem::barrier.
///
/// The items of one interval share a wait for all writes of their scope, which is one message to each shard. If a write
/// is slow, each item waits only for the writes of its own rows. One shard.
class Drainer {
  public:
    /// `woken` is notified when the queue has items to check.
    Drainer(const ReplayContext& context, Queue& queue, Gate& tasks, StopSignal& stop, const Notifier& woken)
        : context_(context), queue_(queue), tasks_(tasks), stop_(stop), woken_(woken) {}

    void add(const QueuedPtr& queued);

  private:
    Task<void> drain_scope(routing::ScopeId scope);
    Task<void> drain_rows(QueuedPtr queued, std::uint64_t claim);
    /// `claim` is the ResyncMark::tick that the item had when the drain began.
    void finish(const QueuedPtr& queued, std::uint64_t claim, bool is_drained);

    const ReplayContext& context_;
    Queue& queue_;
    Gate& tasks_;
    StopSignal& stop_;
    const Notifier& woken_;
    std::set<routing::ScopeId> gathering_;
};

}  // namespace penumbra::sync
