#include "sync/locks/range_lock.h"

#include <algorithm>

namespace penumbra::sync {

bool RangeLock::Range::meets(const Range& other) const {
    return shadow == other.shadow && scope == other.scope && tokens.meets(other.tokens) && table == other.table &&
           keyspace == other.keyspace;
}

RangeLock::Guard RangeLock::lock_shared(Range range) {
    const std::lock_guard lock(mutex_);
    holders_.emplace(next_ticket_, std::move(range));
    return {*this, next_ticket_++};
}

void RangeLock::release(std::uint64_t ticket) {
    {
        const std::lock_guard lock(mutex_);
        holders_.erase(ticket);
    }
    released_.notify();
}

bool RangeLock::is_held(const Range& range, std::uint64_t before_ticket) const {
    const std::lock_guard lock(mutex_);
    return std::any_of(holders_.begin(), holders_.lower_bound(before_ticket),
                       [&](const auto& holder) { return holder.second.meets(range); });
}

std::uint64_t RangeLock::next_ticket() const {
    const std::lock_guard lock(mutex_);
    return next_ticket_;
}

std::uint64_t RangeLock::oldest_ticket() const {
    const std::lock_guard lock(mutex_);
    return holders_.empty() ? next_ticket_ : holders_.begin()->first;
}

Task<Status> RangeLock::wait_for_holders(Range range, Deadline by, StopSignal* stop) {
    const auto ticket = next_ticket();
    for (;;) {
        const auto seen = released_.version();
        if (!is_held(range, ticket)) co_return ok();
        if (stop->requested()) co_return fail(Errc::cancelled, "stopped");
        if (by.passed(Shard::here().clock().now()))
            co_return fail(Errc::timeout, "a copy or repair of these rows is still waiting for a cluster");
        co_await released_.wait(seen, by, stop);
    }
}

}  // namespace penumbra::sync
