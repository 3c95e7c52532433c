#pragma once

#include <array>
#include <deque>
#include <map>
#include <optional>
#include <tuple>

#include "sync/replay/options.h"
#include "sync/replay/queue.h"

namespace penumbra::sync {

/// Coalesces resyncs. One item at a time claims some rows, and its result counts for all items with the same rows that
/// were pending when it began. The work therefore grows with the rows that were written, and not with the writes.
///
/// A statement that is resynced instead claims only for itself. Other resyncs wait for it, so it must not wait for
/// them. Provisional resyncs coalesce only with each other, and wait for no final one. One shard.
class Claims {
  public:
    Claims(const ReplayContext& context, Queue& queue) : context_(context), queue_(queue) {}

    /// Another item that has claimed the same rows.
    std::optional<journal::EntryId> claimant(const QueuedItem& queued) const;
    bool is_held_by(const QueuedItem& queued) const;
    /// Also takes the item's ResyncMark.
    void claim(const QueuedPtr& queued);
    void release(const QueuedItem& queued);
    /// Gives the result of the item's comparison to the items that it stands for.
    void share_result(const QueuedItem& resynced);
    /// The same for an item that was spilled during that comparison.
    void admit(QueuedItem& loaded) const;
    /// Call it when nothing is pending.
    void forget_results();

  private:
    struct ByRows {
        bool operator()(const ItemPtr& one, const ItemPtr& other) const {
            return std::tie(one->entry.scope, one->rows) < std::tie(other->entry.scope, other->rows);
        }
    };
    using Results = std::map<ItemPtr, journal::EntryId, ByRows>;  ///< with ResyncMark::released_below

    void remember(const QueuedItem& resynced);

    const ReplayContext& context_;
    Queue& queue_;
    std::array<std::map<ItemPtr, const QueuedItem*, ByRows>, 2> holders_;  ///< by ResyncMark::is_provisional
    Results results_;
    std::deque<Results::iterator> result_order_;  ///< oldest first
};

}  // namespace penumbra::sync
