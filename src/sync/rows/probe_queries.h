#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "sync/rows/table_shape.h"

namespace penumbra::sync {

/// A read of a token range. Cassandra neither speculates nor repairs such a read at LOCAL_ONE.
struct ProbeQuery {
    std::string text;
    std::vector<cql::Cell> values;
    std::span<const std::size_t> rows;  ///< those that it asks about
    bool reads_statics = false;
    std::vector<std::size_t> columns;  ///< the shape's collections, which follow the key
};
/// A response with this many rows may be incomplete.
inline constexpr std::size_t kMaxProbeRows = 20'000;

/// What the cells that have expired are to the server, at the time of the probe.
enum class Expired : std::uint8_t { tombstones, purged };

/// Plans the reads of some rows of a page. No read passes a row outside the page, because a read at a later time would
/// scan any number of expired rows. `page` is in the table's order, and the table has no other rows in between.
/// `wanted` are ascending positions in it, all static or all not. The queries refer to `wanted`. Pure.
std::vector<ProbeQuery> plan_probes(const TableShape& shape, std::span<const RowRef> page,
                                    std::span<const std::size_t> wanted, Expired expired);

}  // namespace penumbra::sync
