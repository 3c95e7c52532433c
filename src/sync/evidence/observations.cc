#include "sync/evidence/observations.h"

#include <algorithm>

#include "base/capacities.h"

namespace penumbra::sync {

void Observations::add(Observation observation, std::int64_t now) {
    const std::lock_guard lock(mutex_);
    if (!seen_.contains(observation)) {
        const auto first = seen_.lower_bound({observation.kind, {}, {}});
        const auto last =
            std::find_if(first, seen_.end(), [&](const auto& one) { return one.first.kind != observation.kind; });
        if (static_cast<std::size_t>(std::distance(first, last)) >= capacities().observations_per_kind) {
            if (observation.kind == Observation::Kind::unmergeable_read)
                seen_.erase(std::ranges::min_element(first, last, {}, &Seen::value_type::second));
            observation.scope = routing::kDefaultScope;  // the number of tables bounds the other kinds
        }
    }
    const bool is_exact = observation.kind == Observation::Kind::future_cells_on_source ||
                          observation.kind == Observation::Kind::future_cells_on_target;
    const auto [entry, is_new] = seen_.try_emplace(std::move(observation), now);
    if (!is_new && now - entry->second < (is_exact ? 1 : kResolution)) return;
    entry->second = now;
    ++version_;
}

bool Observations::contains(const Observation& observation) const {
    const std::lock_guard lock(mutex_);
    return seen_.contains(observation);
}

void Observations::erase_if(const std::function<bool(const Observation&)>& matches) {
    const std::lock_guard lock(mutex_);
    version_ += std::erase_if(seen_, [&](const auto& one) { return matches(one.first); });
}

Observations::Seen Observations::all() const {
    const std::lock_guard lock(mutex_);
    return seen_;
}

std::uint64_t Observations::version() const {
    const std::lock_guard lock(mutex_);
    return version_;
}

}  // namespace penumbra::sync
