#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace penumbra::sync {

/// How many rows to ask for at a time, so that a page stays near a number of bytes. CQL bounds a page by rows only, and
/// a node puts the whole page into its memory. Begins with few rows and grows by what came back. Pure.
class PageSize {
  public:
    static constexpr std::size_t kWantedBytes = 1 << 20;

    /// `known`: rows that were right elsewhere in the table, 0 if none are known. Keys lie on the ring in no order, so
    /// that one place is like another.
    explicit PageSize(std::int32_t most, std::int32_t known = 0)
        : most_(std::max(most, 1)), rows_(std::min(most_, std::clamp(known, kFirst, kFirstKnown))) {}

    std::int32_t rows() const { return rows_; }

    /// A page came. The next has at most four times as many rows: what is behind it may be larger.
    void came(std::size_t rows, std::size_t bytes) {
        if (rows == 0) return;
        const auto each = std::max<std::size_t>(bytes / rows, 1);
        const auto fit = static_cast<std::int64_t>(std::max<std::size_t>(kWantedBytes / each, 1));
        rows_ = static_cast<std::int32_t>(std::min<std::int64_t>({fit, std::int64_t{4} * rows_, most_}));
    }
    /// The cluster could not give so many. False: it was asked for one row already.
    bool shrink() {
        if (rows_ == 1) return false;
        rows_ = std::max(rows_ / 8, 1);
        return true;
    }

  private:
    static constexpr std::int32_t kFirst = 4;
    static constexpr std::int32_t kFirstKnown = 64;
    std::int32_t most_;
    std::int32_t rows_;
};

}  // namespace penumbra::sync
