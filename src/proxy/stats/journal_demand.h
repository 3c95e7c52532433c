#pragma once

#include <cstdint>
#include <deque>
#include <mutex>

#include "metrics/cells.h"

namespace penumbra::proxy {

/// The bytes that all shadowed writes would have taken in the journal if the shadow had got none of them. Each shard
/// adds to its own counter. The counters outlive the shards, so any thread may call sum() at any time.
class JournalDemand {
  public:
    metrics::Counter& add_shard() {
        const std::lock_guard lock(mutex_);
        return shards_.emplace_back().bytes;
    }
    std::uint64_t sum() const {
        const std::lock_guard lock(mutex_);
        std::uint64_t sum = 0;
        for (const auto& shard : shards_) sum += shard.bytes.value();
        return sum;
    }

  private:
    /// Two shards must not write to one cache line.
    struct alignas(64) OfShard {
        metrics::Counter bytes;
    };

    mutable std::mutex mutex_;  // guards the list, and not its counters
    std::deque<OfShard> shards_;
};

}  // namespace penumbra::proxy
