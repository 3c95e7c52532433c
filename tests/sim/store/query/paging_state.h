#pragma once

#include <cstdint>

#include "sim/store/data/partition.h"

namespace penumbra::sim {

/// The last row of a page, and what remains of the limits.
struct PagingState {
    PartitionKey key;
    Clustering clustering;  ///< empty: the page ended with the whole partition
    std::int32_t remaining = 0;
    std::int32_t remaining_in_partition = 0;

    Bytes encode(std::uint64_t format) const;
    /// A state of another format is a protocol error. As in Cassandra, a state of another statement is accepted.
    static Result<PagingState> decode(BytesView bytes, std::uint64_t format);
};

}  // namespace penumbra::sim
