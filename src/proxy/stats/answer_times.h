#pragma once

#include <deque>
#include <mutex>

#include "metrics/cells.h"
#include "routing/phase.h"

namespace penumbra::proxy {

/// How long the clusters take to answer what clients ask: what applications feel of them. Each shard records into
/// histograms of its own; they outlive the shards, so that sum() is for any thread at any time.
class AnswerTimes {
  public:
    class OfShard {
      public:
        void record(routing::Side side, Nanos took) { sides_[static_cast<std::size_t>(side)].record(took); }

      private:
        friend class AnswerTimes;
        metrics::Histogram sides_[2];
    };

    OfShard& add_shard() {
        const std::lock_guard lock(mutex_);
        return shards_.emplace_back();
    }
    metrics::HistogramSnapshot sum(routing::Side side) const {
        const std::lock_guard lock(mutex_);
        metrics::HistogramSnapshot sum;
        for (const auto& shard : shards_) sum.add(shard.sides_[static_cast<std::size_t>(side)].snapshot());
        return sum;
    }

  private:
    mutable std::mutex mutex_;  // of the list: shards do not take it when they record
    std::deque<OfShard> shards_;
};

}  // namespace penumbra::proxy
