#include "proxy/shard/partition_order.h"

#include <algorithm>

#include "base/assert.h"
#include "proxy/shard/timestamps.h"

namespace penumbra::proxy {

bool PartitionOrder::acquire(const Key& key, Job granted) {
    auto& stripe = stripe_of(key);
    const std::lock_guard lock(stripe.mutex);
    const auto taken = std::ranges::find(stripe.turns, key, &Turn::key);
    if (taken == stripe.turns.end()) {
        stripe.turns.emplace_back().key = key;
        return true;
    }
    taken->waiters.emplace_back(&Shard::here(), std::move(granted));
    return false;
}

void PartitionOrder::release(const Key& key) {
    auto& stripe = stripe_of(key);
    const std::lock_guard lock(stripe.mutex);
    const auto taken = std::ranges::find(stripe.turns, key, &Turn::key);
    ASSERT(taken != stripe.turns.end());
    if (taken->waiters.empty()) {
        stripe.turns.erase(taken);
        return;
    }
    auto& next = taken->waiters.front();
    next.first->post(std::move(next.second));
    taken->waiters.pop_front();
}

std::int64_t PartitionOrder::raise(cql::Token token, std::int64_t timestamp) {
    // A right floor is ahead of the clock by at most the timestamps' lead and the skew of a ballot.
    constexpr auto kMostAhead = Timestamps::kMostAhead + Micros(Seconds(2)).count();
    const auto above = [timestamp](std::int64_t before) {
        if (before > timestamp + kMostAhead) [[unlikely]] {
            const auto now = Shard::here().clock().wall_micros();
            if (before > now + kMostAhead) return std::max(now, timestamp);
        }
        return std::max(before + 1, timestamp);
    };
    auto& floor = floors_[slot(token)];
    auto before = floor.load();
    auto raised = above(before);
    while (!floor.compare_exchange_weak(before, raised)) raised = above(before);
    return raised;
}

}  // namespace penumbra::proxy
