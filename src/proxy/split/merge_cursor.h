#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "base/bytes.h"

namespace penumbra::proxy {

/// The paging state of a read over both clusters. The client holds it, so any proxy can continue the read.
struct MergeCursor {
    struct Side {
        Bytes page;  ///< the cluster's paging state for the page with its next row; empty for the first page
        bool is_exhausted = false;
        bool operator==(const Side&) const = default;
    };
    std::array<Side, 2> sides;
    std::vector<Bytes> last_key;  ///< of the last row consumed; rows up to it are skipped
    std::uint64_t rows = 0;       ///< returned so far, for LIMIT
    std::uint64_t epoch = 0;      ///< an exhausted cluster may have more rows under another epoch

    Bytes encode() const;
    static Result<MergeCursor> decode(BytesView state);
    bool operator==(const MergeCursor&) const = default;
};

}  // namespace penumbra::proxy
