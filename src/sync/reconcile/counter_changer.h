#pragma once

#include <cstdint>
#include <vector>

#include "sync/io/work.h"
#include "sync/rows/row_writes.h"

namespace penumbra::sync {

/// What has to be added to `there` to make it `wanted`. Counters wrap around on both kinds of server, so that this is
/// right where the difference of the two is more than a bigint holds.
constexpr std::int64_t counter_delta(std::int64_t wanted, std::int64_t there) {
    return static_cast<std::int64_t>(static_cast<std::uint64_t>(wanted) - static_cast<std::uint64_t>(there));
}

/// Adds to the shadow's counters of one row, once. A ScyllaDB gets a counter shard, which may be sent until it is
/// there; a Cassandra, and a ScyllaDB that refuses that, an increment, which is not sent again once it may have been
/// counted. All three outlive the task.
Task<Status> add_to_counters(Work* work, ShapePtr shape, const RowKey* key, const std::vector<CounterChange>* changes);

}  // namespace penumbra::sync
