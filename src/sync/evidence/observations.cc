#include "sync/evidence/observations.h"

#include <algorithm>
#include <utility>

#include "base/capacities.h"
#include "base/inject.h"
#include "base/utf8.h"

namespace penumbra::sync {

namespace {

/// The numbers of tables and of migrations bound the others.
bool is_detailed(const Observation& one) {
    return !one.shape.empty() || (!one.table.empty() && one.scope != routing::kDefaultScope);
}

std::int64_t resolution_of(Observation::Kind kind) {
    using enum Observation::Kind;
    if (kind == late_write || kind == old_write) return Observations::kLateWriteResolution;
    const bool is_exact = kind == future_cells_on_source || kind == future_cells_on_target || kind == preloaded ||
                          kind == copied_to_source || kind == purged_until || kind == lost_ttls ||
                          kind == stray_on_source || kind == stray_on_target || kind == clock_lead ||
                          kind == unsent_ttls || kind == element_times_hidden || kind == element_times_shown;
    return is_exact ? 1 : Observations::kResolution;
}

}  // namespace

void Observations::add(Observation observation, std::int64_t now) {
    constexpr std::size_t kMaxShape = 1024;
    // The stored form is JSON, so the cut must not split a character.
    observation.shape.resize(whole_characters(observation.shape, kMaxShape).size());
    const auto kind = observation.kind;
    const std::lock_guard lock(mutex_);
    if (!is_detailed(observation) || detailed_[kind] < capacities().observations_per_kind ||
        seen_.contains(observation))
        return put(std::move(observation), now);
    count_exceeded(observation.shape.empty() ? Capacity::observed_pairs : Capacity::observations_per_kind);
    if (INJECT("sync.forget_observation")) return;
    const bool is_ttl =
        observation.lacks_ttl_on(routing::Side::source) || observation.lacks_ttl_on(routing::Side::target);
    if (is_ttl) put(Observation::overflow_of(kind, observation.scope), now);
    put({kind, std::move(observation.keyspace), std::move(observation.table)}, now);
}

void Observations::put(Observation observation, std::int64_t now) {
    const auto [entry, is_new] = seen_.try_emplace(std::move(observation), now);
    if (is_new && is_detailed(entry->first)) ++detailed_[entry->first.kind];
    if (!is_new && entry->second >= 0 && now - entry->second < resolution_of(entry->first.kind)) return;
    entry->second = now;
    changed_.notify();
}

bool Observations::contains(const Observation& observation) const {
    const std::lock_guard lock(mutex_);
    return seen_.contains(observation);
}

bool Observations::holds_for(Observation::Kind kind, const std::string& keyspace, const std::string& table,
                             routing::ScopeId scope) const {
    return contains({kind, keyspace, table, {}, scope}) || contains({kind, keyspace, table});
}

bool Observations::holds_since(Observation::Kind kind, routing::ScopeId scope, std::int64_t shadow_since) const {
    const std::lock_guard lock(mutex_);
    const auto found = seen_.find({kind, {}, {}, {}, scope});
    return found != seen_.end() && found->second == shadow_since;
}

routing::Side Observations::copied_side(routing::ScopeId scope, std::int64_t shadow_since) const {
    const bool is_source = holds_since(Observation::Kind::copied_to_source, scope, shadow_since);
    return is_source ? routing::Side::source : routing::Side::target;
}

bool Observations::may_have_purged(const std::string& keyspace, const std::string& table, std::int64_t since) const {
    const std::lock_guard lock(mutex_);
    const auto found = seen_.find({Observation::Kind::purged_until, keyspace, table});
    return found != seen_.end() && found->second >= since;
}

void Observations::see_element_times(bool are_hidden, std::int64_t now) {
    using enum Observation::Kind;
    if (are_hidden == (element_times_hidden_until() == INT64_MAX)) return;
    const std::lock_guard lock(mutex_);
    // The later value decides, also after the clock has gone back.
    const auto last = seen_.find({are_hidden ? element_times_shown : element_times_hidden, {}, {}});
    put({are_hidden ? element_times_hidden : element_times_shown, {}, {}},
        last == seen_.end() ? now : std::max(now, last->second + 1));
}

std::optional<std::int64_t> Observations::element_times_hidden_until() const {
    const std::lock_guard lock(mutex_);
    const auto hidden = seen_.find({Observation::Kind::element_times_hidden, {}, {}});
    const auto shown = seen_.find({Observation::Kind::element_times_shown, {}, {}});
    if (hidden == seen_.end()) return std::nullopt;
    return shown != seen_.end() && shown->second > hidden->second ? shown->second : INT64_MAX;
}

Observations::Seen Observations::of_table(Observation::Kind kind, const std::string& keyspace,
                                          const std::string& table) const {
    const std::lock_guard lock(mutex_);
    const auto first = seen_.lower_bound({kind, keyspace, table});
    const auto is_other = [&](const Seen::value_type& one) {
        return one.first.kind != kind || one.first.keyspace != keyspace || one.first.table != table;
    };
    return {first, std::find_if(first, seen_.end(), is_other)};
}

void Observations::lose_unsent_ttls(routing::ScopeId scope) {
    const std::lock_guard lock(mutex_);
    const auto unsent = seen_.extract(Observation::unsent_ttls_of(scope));
    if (!unsent) return;
    put(Observation::lost_ttls_of(scope), unsent.mapped());
    changed_.notify();
}

void Observations::erase(const Observation& observation) {
    const std::lock_guard lock(mutex_);
    if (seen_.erase(observation) == 0) return;
    if (is_detailed(observation)) --detailed_[observation.kind];
    changed_.notify();
}

void Observations::erase_if(const std::function<bool(const Observation&)>& matches) {
    const std::lock_guard lock(mutex_);
    const auto erased = std::erase_if(seen_, [&](const auto& one) {
        if (!matches(one.first)) return false;
        if (is_detailed(one.first)) --detailed_[one.first.kind];
        return true;
    });
    if (erased > 0) changed_.notify();
}

bool Observations::begin_recheck(const std::function<bool(const Observation&)>& matches) {
    const std::lock_guard lock(mutex_);
    bool has_any = false;
    for (auto& [one, value] : seen_) {
        if (!matches(one)) continue;
        value = -std::abs(value);
        has_any = true;
    }
    if (has_any) changed_.notify();
    return has_any;
}

void Observations::end_recheck(const std::function<bool(const Observation&)>& matches) {
    // erase_if() holds the lock.
    erase_if([&](const Observation& one) { return matches(one) && seen_.at(one) < 0; });
}

Observations::Seen Observations::all() const {
    const std::lock_guard lock(mutex_);
    return seen_;
}

Observations::Seen Observations::begin_store() {
    const std::lock_guard lock(mutex_);
    std::erase_if(stored_, [this](const auto& one) {
        const auto next = seen_.find(one.first);
        return next == seen_.end() || next->second < one.second;
    });
    return seen_;
}

void Observations::end_store(Seen stored) {
    const std::lock_guard lock(mutex_);
    stored_.swap(stored);
}

bool Observations::is_stored(const Observation& observation, std::int64_t value) const {
    const std::lock_guard lock(mutex_);
    const auto found = stored_.find(observation);
    return found != stored_.end() && found->second >= value;
}

}  // namespace penumbra::sync
