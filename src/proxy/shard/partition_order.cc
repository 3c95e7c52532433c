#include "proxy/shard/partition_order.h"

#include <algorithm>

#include "base/assert.h"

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
    auto& floor = floors_[slot(token)];
    auto before = floor.load();
    while (!floor.compare_exchange_weak(before, std::max(before + 1, timestamp))) {
    }
    return std::max(before + 1, timestamp);
}

}  // namespace penumbra::proxy
