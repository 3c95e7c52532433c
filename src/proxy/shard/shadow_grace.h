#pragma once

#include <algorithm>

#include "base/clock.h"

namespace penumbra::proxy {

/// How long a write in shadow_async waits for the shadow before it goes to the journal. One for each shard.
///
/// The write is acknowledged when the shadow or the journal has it. If the shadow usually responds before the disk
/// would, an append shortens no client's wait and only costs CPU. The write then waits for as long as an append takes.
class ShadowGrace {
  public:
    static constexpr Nanos kLongest = Millis(5);
    /// After this time without an append, writes go to the journal at once, which measures the disk again.
    static constexpr Nanos kMeasureEvery = Millis(100);

    /// A follower's write goes to the leader afterwards, which costs far more than an append.
    static constexpr Nanos kOfFollower = Millis(20);

    void set_follower(bool is_follower) { is_follower_ = is_follower; }
    Nanos at(SteadyTime now) const {
        if (is_follower_) return kOfFollower;
        return miss_rate_ <= kMostMisses && now < measured_at_ + kMeasureEvery ? append_time_ : Nanos(0);
    }

    /// The shadow responded this long after the primary.
    void shadow_responded(Nanos lag) { count(lag > append_time_); }
    /// An append ended. `is_first`: the shadow has not responded yet.
    void appended(SteadyTime began, SteadyTime now, bool is_first) {
        append_time_ += (std::min<Nanos>(now - began, kLongest) - append_time_) / kWeight;
        measured_at_ = now;
        if (is_first) count(true);
    }

  private:
    static constexpr int kWeight = 16;  ///< of the moving averages
    static constexpr double kMostMisses = 0.25;

    void count(bool is_miss) { miss_rate_ += ((is_miss ? 1.0 : 0.0) - miss_rate_) / kWeight; }

    Nanos append_time_{0};
    SteadyTime measured_at_;
    double miss_rate_ = 1;
    bool is_follower_ = false;
};

}  // namespace penumbra::proxy
