#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>

#include "base/clock.h"

namespace penumbra::sync {

/// How many rows of a table a cluster may load at a time for reads that return no values. Pure.
///
/// Cassandra loads every value of a row if a SELECT names only key columns, and holds them until the response is
/// complete. A listing of 1,000 keys can therefore exhaust its heap. Only the time of a read shows that load. The time
/// of a read of one row stands for the distance, also to the replicas of other data centres.
class LoadedRows {
  public:
    static constexpr std::size_t kLeast = 16;

    std::size_t limit() const { return limit_; }
    /// True if the last read may have been slow only because of the distance. A read of one row alone tells.
    bool needs_one_row() const { return !distance_ && last_.took > kWantedTime / 4; }
    /// The rows to request now.
    std::size_t next_page() const { return needs_one_row() ? 1 : limit_; }

    /// A read of so many rows has ended. `beside` are those of the reads that were in flight when it began.
    void measure(std::size_t rows, Nanos took, std::size_t beside = 0) {
        const Read read{rows + beside, took};
        if (read.rows == 1 || distance_) distance_ = std::min(distance_.value_or(took), took);
        if (read.rows == 1 && last_.rows > 1) fit_to(last_);
        fit_to(read);
        last_ = read;
    }

  private:
    struct Read {
        std::size_t rows = 0;
        Nanos took{0};
    };

    /// A core loads about 100 MB in this time.
    static constexpr Nanos kWantedTime = Millis(100);
    /// A few rows may have missed the large ones.
    static constexpr int kMostGrowth = 16;

    void fit_to(Read read) {
        const auto loading = std::max(read.took - distance_.value_or(Nanos(0)), kWantedTime / kMostGrowth);
        const auto fit = static_cast<std::size_t>(static_cast<Nanos::rep>(read.rows) * kWantedTime / loading);
        limit_ = loading <= kWantedTime ? std::max(limit_, fit) : std::clamp(fit, kLeast, limit_);
    }

    std::size_t limit_ = kLeast;
    std::optional<Nanos> distance_;  ///< the least time of a read, from the first read of one row on
    Read last_;
};

}  // namespace penumbra::sync
