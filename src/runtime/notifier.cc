#include "runtime/notifier.h"

#include <optional>
#include <utility>

namespace penumbra {

void Notifier::notify() const {
    ++version_;
    if (!has_waiters_) return;
    const std::lock_guard lock(mutex_);
    has_waiters_ = false;
    for (auto& waiter : waiters_) {
        if (std::exchange(waiter.is_woken, true)) continue;
        if (waiter.shard->is_here()) {
            waiter.wake.set(Unit{});
        } else {
            waiter.shard->post([wake = waiter.wake] { wake.set(Unit{}); });
        }
    }
}

Task<void> Notifier::wait(std::uint64_t seen, Deadline by, StopSignal* stop) const {
    auto& shard = Shard::here();
    const OneShot<Unit> wake;
    std::list<Waiter>::iterator waiter;
    {
        const std::lock_guard lock(mutex_);
        has_waiters_ = true;
        if (version_ != seen) co_return;
        waiter = waiters_.insert(waiters_.end(), Waiter{&shard, wake});
    }
    if (stop != nullptr) stop->on_request(wake);
    std::optional<TimerId> timer;
    if (by.at != Deadline::never().at) timer = shard.call_at(by.at, [wake] { wake.set(Unit{}); });
    co_await wake;
    if (timer) shard.cancel(*timer);
    const std::lock_guard lock(mutex_);
    waiters_.erase(waiter);
}

}  // namespace penumbra
