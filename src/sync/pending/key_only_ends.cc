#include "sync/pending/key_only_ends.h"

#include <algorithm>

#include "cql/types/token.h"

namespace penumbra::sync {

namespace {

/// Seconds for which an end is of use after it: clusters and we may count differently, and a resync may wait for it.
constexpr std::int64_t kKept = 60;

}  // namespace

bool KeyOnlyEnds::add(const OwedResync& row, std::optional<std::int64_t> timestamp, std::int64_t now_seconds) {
    const End end{cql::murmur3_token(row.partition_key), row.expires, timestamp};
    const std::scoped_lock lock(mutex_);
    Place place{row.keyspace, row.table, row.partition_key, row.clustering};
    const auto known = ends_.find(place);
    if (known != ends_.end()) {
        const auto& before = known->second;
        if (timestamp || (before.expires != 0 && before.expires + kKept < now_seconds)) known->second = end;
        return true;
    }
    if (ends_.size() >= most_ && now_seconds != dropped_at_) drop_ended(now_seconds);
    // Rows without a TTL leave half of the room to the others.
    if (ends_.size() >= (row.expires == 0 ? (most_ + 1) / 2 : most_)) {
        count_exceeded(Capacity::row_marker_expiries);
        return row.expires == 0;
    }
    ends_.emplace(std::move(place), end);
    size_ = ends_.size();
    return true;
}

std::vector<KeyOnlyEnds::Insert> KeyOnlyEnds::unsent(const OwedResync& rows) const {
    std::vector<Insert> inserts;
    const auto range = rows.range.value_or(TokenRange{});
    const std::scoped_lock lock(mutex_);
    for (auto next = ends_.lower_bound({rows.keyspace, rows.table, {}, {}}); next != ends_.end(); ++next) {
        const auto& [keyspace, table, partition, clustering] = next->first;
        const auto& end = next->second;
        if (keyspace != rows.keyspace || table != rows.table) break;
        if (!end.unsent_timestamp || !range.contains(end.token)) continue;
        auto& insert = inserts.emplace_back(Insert{{}, *end.unsent_timestamp, end.expires});
        insert.key.token = end.token;
        insert.key.partition = partition;
        insert.key.clustering = clustering;
    }
    return inserts;
}

bool KeyOnlyEnds::has_unsent_ttls(std::int64_t now_seconds) const {
    const std::scoped_lock lock(mutex_);
    return std::ranges::any_of(
        ends_, [=](const auto& one) { return one.second.unsent_timestamp && one.second.expires > now_seconds; });
}

void KeyOnlyEnds::mark_sent(const OwedResync& rows, std::span<const Insert> sent) {
    const std::scoped_lock lock(mutex_);
    for (const auto& one : sent) {
        const auto known = ends_.find({rows.keyspace, rows.table, one.key.partition, one.key.clustering});
        if (known == ends_.end() || known->second.unsent_timestamp != one.timestamp) continue;
        known->second.unsent_timestamp.reset();
        if (known->second.expires == 0) ends_.erase(known);
    }
    size_ = ends_.size();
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
    std::erase_if(ends_,
                  [&](const auto& end) { return end.second.expires != 0 && end.second.expires + kKept < now_seconds; });
    size_ = ends_.size();
}

void KeyOnlyEnds::forget(const OwedResync& row) {
    const std::scoped_lock lock(mutex_);
    ends_.erase({row.keyspace, row.table, row.partition_key, row.clustering});
    size_ = ends_.size();
}

std::int64_t KeyOnlyEnds::of(const std::string& keyspace, const std::string& table, const RowKey& key) const {
    if (is_empty()) return 0;
    const std::scoped_lock lock(mutex_);
    const auto known = ends_.find({keyspace, table, key.partition, key.clustering});
    return known == ends_.end() ? 0 : known->second.expires;
}

}  // namespace penumbra::sync
