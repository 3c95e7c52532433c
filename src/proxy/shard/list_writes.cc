#include "proxy/shard/list_writes.h"

#include <algorithm>

namespace penumbra::proxy {

bool ListWrites::begin(cql::Token partition) {
    auto& stripe = stripe_of(partition);
    const std::lock_guard lock(stripe.mutex);
    const bool overlaps = std::ranges::find(stripe.partitions, partition) != stripe.partitions.end();
    stripe.partitions.push_back(partition);
    return overlaps;
}

void ListWrites::end(cql::Token partition) {
    auto& stripe = stripe_of(partition);
    const std::lock_guard lock(stripe.mutex);
    stripe.partitions.erase(std::ranges::find(stripe.partitions, partition));
}

}  // namespace penumbra::proxy
