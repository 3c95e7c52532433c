#include "sync/replay/effect_queue.h"

#include <algorithm>

namespace penumbra::sync {

void EffectQueue::add(journal::EntryId id, const OwedResync& rows) {
    partitions_[{rows.keyspace, rows.table, rows.partition_key}].push_back({id, rows.clustering});
}

std::vector<journal::EntryId> EffectQueue::resynced(std::span<const journal::EntryId> ids, const OwedResync& rows) {
    auto& entries = partitions_[{rows.keyspace, rows.table, rows.partition_key}];
    std::vector<journal::EntryId> ready;
    for (const auto id : ids) {
        const auto found = std::ranges::lower_bound(entries, id, {}, &Entry::id);
        if (found != entries.end() && found->id == id) {
            found->is_resynced = true;
        } else {
            ready.push_back(id);  // it has no effect
        }
    }
    std::vector<Entry> kept;
    for (auto& entry : entries) {
        const auto overlaps = [&](const Entry& older) {
            return older.row.empty() || entry.row.empty() || older.row == entry.row;
        };
        if (entry.is_resynced && std::ranges::none_of(kept, overlaps)) {
            ready.push_back(entry.id);
        } else {
            kept.push_back(std::move(entry));
        }
    }
    entries = std::move(kept);
    return ready;
}

}  // namespace penumbra::sync
