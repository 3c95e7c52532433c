#include "proxy/forward/pause_meter.h"

#include <iterator>

#include "fleet/rules.h"

namespace penumbra::proxy {

namespace {

/// The coarse clock lags by a tick of the kernel. A lease has room for a shorter pause.
constexpr Nanos kShortestPause = Millis(30);

struct ClockPair {
    SteadyTime lease;
    Nanos wall_ahead;  ///< It is too small, and never too large, if the thread waits between the two readings.
};

ClockPair read_clock_pair() {
    timespec wall{};
    ::clock_gettime(CLOCK_REALTIME_COARSE, &wall);
    const auto lease = lease_clock();
    return {lease, Seconds(wall.tv_sec) + Nanos(wall.tv_nsec) - lease.time_since_epoch()};
}

}  // namespace

PauseMeter::PauseMeter() : wall_origin_(read_clock_pair().wall_ahead) {}

SteadyTime PauseMeter::now() const {
    // In this order, an origin that sample() lowers meanwhile does not meet a reading from before the step back.
    const Nanos origin = wall_origin_;
    const auto [lease, wall_ahead] = read_clock_pair();
    const auto seen = wall_ahead - origin;
    Nanos paused = paused_;
    while (seen >= paused + kShortestPause) {
        if (paused_.compare_exchange_weak(paused, seen)) paused = seen;
    }
    return lease + paused;
}

void PauseMeter::sample() {
    now();
    const Nanos paused = paused_;
    const auto [lease, wall_ahead] = read_clock_pair();
    // A step back must not hide the next pause.
    if (wall_ahead - paused <= wall_origin_.load() - kShortestPause) wall_origin_ = wall_ahead - paused;
    if (paused != (history_.empty() ? Nanos(0) : history_.rbegin()->second)) history_[lease] = paused;
    while (history_.size() > 1 && std::next(history_.begin())->first + fleet::kCutOff < lease)
        history_.erase(history_.begin());
}

SteadyTime PauseMeter::convert(SteadyTime until, Nanos length) const {
    const auto later = history_.upper_bound(until - length);
    return later == history_.begin() || until == SteadyTime::max() ? until : until + std::prev(later)->second;
}

}  // namespace penumbra::proxy
