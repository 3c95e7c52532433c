#include "cluster/link.h"

#include <algorithm>
#include <cmath>

namespace penumbra::cluster {

void Link::greeted(SteadyTime now, Nanos took) {
    measured(now, took);
    unqueued_ = round_trip();
}

bool Link::take_greeting_turn(SteadyTime now) {
    if (!is_slow_ || now - checked_at_ < Seconds(1)) return false;
    checked_at_ = now;
    return true;
}

void Link::measured(SteadyTime now, Nanos took) {
    unqueued_ = std::min(unqueued_, took);
    is_slow_ = took > unqueued_ * 5 / 4 + Millis(2);
    if (!is_slow_) checked_at_ = now;
    const std::int64_t interval = now.time_since_epoch() / kInterval;
    auto& slot = recent_[static_cast<std::size_t>(interval) % recent_.size()];
    slot = {interval, slot.interval == interval ? std::min(slot.took, took) : took};
    for (const auto& one : recent_) {
        if (one.interval >= 0 && interval - one.interval < std::ssize(recent_)) took = std::min(took, one.took);
    }
    round_trip_.store(took, std::memory_order_relaxed);
}

void Link::note_answer(const Endpoint& node, SteadyTime now, Nanos took) {
    constexpr Nanos kLate = Millis(500);
    constexpr Nanos kLongestMemory = Seconds(30);
    if (took < round_trip() + kLate) return;
    const std::lock_guard lock(mutex_);
    std::erase_if(slow_until_, [now](const auto& one) { return one.second <= now; });
    auto& until = slow_until_[node];
    until = std::max(until, now + std::min(2 * took, kLongestMemory));
}

bool Link::is_slow(const Endpoint& node, SteadyTime now) const {
    const std::lock_guard lock(mutex_);
    const auto found = slow_until_.find(node);
    return found != slow_until_.end() && now < found->second;
}

void WireRatio::count(std::size_t frames, std::size_t wire) {
    constexpr double kRemembered = 4 << 20;
    if (frames_ > kRemembered) {
        frames_ /= 2;
        wire_ /= 2;
    }
    frames_ += static_cast<double>(frames);
    wire_ += static_cast<double>(wire);
}

std::uint64_t WireRatio::on_wire(std::size_t frames) const {
    return static_cast<std::uint64_t>(std::llround(static_cast<double>(frames) * wire_ / frames_));
}

}  // namespace penumbra::cluster
