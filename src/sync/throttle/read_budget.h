#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "routing/phase.h"
#include "sync/rows/report.h"
#include "sync/throttle/rate_limiter.h"

namespace penumbra::sync {

/// Counts and limits the rows and bytes that are read from each cluster. A partition key counts as a row.
///
/// A read is charged to all budgets of its Work: those of the process, the job and the split. Any shard.
class ReadBudget {
  public:
    /// Each limit applies to each cluster. 0 is no limit. Any thread.
    void set_limits(std::uint64_t rows_per_second, std::uint64_t bytes_per_second);
    void set_paused(bool is_paused);
    std::uint64_t rows_per_second() const { return clusters_[0].rows.rate(); }
    std::uint64_t bytes_per_second() const { return clusters_[0].bytes.rate(); }
    /// Whether a page of either cluster would wait.
    bool is_blocked();

    /// Waits until a page may be read. The reservation keeps concurrent readers from spending the same budget.
    Task<void> reserve(routing::Side side, std::uint64_t rows, StopSignal* stop);
    void release(routing::Side side, std::uint64_t rows);
    /// An empty response costs as much as one row.
    void count(routing::Side side, std::uint64_t rows, std::uint64_t bytes);
    void count_link(routing::Side side, std::uint64_t bytes) { of(side).link_bytes += bytes; }
    ReadCounts counts() const;

  private:
    struct Cluster {
        RateLimiter rows, bytes;
        std::atomic<std::uint64_t> rows_read{0}, bytes_read{0}, link_bytes{0};
    };
    Cluster& of(routing::Side side) { return clusters_[static_cast<std::size_t>(side)]; }

    std::array<Cluster, 2> clusters_;
};

}  // namespace penumbra::sync
