#include "runtime/notifier.h"

#include <optional>
#include <utility>

#include <boost/container/small_vector.hpp>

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

std::uint64_t Notifier::version_of(std::span<const Notifier* const> all) {
    std::uint64_t sum = 0;
    for (const auto* notifier : all) sum += notifier->version();
    return sum;
}

Task<void> Notifier::wait(std::uint64_t seen, Deadline by, StopSignal* stop) const {
    const Notifier* const self = this;
    co_await wait_for_any(std::span(&self, 1), seen, by, stop);
}

Task<void> Notifier::wait_for_any(std::span<const Notifier* const> all, std::uint64_t seen, Deadline by,
                                  StopSignal* stop) {
    auto& shard = Shard::here();
    const OneShot<Unit> wake;
    boost::container::small_vector<std::list<Waiter>::iterator, 2> places;
    for (const auto* notifier : all) {
        const std::lock_guard lock(notifier->mutex_);
        notifier->has_waiters_ = true;
        places.push_back(notifier->waiters_.insert(notifier->waiters_.end(), Waiter{&shard, wake}));
    }
    if (version_of(all) == seen) {
        if (stop != nullptr) stop->on_request(wake);
        std::optional<TimerId> timer;
        if (by.at != Deadline::never().at) timer = shard.call_at(by.at, [wake] { wake.set(Unit{}); });
        co_await wake;
        if (timer) shard.cancel(*timer);
    }
    for (std::size_t i = 0; i < all.size(); ++i) {
        const std::lock_guard lock(all[i]->mutex_);
        all[i]->waiters_.erase(places[i]);
    }
}

}  // namespace penumbra
