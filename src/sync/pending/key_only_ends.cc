#include "sync/pending/key_only_ends.h"

#include <algorithm>

namespace penumbra::sync {

namespace {

/// Seconds for which an end is of use after it: clusters and we may count differently, and a resync may wait for it.
constexpr std::int64_t kKept = 60;

}  // namespace

bool KeyOnlyEnds::add(const OwedResync& row, Sure sure, std::int64_t now_seconds) {
    const std::scoped_lock lock(mutex_);
    Place place{row.keyspace, row.table, row.partition_key, row.clustering};
    const auto known = ends_.find(place);
    if (known != ends_.end()) {
        if (sure == Sure::yes || known->second + kKept < now_seconds) known->second = row.expires;
        return true;
    }
    if (ends_.size() >= most_ && now_seconds != dropped_at_) drop_ended(now_seconds);
    if (ends_.size() >= most_) {
        if (row.expires != 0) count_exceeded(Capacity::row_marker_expiries);
        return row.expires == 0;
    }
    ends_.emplace(std::move(place), row.expires);
    size_ = ends_.size();
    return true;
}

void KeyOnlyEnds::lose(routing::ScopeId scope) {
    const std::scoped_lock lock(mutex_);
    ++losses_[scope];
}

std::uint64_t KeyOnlyEnds::lost(routing::ScopeId scope) const {
    const std::scoped_lock lock(mutex_);
    const auto found = losses_.find(scope);
    return found == losses_.end() ? 0 : found->second;
}

void KeyOnlyEnds::forget_losses(routing::ScopeId scope) {
    const std::scoped_lock lock(mutex_);
    losses_.erase(scope);
}

void KeyOnlyEnds::drop_ended(std::int64_t now_seconds) {
    dropped_at_ = now_seconds;
    std::erase_if(ends_, [&](const auto& end) { return end.second + kKept < now_seconds; });
}

void KeyOnlyEnds::forget(const OwedResync& rows) {
    const std::scoped_lock lock(mutex_);
    const auto is_one_of_them = [&](const Place& place) {
        const auto& [keyspace, table, partition, clustering] = place;
        return keyspace == rows.keyspace && table == rows.table &&
               (rows.partition_key.empty() || partition == rows.partition_key) &&
               (rows.clustering.empty() || clustering == rows.clustering);
    };
    auto next = ends_.lower_bound({rows.keyspace, rows.table, rows.partition_key, rows.clustering});
    while (next != ends_.end() && is_one_of_them(next->first)) next = ends_.erase(next);
    size_ = ends_.size();
}

std::int64_t KeyOnlyEnds::of(const std::string& keyspace, const std::string& table, const RowKey& key) const {
    if (is_empty()) return 0;
    const std::scoped_lock lock(mutex_);
    const auto known = ends_.find({keyspace, table, key.partition, key.clustering});
    return known == ends_.end() ? 0 : known->second;
}

}  // namespace penumbra::sync
