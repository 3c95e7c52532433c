// A follower serves the migration itself, and misses a change or leaves half a write.

#include <thread>

#include "fleet/rules.h"
#include "sim/fleet/incident.h"

namespace penumbra::sim::incidents {

namespace {

/// A follower returns its share of a migration that has had no write for this long.
constexpr Seconds kUntilReturned{13};

/// Only the caller sends requests from now on.
void pause_traffic(Testbed& bed) {
    bed.traffic().set_paused(true);
    bed.wait(kUntilReturned);
}

/// A new row, whose next INSERT the follower sends to the clusters itself.
Row& shared_row(Testbed& bed, const Testbed::Proxy& follower) {
    pause_traffic(bed);
    auto& row = bed.traffic().add_row(kMovingTenant);
    const auto is_shared = [&] { return row.insert(bed.number_of(follower)) && row.last_sender() == follower.host; };
    bed.await("the follower writes itself", Seconds(5), is_shared, Millis(100));
    return row;
}

/// Starts an INSERT that reaches the primary alone.
void begin_half_write(Testbed& bed, const Testbed::Proxy& follower, Row& row) {
    bed.send_slowly(follower.host, bed.shadow().hosts(), Millis(500),
                    [&row, number = bed.number_of(follower)] { row.insert(number); });
    bed.cut(follower.host, bed.shadow().hosts());
}

/// The primary is lost for all but one follower. After the failover, that follower must not read it.
void fail_over_without(Testbed& bed, const Testbed::Roles& roles, const std::function<void()>& before_failover) {
    const auto &leader = roles.leader, &follower = roles.follower, &other = roles.other;
    auto& row = bed.traffic().add_row(kMovingTenant);
    bed.await("the row exists", Seconds(5),
              [&] { return row.insert(bed.number_of(leader)) && row.read(bed.number_of(follower)); });
    const std::string next(to_string(routing::other(primary_of(bed.stored().phase()))));
    bed.cut(bed.primary().hosts().front(), {leader.host, other.host});
    before_failover();
    bed.await("the failover succeeds", Nanos(0),
              [&] { return bed.command({"failover", kMovingTenant, "--to", next}); });
    bed.await("the new primary takes a write", Seconds(5), [&] { return row.insert(bed.number_of(leader)); });
    row.read(bed.number_of(follower));
    // The follower may not have its next share yet.
    bed.wait(Millis(50));
    row.read(bed.number_of(follower));
}

void failover_past_follower(Testbed& bed) {
    const auto roles = bed.roles();
    pause_traffic(bed);
    fail_over_without(bed, roles, [&] { bed.isolate(roles.follower); });
}

/// The follower applies one change of the routes at a time, and a slow request delays the first of two.
void failover_past_routes(Testbed& bed) {
    const auto roles = bed.roles();
    pause_traffic(bed);
    auto& slow = bed.traffic().add_row(kStillTenant);
    const auto number = bed.number_of(roles.follower);
    bed.await("the follower serves", Seconds(5), [&] { return slow.read(number); });
    if (bed.stored().phase() != routing::Phase::shadow_sync) bed.advance();
    bed.send_slowly(roles.follower.host, bed.primary().hosts(), Millis(1500), [&slow, number] { slow.read(number); });
    bed.advance();
    fail_over_without(bed, roles, [] {});
}

void switch_in_shared_write(Testbed& bed) {
    const auto& follower = bed.roles().follower;
    auto& row = shared_row(bed, follower);
    // The switch may begin at any time of that write.
    std::thread([&bed] { bed.try_to_advance(); }).detach();
    for (const auto from = bed.stored().phase(); bed.stored().phase() == from && row.last_sender() == follower.host;) {
        bed.send_slowly(follower.host, bed.shadow().hosts(), Millis(20),
                        [&row, number = bed.number_of(follower)] { row.insert(number); });
        bed.await("the write ends", Seconds(5), [&row] { return row.is_free(); }, Millis(1));
    }
    bed.wait(Seconds(2));
}

/// The source has a tombstone that hides the write, and the target has none.
void backdated_write(Testbed& bed) {
    const auto& follower = bed.roles().follower;
    auto& row = shared_row(bed, follower);
    auto& hidden = bed.traffic().add_row(kMovingTenant);
    hidden.erase_on(bed.primary());
    // The first statement of a shape goes to the leader in any case.
    for (int i = 0; i < 4; ++i) row.insert_hidden(bed.number_of(follower));
    hidden.insert_hidden(bed.number_of(follower));
    bed.advance();
}

void half_write_without_leader(Testbed& bed) {
    const auto [leader, follower, other] = bed.roles();
    auto& row = shared_row(bed, follower);
    bed.cut(follower.host, {leader.host});
    begin_half_write(bed, follower, row);
    bed.wait(Seconds(2));
    bed.open(follower.host, {leader.host});
    bed.advance();
}

void follower_dies_between_legs(Testbed& bed) {
    const auto [leader, follower, other] = bed.roles();
    auto& row = shared_row(bed, follower);
    bed.cut(follower.host, {leader.host});
    begin_half_write(bed, follower, row);
    bed.kill(follower);
    bed.open(follower.host, {leader.host, bed.shadow().hosts().front()});
    // The leader notices either the silence or the new process.
    bed.wait(bed.dice().pick<Nanos>({Seconds(1), Seconds(20)}));
    bed.restart(follower);
    bed.wait(Seconds(2));
    bed.advance();
}

}  // namespace

Incidents share_incidents() {
    return {
        {"failover_past_follower", Start::shadowed, failover_past_follower},
        {"failover_past_routes", Start::shadowed, failover_past_routes},
        {"switch_in_shared_write", Start::shadowed, switch_in_shared_write},
        {"backdated_write", Start::shadowed, backdated_write},
        {"half_write_without_leader", Start::shadowed, half_write_without_leader},
        {"follower_dies_between_legs", Start::shadowed, follower_dies_between_legs},
    };
}

}  // namespace penumbra::sim::incidents
