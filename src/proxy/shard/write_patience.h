#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "base/clock.h"

namespace penumbra::proxy {

/// What a change of the primary or of the leader does with a slow write whose effect is not known yet.
enum class SlowWrites : std::uint8_t {
    await,
    time_out,  ///< Its client gets a timeout, and its rows are resynced.
};

/// Tells a slow write from a usual one. A hold waits only for the usual ones, because at a high rate some write is
/// always about to time out. One for each shard.
class WritePatience {
  public:
    static constexpr Nanos kShortest = Millis(25);
    static constexpr Nanos kLongest = Seconds(1);

    /// A write that is not idempotent takes several round trips, so it has an estimate of its own.
    Nanos of(bool is_idempotent) const { return 2 * usual_[is_idempotent ? 1 : 0]; }

    /// For a write that succeeded. The two steps cancel out at about the 99th percentile.
    void record(bool is_idempotent, Nanos took) {
        if (took > kLongest) return;
        auto& usual = usual_[is_idempotent ? 1 : 0];
        usual = took > usual ? std::min(usual + usual / 4, kLongest / 2) : std::max(usual - usual / 512, kShortest / 2);
    }

  private:
    std::array<Nanos, 2> usual_{kShortest / 2, kShortest / 2};
};

}  // namespace penumbra::proxy
