#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>

#include "runtime/notifier.h"

namespace penumbra::sync {

/// A token bucket that can go into debt, since the size of a page is known only after the read. It saves up one
/// second's worth at most. Any shard.
class RateLimiter {
  public:
    /// A rate of 0 is no limit.
    explicit RateLimiter(std::uint64_t per_second = 0) : rate_(per_second) {}

    /// These two apply to waiting callers too. Any thread.
    void set_rate(std::uint64_t per_second);
    void set_paused(bool is_paused);
    std::uint64_t rate() const { return rate_; }

    /// Waits until the limiter is neither paused nor in debt, or for `stop`. Then charges `amount`.
    Task<void> acquire(std::uint64_t amount, StopSignal* stop);
    /// Whether acquire() would wait.
    bool is_blocked();
    void charge(std::uint64_t amount);
    void refund(std::uint64_t amount);

  private:
    /// Credits the time since the last call, adds `amount` and returns the balance. Requires the mutex.
    double add(double amount);

    std::atomic<std::uint64_t> rate_;
    std::atomic<bool> is_paused_{false};
    Notifier changed_;
    std::mutex mutex_;
    double balance_ = 0;
    SteadyTime credited_at_{};
};

}  // namespace penumbra::sync
