#pragma once

#include <atomic>
#include <cstdint>
#include <list>
#include <mutex>
#include <span>

#include "base/clock.h"
#include "runtime/async.h"

namespace penumbra {

/// A condition variable for coroutines on any shard. It must outlive its waiters.
class Notifier {
  public:
    Notifier() = default;
    Notifier(const Notifier&) = delete;

    /// Any thread. Without waiters it takes no lock.
    void notify() const;
    std::uint64_t version() const { return version_; }

    /// Returns when version() differs from `seen`, at the deadline, or on `stop`. A waiter that reads the version
    /// before it checks its condition cannot miss a notification.
    Task<void> wait(std::uint64_t seen, Deadline by, StopSignal* stop = nullptr) const;
    /// The same two for several notifiers. The array must outlive the wait.
    static std::uint64_t version_of(std::span<const Notifier* const> all);
    static Task<void> wait_for_any(std::span<const Notifier* const> all, std::uint64_t seen, Deadline by,
                                   StopSignal* stop = nullptr);
    /// For a waiter on the shard that notifies.
    Task<void> wait(Deadline by) const { return wait(version(), by); }
    Task<void> wait(Nanos longest) const { return wait(Deadline::in(Shard::here().clock(), longest)); }
    /// Returns false if `holds` is still false at the deadline or on `stop`.
    template <class Predicate>
    Task<bool> wait_until(Deadline by, Predicate holds, StopSignal* stop = nullptr) const {
        for (auto seen = version(); !holds(); seen = version()) {
            if (by.passed(Shard::here().clock().now()) || (stop != nullptr && stop->requested())) co_return false;
            co_await wait(seen, by, stop);
        }
        co_return true;
    }

  private:
    struct Waiter {
        Shard* shard = nullptr;
        OneShot<Unit> wake;
        bool is_woken = false;
    };

    // A waiter sets the flag and then reads the version. notify() does the reverse, so one of them sees the other.
    mutable std::atomic<std::uint64_t> version_{0};
    mutable std::atomic<bool> has_waiters_{false};
    mutable std::mutex mutex_;
    mutable std::list<Waiter> waiters_;
};

}  // namespace penumbra
