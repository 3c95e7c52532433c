#include "sync/throttle/read_budget.h"

#include <algorithm>

namespace penumbra::sync {

void ReadBudget::set_limits(std::uint64_t rows_per_second, std::uint64_t bytes_per_second) {
    for (auto& cluster : clusters_) {
        cluster.rows.set_rate(rows_per_second);
        cluster.bytes.set_rate(bytes_per_second);
    }
}

void ReadBudget::set_paused(bool is_paused) {
    for (auto& cluster : clusters_) cluster.rows.set_paused(is_paused);
}

bool ReadBudget::is_blocked() {
    return std::ranges::any_of(clusters_, [](Cluster& one) { return one.rows.is_blocked() || one.bytes.is_blocked(); });
}

Task<void> ReadBudget::reserve(routing::Side side, std::uint64_t rows, StopSignal* stop) {
    co_await of(side).bytes.acquire(0, stop);
    co_await of(side).rows.acquire(rows, stop);
}

void ReadBudget::release(routing::Side side, std::uint64_t rows) {
    of(side).rows.refund(rows);
}

void ReadBudget::count(routing::Side side, std::uint64_t rows, std::uint64_t bytes) {
    auto& cluster = of(side);
    cluster.rows_read += rows;
    cluster.bytes_read += bytes;
    cluster.rows.charge(std::max<std::uint64_t>(rows, 1));
    cluster.bytes.charge(bytes);
}

ReadCounts ReadBudget::counts() const {
    ReadCounts counts;
    for (std::size_t side = 0; side < clusters_.size(); ++side) {
        counts.rows[side] = clusters_[side].rows_read;
        counts.bytes[side] = clusters_[side].bytes_read;
        counts.link_bytes[side] = clusters_[side].link_bytes;
    }
    return counts;
}

}  // namespace penumbra::sync
