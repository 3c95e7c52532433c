#include "sync/locks/transit.h"

#include <algorithm>
#include <optional>

namespace penumbra::sync {

namespace {
constexpr Nanos kLook = Millis(1);
}

bool Transit::Place::meets(const Place& other) const {
    return shadow == other.shadow && scope == other.scope && tokens.meets(other.tokens) && table == other.table &&
           keyspace == other.keyspace;
}

void Transit::end(std::uint64_t number) {
    const std::lock_guard lock(mutex_);
    under_way_.erase(number);
}

Transit::Passage Transit::begin(Place place) {
    const std::lock_guard lock(mutex_);
    const auto number = next_++;
    under_way_.emplace(number, std::move(place));
    return {*this, number};
}

Task<Status> Transit::arrived(Place place, Deadline by, StopSignal* stop) const {
    std::optional<std::uint64_t> mine;
    const auto is_awaited = [&] {
        const std::lock_guard lock(mutex_);
        if (!mine) mine = next_;
        return std::ranges::any_of(under_way_, [&](const auto& passage) {
            return passage.first < *mine && passage.second.meets(place);
        });
    };
    while (is_awaited()) {
        if (stop->requested()) co_return fail(Errc::cancelled, "stopped");
        if (by.passed(Shard::here().now()))
            co_return fail(Errc::timeout, "a copy or repair of these rows waits for a cluster");
        co_await sleep(kLook, stop);  // seldom, and shorter than the request that is waited for: nobody has to tell
    }
    co_return ok();
}

}  // namespace penumbra::sync
