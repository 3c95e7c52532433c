#include "sync/throttle/rate_limiter.h"

#include <algorithm>

namespace penumbra::sync {

void RateLimiter::set_rate(std::uint64_t per_second) {
    if (rate_.exchange(per_second) != per_second) changed_.notify();
}

void RateLimiter::set_paused(bool is_paused) {
    if (is_paused_.exchange(is_paused) != is_paused) changed_.notify();
}

double RateLimiter::add(double amount) {
    const auto now = Shard::here().clock().now();
    const auto seconds = credited_at_ == SteadyTime{} ? 0 : std::chrono::duration<double>(now - credited_at_).count();
    const auto rate = static_cast<double>(rate_);
    credited_at_ = now;
    balance_ = rate == 0 ? 0 : std::min(std::min(balance_ + seconds * rate, rate) + amount, rate);
    return balance_;
}

Task<void> RateLimiter::acquire(std::uint64_t amount, StopSignal* stop) {
    constexpr double kLongestWaitSeconds = 3600;
    while ((rate_ != 0 || is_paused_) && (stop == nullptr || !stop->requested())) {
        const auto seen = changed_.version();
        auto until = Deadline::never();
        if (!is_paused_) {
            const std::lock_guard lock(mutex_);
            const auto debt = -add(0);
            if (debt <= 0) {
                add(-static_cast<double>(amount));
                co_return;
            }
            const auto seconds = std::min(debt / std::max(static_cast<double>(rate_), 1.0), kLongestWaitSeconds);
            until = Deadline::in(Shard::here().clock(), Nanos(static_cast<std::int64_t>(1e9 * seconds) + 1));
        }
        co_await changed_.wait(seen, until, stop);
    }
    charge(amount);
}

bool RateLimiter::is_blocked() {
    if (is_paused_ || rate_ == 0) return is_paused_;
    const std::lock_guard lock(mutex_);
    return add(0) < 0;
}

void RateLimiter::charge(std::uint64_t amount) {
    if (rate_ == 0) return;
    const std::lock_guard lock(mutex_);
    add(-static_cast<double>(amount));
}

void RateLimiter::refund(std::uint64_t amount) {
    if (rate_ == 0) return;
    {
        const std::lock_guard lock(mutex_);
        add(static_cast<double>(amount));
    }
    changed_.notify();
}

}  // namespace penumbra::sync
