#include "proxy/starved_holds.h"

namespace penumbra::proxy {

StarvedHolds::Key StarvedHolds::key_of(const sync::Place& place) {
    return {place.keyspace(), place.table(), place.parts().empty() ? cql::kMinToken : place.parts().front().partition};
}

SlowWrites StarvedHolds::treatment(const sync::Place& place, SteadyTime now) const {
    const std::scoped_lock lock(mutex_);
    const auto found = starved_.empty() ? starved_.end() : starved_.find(key_of(place));
    const bool is_starved =
        found != starved_.end() && now - found->second.since >= kPatience && now - found->second.last < kForgetAfter;
    return is_starved ? SlowWrites::time_out : SlowWrites::await;
}

void StarvedHolds::record(const sync::Place& place, SteadyTime now) {
    const std::scoped_lock lock(mutex_);
    if (!place.is_expired()) {
        if (!starved_.empty()) starved_.erase(key_of(place));
        return;
    }
    std::erase_if(starved_, [now](const auto& one) { return now - one.second.last >= kForgetAfter; });
    starved_.try_emplace(key_of(place), Starvation{now, now}).first->second.last = now;
}

}  // namespace penumbra::proxy
