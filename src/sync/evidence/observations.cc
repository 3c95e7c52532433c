#include "sync/evidence/observations.h"

#include <utility>

#include "base/capacities.h"

namespace penumbra::sync {

namespace {

/// The numbers of tables and of migrations bound the others.
bool is_detailed(const Observation& one) {
    return !one.shape.empty() || (!one.table.empty() && one.scope != routing::kDefaultScope);
}

}  // namespace

void Observations::add(Observation observation, std::int64_t now) {
    using Kind = Observation::Kind;
    constexpr std::size_t kMaxShape = 1024;
    if (observation.shape.size() > kMaxShape) {
        // The stored form is JSON, so the cut must not split a character.
        auto end = kMaxShape;
        while (end > 0 && (static_cast<unsigned char>(observation.shape[end]) & 0xC0U) == 0x80U) --end;
        observation.shape = observation.shape.substr(0, end);
    }
    const auto kind = observation.kind;
    const std::lock_guard lock(mutex_);
    if (!is_detailed(observation) || detailed_[kind] < capacities().observations_per_kind ||
        seen_.contains(observation))
        return put(std::move(observation), now);
    count_exceeded(Capacity::observations_per_kind);
    const bool is_ttl = kind == Kind::unknown_ttl_on_source || kind == Kind::unknown_ttl_on_target;
    if (is_ttl) put(Observation::overflow_of(kind, observation.scope), now);
    put({kind, std::move(observation.keyspace), std::move(observation.table)}, now);
}

void Observations::put(Observation observation, std::int64_t now) {
    const bool is_exact = observation.kind == Observation::Kind::future_cells_on_source ||
                          observation.kind == Observation::Kind::future_cells_on_target;
    const auto [entry, is_new] = seen_.try_emplace(std::move(observation), now);
    if (is_new && is_detailed(entry->first)) ++detailed_[entry->first.kind];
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
    version_ += std::erase_if(seen_, [&](const auto& one) {
        if (!matches(one.first)) return false;
        if (is_detailed(one.first)) --detailed_[one.first.kind];
        return true;
    });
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
