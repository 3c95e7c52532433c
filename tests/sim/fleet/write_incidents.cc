// A write is late, or only a lost leader knows that it is pending.

#include <algorithm>
#include <thread>

#include "fleet/rules.h"
#include "sim/fleet/incident.h"

namespace penumbra::sim::incidents {

namespace {

/// The followers return their shares of a migration without writes, and the leader then retracts its announcement.
constexpr Seconds kUntilRetracted{18};

/// A new row, whose client has a connection to the proxy.
Row& connected_row(Testbed& bed, const char* tenant, const Testbed::Proxy& proxy) {
    auto& row = bed.traffic().add_row(tenant);
    bed.await("the proxy serves", Seconds(5), [&] { return row.read(bed.number_of(proxy)); });
    return row;
}

void freeze_for(Testbed& bed, const Testbed::Proxy& proxy, Nanos duration, std::function<void()> meanwhile) {
    bed.note(proxy.host.name() + " is frozen");
    proxy.process->freeze();
    std::thread(std::move(meanwhile)).detach();
    bed.wait(duration);
    bed.note(proxy.host.name() + " runs again");
    proxy.process->thaw();
    bed.wait(Seconds(1));
}

/// The proxy finds requests of its clients in its sockets.
void frozen_before_write(Testbed& bed) {
    const auto& proxy = bed.roles().follower;
    auto& row = connected_row(bed, kStillTenant, proxy);
    freeze_for(bed, proxy, kLatestWrite + bed.dice().between(Seconds(1), Seconds(5)),
               [&row, number = bed.number_of(proxy)] { row.insert(number); });
}

/// The proxy finds the answer to a write that took longer than the protocol allows.
void frozen_in_write(Testbed& bed) {
    const auto& proxy = bed.roles().follower;
    auto& row = connected_row(bed, kMovingTenant, proxy);
    const auto delay = fleet::kRequestLife + bed.dice().between(Seconds(1), Seconds(3));
    bed.send_slowly(proxy.host, bed.primary().hosts(), delay,
                    [&row, number = bed.number_of(proxy)] { row.insert(number); });
    freeze_for(bed, proxy, delay + Seconds(1), [] {});
}

void late_forward(Testbed& bed) {
    const auto roles = bed.roles();
    const auto& follower = roles.follower;
    auto& row = connected_row(bed, kMovingTenant, follower);
    const auto delay = kLatestWrite + bed.dice().between(Seconds(1), Seconds(5));
    bed.await("the row exists", Seconds(5), [&] { return row.insert(bed.number_of(follower)); });
    bed.send_slowly(follower.host, {roles.leader.host}, delay,
                    [&row, number = bed.number_of(follower)] { row.erase(number); });
    bed.wait(delay + Seconds(1));
}

/// The followers last heard that the migration was idle. The leader then gets a write for the primary alone, and dies.
/// It stays down until the primary has changed.
void unheard_write(Testbed& bed, const Testbed::Hosts& also_lost) {
    const auto [leader, follower, other] = bed.roles();
    bed.traffic().set_paused(true);
    bed.wait(kUntilRetracted);
    auto& row = connected_row(bed, kMovingTenant, leader);
    bed.cut(leader.host, {follower.host, other.host, bed.shadow().hosts().front()});
    for (const auto host : also_lost) bed.cut(leader.host, {host});
    row.insert(bed.number_of(leader));
    bed.kill(leader);
    bed.roles();
    bed.advance();
}

void unannounced_write(Testbed& bed) {
    unheard_write(bed, {bed.etcd()});
}

void announced_to_etcd_alone(Testbed& bed) {
    unheard_write(bed, {});
}

/// The leader dies with an INSERT in its journal. Neither cluster has that row, and the shadow has no tombstone.
Testbed::Proxy& leave_old_insert(Testbed& bed) {
    auto& leader = bed.roles().leader;
    auto& row = connected_row(bed, kMovingTenant, leader);
    bed.cut(leader.host, bed.shadow().hosts());
    bed.wait(Seconds(1));
    bed.await("the row exists", Nanos(0), [&] { return row.insert(bed.number_of(leader)); });
    bed.wait(Millis(100));
    bed.kill(leader);
    row.erase_on(bed.primary());
    bed.open(leader.host, bed.shadow().hosts());
    return leader;
}

void hand_journal_over(Testbed& bed, Testbed::Proxy& former) {
    bed.restart(former);
    bed.await("the journal is back", Seconds(20), [&] { return bed.stored().record().journals.empty(); });
    bed.wait(Seconds(2));
}

/// The journal returns after the new leader has stopped waiting for old requests, and before it gives the journal up.
void journal_returns(Testbed& bed) {
    auto& former = leave_old_insert(bed);
    // The patience with a journal runs only while both clusters are up.
    const auto [leader, follower, other] = bed.roles();
    const Testbed::Hosts proxies{leader.host, follower.host, other.host};
    bed.cut(bed.shadow().hosts().front(), proxies);
    bed.wait(Seconds(10));
    bed.open(bed.shadow().hosts().front(), proxies);
    bed.wait(Seconds(10), Seconds(12));
    hand_journal_over(bed, former);
}

/// A verify has replaced the journal when it returns.
void journal_returns_late(Testbed& bed) {
    auto& former = leave_old_insert(bed);
    bed.roles();
    const auto is_replaced = [](const auto& entry) { return entry.second.scopes.empty(); };
    bed.await("a verify replaces the journal", Seconds(60),
              [&] { return std::ranges::all_of(bed.stored().record().journals, is_replaced); });
    // The leader that gave the journal up remembers that. Its successor has only the record.
    auto& leader = bed.roles().leader;
    bed.terminate(leader);
    bed.restart(leader);
    hand_journal_over(bed, former);
}

}  // namespace

Incidents write_incidents() {
    return {
        {"frozen_before_write", Start::still, frozen_before_write},
        {"frozen_in_write", Start::still, frozen_in_write},
        {"late_forward", Start::shadowed, late_forward},
        {"unannounced_write", Start::shadowed, unannounced_write},
        {"announced_to_etcd_alone", Start::shadowed, announced_to_etcd_alone},
        {"journal_returns", Start::shadowed, journal_returns},
        {"journal_returns_late", Start::shadowed, journal_returns_late},
    };
}

}  // namespace penumbra::sim::incidents
