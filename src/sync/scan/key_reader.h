#pragma once

#include <compare>
#include <cstdint>
#include <vector>

#include "sync/io/work.h"
#include "sync/throttle/loaded_rows.h"

namespace penumbra::sync {

/// The clusters that a scan reads.
enum class Reads : std::uint8_t { primary, both };

struct PartitionKey {
    cql::Token token;
    Bytes key;
    auto operator<=>(const PartitionKey&) const = default;
};

/// All partitions of a token range that have a row or a static value, of any tenant, in ring order.
struct KeyPage {
    TokenRange range;
    std::vector<PartitionKey> keys;
};

/// What the listings of one table have shown so far.
struct ListingLoads {
    LoadedRows primary;
    LoadedRows shadow;
};

/// Adds the keys of a result of TableShape::select_keys() for `page.range`.
Status append_keys(const TableShape& shape, const cql::Rows& rows, KeyPage& page);

/// Lists the partitions at the start of `range`: up to about `limit` from each cluster. The page ends between two
/// tokens, so it has all partitions that share a token.
Task<Result<KeyPage>> read_keys(Work* work, ListingLoads* loads, ShapePtr shape, Reads reads, TokenRange range,
                                std::int32_t limit);

}  // namespace penumbra::sync
