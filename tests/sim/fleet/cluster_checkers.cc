#include "sim/fleet/cluster_checkers.h"

#include <fmt/format.h>

#include "sim/os/network.h"
#include "sim/os/simulation.h"

namespace penumbra::sim::incidents {

namespace {

/// A replay sends a client's statement again, at any later time.
bool is_for_client(const Endpoint& client) {
    const auto origin = network::origin_of(client);
    return origin && !origin->thread.starts_with("background");
}

}  // namespace

ClusterCheckers::ClusterCheckers(std::array<rounds::Site*, 2> sites, StoredFleet& stored, const Leases& leases,
                                 Traffic& traffic, rounds::History& history)
    : sites_(sites), stored_(stored), leases_(leases), traffic_(traffic), history_(history) {
    for (const auto side : routing::kSides)
        sites_[static_cast<std::size_t>(side)]->cluster().observe(
            {is_for_client, [this, side](const Change& change) { check_write(side, change); }});
    stored.on_change([this](const fleet::Record& before) {
        if (primary_of(StoredFleet::phase_in(before)) != primary_of(stored_.phase())) check_equal();
    });
}

void ClusterCheckers::check_write(routing::Side side, const Change& change) {
    const auto found = traffic_.requests().writes.find(change.statement);
    if (found == traffic_.requests().writes.end()) return;
    auto& write = found->second;
    const auto proxy = network::origin_of(change.client).value().process.host();
    if (!write.arrived) {
        write.arrived = elapsed();
        write.sender = proxy;
    }
    const auto violate = [&](const char* kind) {
        history_.violate(
            {kind, fmt::format("{} reaches the {} from {} after {} ms, in {}", change.statement, to_string(side),
                               proxy.name(), (elapsed() - write.began) / Millis(1), to_string(stored_.phase()))});
    };
    if (elapsed() > write.began + kLatestWrite) violate("late_write");
    // A follower sends a plain write itself. `unequal_switch` and `wrong_read` judge those.
    if (!write.is_moving || !write.is_conditional) return;
    if (is_shadowed(stored_.phase()) && !leases_.could_lead(proxy, write.began)) violate("write_past_leader");
    if (side != primary_of(stored_.phase())) violate("wrong_primary");
}

void ClusterCheckers::check_equal() {
    for (const auto& row : traffic_.rows()) {
        if (!row.is_moving()) continue;
        const auto source = row.value_on(*sites_[0]);
        const auto target = row.value_on(*sites_[1]);
        if (source == target) continue;
        history_.violate({"unequal_switch",
                          fmt::format("the primary changes while {} is {} on the source and {} on the target",
                                      row.name(), source, target),
                          row.name()});
    }
}

}  // namespace penumbra::sim::incidents
