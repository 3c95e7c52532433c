#include "member/fleet_report.h"

#include <algorithm>

#include <fmt/format.h>

namespace penumbra::member {

namespace {

using control::FleetStatus;

std::vector<FleetStatus::Proxy> proxies_of(Membership& membership, const StoreLink& store,
                                           const std::vector<routing::Side>& own_down) {
    using enum FleetStatus::Proxy::Role;
    const auto& member = membership.member();
    const auto peers = membership.links().peers();
    const bool knows_presence = store.status().state == FleetStatus::Etcd::State::ok;
    const auto& seats = membership.options().seats;
    std::map<std::string, FleetStatus::Proxy> by_seat;
    for (const auto& [id, address] : store.view().addresses) {
        FleetStatus::Proxy proxy{fmt::format("{:08x}", id.value()), to_string(address.cql), address.admin,
                                 address.version, address.datacenter};
        proxy.host = address.host;
        proxy.commit = address.commit;
        proxy.is_self = id == member.self();
        if (address.is_worker) continue;
        const bool leads = id == member.record().leader;
        // Followers do not talk to each other, so they go by the leases in etcd.
        const bool answers = proxy.is_self || (member.is_leader() ? peers.contains(id)
                                               : leads            ? membership.leader().has_value()
                                                                  : address.is_present || !knows_presence);
        if (answers && member.record().has(id))
            proxy.role = leads && (!proxy.is_self || membership.standing()->leads()) ? leader : follower;
        if (proxy.is_self) proxy.clusters_down = own_down;
        if (peers.contains(id)) proxy.clusters_down = peers.at(id).clusters_down;
        const auto& seat = address.seat;
        if (!std::ranges::contains(seats, seat) && !member.record().has(id) && !proxy.is_self) continue;
        // A proxy with a new disk replaces the member that had its seat.
        if (!by_seat.contains(seat) || proxy.is_self || (by_seat[seat].role == lost && !by_seat[seat].is_self))
            by_seat[seat] = std::move(proxy);
    }
    for (const auto& seat : seats) by_seat.try_emplace(seat, FleetStatus::Proxy{"", seat});
    std::vector<FleetStatus::Proxy> proxies;
    proxies.reserve(by_seat.size());
    for (auto& entry : by_seat) proxies.push_back(std::move(entry.second));
    return proxies;
}

}  // namespace

FleetStatus fleet_status(Membership& membership, const StoreLink& store, const std::vector<routing::Side>& own_down) {
    const auto& record = membership.member().record();
    const auto& view = store.view();
    FleetStatus status{record.term.value(), proxies_of(membership, store, own_down), {}, store.status()};
    for (const auto& [id, address] : view.addresses) {
        if (!address.is_worker) continue;
        status.workers.push_back(to_string(address.cql));
        status.worker_hosts.push_back(address.host);
    }
    for (const auto& [term, journal] : record.journals) {
        const auto address = view.addresses.find(journal.member);
        FleetStatus::Journal shown{address == view.addresses.end() ? fmt::format("{:08x}", journal.member.value())
                                                                   : to_string(address->second.cql),
                                   term.value(), journal.state == fleet::FormerJournal::State::lost};
        for (const auto& migration : view.state->migrations) {
            if (journal.scopes.contains(migration.id)) shown.migrations.push_back(migration.name);
        }
        const bool has_default = journal.scopes.contains(routing::kDefaultScope) &&
                                 routing::is_shadowed(view.state->default_phase.value_or(routing::Phase::source_only));
        if (has_default || !shown.migrations.empty()) status.journals.push_back(std::move(shown));
    }
    return status;
}

}  // namespace penumbra::member
