#include "proxy/shard/primary_changes.h"

#include <algorithm>

#include "runtime/shard.h"

namespace penumbra::proxy {

namespace {

PrimaryChanges::Change change_between(Timestamps& former, const Timestamps& next, bool is_fleet) {
    // This covers the default of `allowed-skew`. A failover to a far slower clock must not stop all writes.
    constexpr Nanos kLongestPlainWait = Seconds(1);
    const auto& clock = Shard::here().clock();
    // Repairs are dated by our own clock.
    const auto floor = std::max(former.next(), clock.wall_micros());
    const auto passed = next.until_passed(floor, Millis(1));
    const Nanos reached = Micros(floor - next.cluster_time());
    const auto now = clock.now();
    if (!is_fleet) return {floor, {}, now + passed};
    // Each proxy has its own floor, so only the cluster's clock orders their writes.
    return {floor, now + std::min(reached, kLongestPlainWait), now + passed};
}

}  // namespace

void PrimaryChanges::add(const routing::Router& before, const routing::Router& after,
                         std::array<Timestamps, 2>& timestamps, bool is_fleet) {
    const auto compare = [&](const routing::Route& route, routing::Phase earlier) {
        const auto former = routing::primary_of(earlier);
        const auto next = routing::primary_of(route.phase);
        if (former == next) return;
        const auto change = change_between(timestamps[static_cast<std::size_t>(former)],
                                           timestamps[static_cast<std::size_t>(next)], is_fleet);
        last_ends_at_ = std::max(last_ends_at_, change.conditional_at);
        changes_[route.scope] = change;
    };
    compare(after.default_route(), before.default_phase());
    // Both lists are in the order of their ids.
    auto known = before.migrations().begin();
    const auto end = before.migrations().end();
    for (const auto& migration : after.migrations()) {
        while (known != end && known->route.scope < migration.route.scope) ++known;
        const bool is_known = known != end && known->route.scope == migration.route.scope;
        compare(migration.route, is_known ? known->route.phase : before.default_phase());
    }
}

PrimaryChanges::Change* PrimaryChanges::find_recent(routing::ScopeId scope) {
    const auto now = Shard::here().now();
    if (now > last_ends_at_) changes_.clear();
    const auto found = changes_.find(scope);
    return found == changes_.end() || now > found->second.conditional_at ? nullptr : &found->second;
}

}  // namespace penumbra::proxy
