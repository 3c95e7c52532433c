#pragma once

#include <array>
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
    /// For the leader of a fleet.
    void set_of_followers(const std::array<metrics::HistogramSnapshot, 2>& times) {
        const std::lock_guard lock(mutex_);
        of_followers_ = times;
    }
    metrics::HistogramSnapshot sum(routing::Side side) const {
        auto all = own_sum(side);
        const std::lock_guard lock(mutex_);
        all.add(of_followers_[static_cast<std::size_t>(side)]);
        return all;
    }
    /// Without the followers.
    metrics::HistogramSnapshot own_sum(routing::Side side) const {
        const std::lock_guard lock(mutex_);
        metrics::HistogramSnapshot sum;
        for (const auto& shard : shards_) sum.add(shard.sides_[static_cast<std::size_t>(side)].snapshot());
        return sum;
    }

  private:
    mutable std::mutex mutex_;  // of the list: shards do not take it when they record
    std::deque<OfShard> shards_;
    std::array<metrics::HistogramSnapshot, 2> of_followers_;
};

}  // namespace penumbra::proxy
