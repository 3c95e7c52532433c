#pragma once

#include <cstdint>
#include <list>
#include <mutex>

#include "base/clock.h"
#include "runtime/async.h"

namespace penumbra::sync {

/// A condition variable for coroutines on any shard. A waiter reads version(), checks its condition, and passes that
/// version to wait(), so it cannot miss a notification.
class Notifier {
  public:
    Notifier() = default;
    Notifier(const Notifier&) = delete;

    std::uint64_t version() const;
    /// Any thread.
    void notify();
    /// Returns when the version differs from `seen`, at the deadline, or on `stop`, which may be null.
    Task<void> wait(std::uint64_t seen, Deadline by, StopSignal* stop);

  private:
    struct Waiter {
        Shard* shard = nullptr;
        OneShot<Unit> wake;
    };

    mutable std::mutex mutex_;
    std::uint64_t version_ = 0;
    std::list<Waiter> waiters_;
};

}  // namespace penumbra::sync
