#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cql/types/cell.h"

namespace penumbra::sim {

/// What a request carries besides its text.
struct Options {
    /// The server's clock in microseconds. TTLs count from it. Conditional writes are stamped with it.
    std::int64_t now = 0;
    /// The protocol's default timestamp. Without one, writes are stamped with `now`.
    std::optional<std::int64_t> timestamp = {};
    std::string keyspace = {};               ///< completes unqualified names
    std::vector<cql::CellView> values = {};  ///< one for each bind marker
    std::int32_t page_size = 0;              ///< 0: no paging
    std::optional<Bytes> paging_state = {};
    std::optional<std::int32_t> now_in_seconds = {};  ///< of protocol v5: replaces `now` for TTLs and tombstones

    /// Replaces `now` for the cells of a write without a timestamp, and of a conditional write. May be empty.
    std::function<std::int64_t(const Bytes* conditional_key)> date_write = {};
    std::int64_t zone_millis = 0;  ///< how far the time zone of the coordinator is ahead of UTC

    std::int64_t seconds() const { return now_in_seconds ? *now_in_seconds : now / 1'000'000; }
};

}  // namespace penumbra::sim
