#pragma once

#include <list>

#include "runtime/async.h"

namespace penumbra {

/// A condition variable for the coroutines of one shard.
class Condition {
  public:
    void notify_all() const {
        for (const auto& waiter : waiters_) waiter.set(Unit{});
    }
    /// Returns after the next notification, or at the deadline.
    Task<void> wait(Deadline by) {
        const OneShot<Unit> woken;
        const auto place = waiters_.insert(waiters_.end(), woken);
        const auto timer = Shard::here().call_at(by.at, [woken] { woken.set(Unit{}); });
        co_await woken;
        Shard::here().cancel(timer);
        waiters_.erase(place);
    }
    Task<void> wait(Nanos longest) { return wait(Deadline::in(Shard::here().clock(), longest)); }
    /// False if it does not hold by the deadline.
    template <class Predicate>
    Task<bool> wait_until(Deadline by, Predicate holds) {
        while (!holds()) {
            if (by.passed(Shard::here().clock().now())) co_return false;
            co_await wait(by);
        }
        co_return true;
    }

  private:
    std::list<OneShot<Unit>> waiters_;
};

}  // namespace penumbra
