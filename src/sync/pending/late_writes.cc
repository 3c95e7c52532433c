#include "sync/pending/late_writes.h"

#include <algorithm>
#include <utility>

#include "cql/types/token.h"
#include "sync/pending/owed_lookup.h"
#include "sync/rows/ring_slice.h"

namespace penumbra::sync {

void LateWrites::expect(Look look, SteadyTime now, std::optional<std::int64_t> on_shadow, bool is_refused) {
    const std::lock_guard lock(mutex_);
    if (expected_.size() >= kMostRows && !look.order.partition_key.empty()) {
        const auto token = cql::murmur3_token(look.order.partition_key);
        look.order = OwedResync{std::move(look.order.keyspace), std::move(look.order.table), {}};
        look.order.range = range_of(slice_of(token));
    }
    auto& expected = expected_[std::move(look)];
    expected = {.since = now,
                .look_at = now + window_,
                .on_shadow = std::max(expected.on_shadow, on_shadow),
                .refused_until = is_refused ? now + window_ : expected.refused_until};
}

std::optional<SteadyTime> LateWrites::refused_until(const Look& rows) const {
    const auto& order = rows.order;
    const std::lock_guard lock(mutex_);
    std::optional<SteadyTime> latest;
    const auto search = [&](const Bytes& partition) {
        for (auto at = expected_.lower_bound({rows.stream, rows.scope, {order.keyspace, order.table, partition}});
             at != expected_.end() && at->first.stream == rows.stream && at->first.scope == rows.scope; ++at) {
            const auto& written = at->first.order;
            if (written.table != order.table || (!order.partition_key.empty() && written.partition_key != partition))
                break;
            if (at->second.refused_until > latest && have_common_rows(written, order))
                latest = at->second.refused_until;
        }
    };
    search({});  // slices of the ring sort before the partitions of their table
    if (!order.partition_key.empty()) search(order.partition_key);
    return latest;
}

std::optional<std::int64_t> LateWrites::newest_on_shadow(const Look& row) const {
    const auto partition_of = [](const Look& look) {
        return Look{look.stream, look.scope, {look.order.keyspace, look.order.table, look.order.partition_key}};
    };
    const auto partition = partition_of(row);
    const std::lock_guard lock(mutex_);
    std::optional<std::int64_t> newest;
    for (auto at = expected_.lower_bound(partition); at != expected_.end() && partition_of(at->first) == partition;
         ++at) {
        const auto& written = at->first.order.clustering;
        if (written.empty() || row.order.clustering.empty() || written == row.order.clustering)
            newest = std::max(newest, at->second.on_shadow);
    }
    return newest;
}

void LateWrites::await_replica(const Look& look, SteadyTime now) {
    const std::lock_guard lock(mutex_);
    if (expected_.size() < kMostRows) expected_.try_emplace(look, Expected{now, now + window_, false, true});
}

void LateWrites::expect_unshadowed(SteadyTime now) {
    const std::lock_guard lock(mutex_);
    unshadowed_until_ = now + window_;
}

bool LateWrites::has_unshadowed(SteadyTime now) const {
    const std::lock_guard lock(mutex_);
    return now < unshadowed_until_;
}

std::vector<LateWrites::Look> LateWrites::due(std::uint8_t stream, SteadyTime now) {
    const std::lock_guard lock(mutex_);
    std::vector<Look> looks;
    for (auto& [look, expected] : expected_) {
        if (look.stream != stream || expected.looking || expected.look_at > now) continue;
        expected.looking = true;
        looks.push_back(look);
    }
    // An order may have become one for more than its row, of which nobody says that it was for this one, too.
    std::erase_if(expected_,
                  [&](const auto& one) { return one.second.looking && now - one.second.since >= kPatience + window_; });
    return looks;
}

void LateWrites::looked(const Look& look, Answered replicas, SteadyTime now) {
    const std::lock_guard lock(mutex_);
    const auto found = expected_.find(look);
    if (found == expected_.end() || !found->second.looking) return;
    if (replicas == Answered::all || now - found->second.since >= kPatience) {
        expected_.erase(found);
        return;
    }
    found->second.looking = false;
    found->second.awaits_replica = true;
    found->second.look_at = now + window_;
}

std::optional<Nanos> LateWrites::uncertain_for(routing::ScopeId scope, SteadyTime now) const {
    const std::lock_guard lock(mutex_);
    std::optional<Nanos> longest;
    for (const auto& [look, expected] : expected_) {
        // A resync of counters takes seconds, and a switch that starts during one holds its clients until it fails.
        // The window bounds the wait, because a resync that was merged into a wider one reports no end.
        const bool is_open = expected.looking ? now - expected.look_at < window_ : !expected.awaits_replica;
        if (look.scope == scope && is_open) longest = std::max(longest.value_or(Nanos(0)), expected.look_at - now);
    }
    return longest;
}

void LateWrites::forget(routing::ScopeId scope) {
    const std::lock_guard lock(mutex_);
    std::erase_if(expected_, [scope](const auto& one) { return one.first.scope == scope; });
}

std::vector<LateWrites::Look> LateWrites::all() const {
    const std::lock_guard lock(mutex_);
    std::vector<Look> looks;
    looks.reserve(expected_.size());
    for (const auto& [look, expected] : expected_) looks.push_back(look);
    return looks;
}

}  // namespace penumbra::sync
