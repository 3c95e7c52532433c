#include "sync/throttle/notifier.h"

#include <optional>

namespace penumbra::sync {

std::uint64_t Notifier::version() const {
    const std::lock_guard lock(mutex_);
    return version_;
}

void Notifier::notify() {
    const std::lock_guard lock(mutex_);
    ++version_;
    for (const auto& waiter : waiters_) {
        if (waiter.shard->is_here()) {
            waiter.wake.set(Unit{});
        } else {
            waiter.shard->post([wake = waiter.wake] { wake.set(Unit{}); });
        }
    }
}

Task<void> Notifier::wait(std::uint64_t seen, Deadline by, StopSignal* stop) {
    auto& shard = Shard::here();
    const OneShot<Unit> wake;
    std::list<Waiter>::iterator waiter;
    {
        const std::lock_guard lock(mutex_);
        if (version_ != seen) co_return;
        waiter = waiters_.emplace(waiters_.end());
        waiter->shard = &shard;
        waiter->wake = wake;
    }
    if (stop != nullptr) stop->on_request(wake);
    std::optional<TimerId> timer;
    if (by.at != Deadline::never().at) timer = shard.call_at(by.at, [wake] { wake.set(Unit{}); });
    co_await wake;
    if (timer) shard.cancel(*timer);
    const std::lock_guard lock(mutex_);
    waiters_.erase(waiter);
}

}  // namespace penumbra::sync
