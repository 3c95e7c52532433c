#include "base/own_clock.h"

namespace penumbra {

Nanos host_offset(const Clock& clock) {
    // The thread may be preempted between two readings, so the quickest of a few attempts counts.
    constexpr int kAttempts = 3;
    Nanos offset{0};
    auto quickest = Nanos::max();
    for (int attempt = 0; attempt < kAttempts; ++attempt) {
        const auto before = clock.now();
        const Micros wall(clock.host_micros());
        const Nanos took = clock.now() - before;
        if (took >= quickest) continue;
        quickest = took;
        offset = wall - before.time_since_epoch();
    }
    return offset;
}

}  // namespace penumbra
