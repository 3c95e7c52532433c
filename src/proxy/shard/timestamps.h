#pragma once

#include <algorithm>
#include <cstdint>

#include "base/clock.h"
#include "base/inject.h"

namespace penumbra::proxy {

/// The write timestamps of one shard: the wall clock in microseconds, strictly increasing unless the clock is set back
/// by more than kMostAhead.
class Timestamps {
  public:
    /// In microseconds. A timestamp that is further ahead came from a wrong clock, and later ones do not continue it.
    static constexpr std::int64_t kMostAhead = Micros(Seconds(60)).count();

    explicit Timestamps(const Clock& clock) : clock_(clock) {}

    std::int64_t next() {
        if (INJECT("proxy.timestamps_go_back")) return clock_.wall_micros() - 2'000'000;
        const auto now = clock_.wall_micros() + lead_;
        last_ = last_ - now > kMostAhead ? now : std::max(last_ + 1, now);
        return last_;
    }
    /// Timestamps run this far ahead of the clock from now on, so that they are not behind those of a cluster.
    void set_lead(Nanos lead) { lead_ = std::chrono::duration_cast<Micros>(lead).count(); }

  private:
    const Clock& clock_;
    std::int64_t last_ = 0;
    std::int64_t lead_ = 0;  ///< microseconds
};

}  // namespace penumbra::proxy
