#include <gtest/gtest.h>

#include "cql/types/scalars.h"
#include "cql/types/token.h"
#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

using namespace std::chrono_literals;

constexpr auto* kInsert = "INSERT INTO app.rows (tenant, id, v) VALUES ('acme', 1, 'x')";
constexpr auto* kRead = "SELECT v FROM app.rows WHERE tenant = 'acme'";

cql::Token partition_of(const char* tenant) {
    return cql::murmur3_token(cql::encode_text(tenant));
}
sync::PlacePtr place(const std::vector<cql::Token>& partitions, const char* table = "rows") {
    std::vector<sync::Place::Part> parts;
    parts.reserve(partitions.size());
    for (const auto partition : partitions) parts.push_back({partition});
    return std::make_shared<const sync::Place>("app", table, std::move(parts));
}
sync::PlacePtr row_place(int id) {
    const std::vector<sync::Place::Part> parts{{partition_of("acme"), {cql::encode_int(id)}}};
    return std::make_shared<const sync::Place>("app", "rows", parts);
}

class PlaceHoldTest : public ::testing::Test {
  protected:
    PlaceHoldTest() {
        world.set_max_hold(1min);
        world.set_phase(Phase::shadow_sync);
        client = world.client();
    }
    Status hold(const sync::PlacePtr& what, Nanos within = 2s) {
        return world.loop.run<Status>(
            [=, this] { return world.proxy->hold(kAcme, what, Deadline::in(Clock::system(), within)); });
    }
    void release(const sync::PlacePtr& what) {
        world.loop.run_void([=, this] { return world.proxy->release(kAcme, what); });
    }
    Status hold_all(Nanos within = 2s) {
        return world.loop.run<Status>(
            [=, this] { return world.proxy->hold(kAcme, Deadline::in(Clock::system(), within)); });
    }
    void release_all() {
        world.loop.run_void([this] { return world.proxy->release(kAcme); });
    }
    Traffic traffic() {
        return world.loop.run<Traffic>([this] { return world.proxy->traffic(); });
    }

    World world;
    std::unique_ptr<Client> client;
    sync::PlacePtr acme = place({partition_of("acme"), partition_of("other")});
};

TEST_F(PlaceHoldTest, WritesToThePartitionWaitAndReadsGoOn) {
    ASSERT_TRUE(hold(acme));
    const auto write = client->query(kInsert);
    EXPECT_TRUE(Client::is_result(client->run(kRead)));
    EXPECT_TRUE(world.source->applied.empty());
    release(acme);
    EXPECT_TRUE(Client::is_result(client->wait(write)));
    EXPECT_EQ(world.source->applied.size(), 1U);
    EXPECT_EQ(traffic().held_for_places, 1U);
    EXPECT_GT(traffic().longest_place_hold_nanos, 0U);
}

TEST_F(PlaceHoldTest, WritesToOtherPartitionsAndTablesGoOn) {
    const auto elsewhere = place({partition_of("other")});
    const auto other_table = place({partition_of("acme")}, "settings");
    ASSERT_TRUE(hold(elsewhere));
    ASSERT_TRUE(hold(other_table)) << "places that do not meet are held at once";
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
    EXPECT_EQ(traffic().held, 0U);
    release(elsewhere);
    release(other_table);
}

TEST_F(PlaceHoldTest, TheHoldOfARowStopsOnlyWritesThatMayTouchIt) {
    const auto held = row_place(2);
    ASSERT_TRUE(hold(held));
    ASSERT_TRUE(hold(row_place(3)));
    EXPECT_FALSE(hold(acme, 5ms));
    const auto to_row = client->query("INSERT INTO app.rows (tenant, id, v) VALUES ('acme', 2, 'x')");
    client->query("DELETE FROM app.rows WHERE tenant = 'acme' AND id > 1");
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
    EXPECT_EQ(world.source->applied.size(), 1U);
    release(held);
    EXPECT_TRUE(Client::is_result(client->wait(to_row)));
    EXPECT_EQ(world.source->applied.size(), 2U);
}

TEST_F(PlaceHoldTest, AWriteThatDoesNotSayItsPartitionWaits) {
    const auto other = place({partition_of("other")});
    ASSERT_TRUE(hold(other));
    const auto write = client->query("DELETE FROM app.rows WHERE tenant IN ('acme', 'other')");
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
    EXPECT_EQ(world.source->applied.size(), 1U);
    EXPECT_FALSE(Client::is_result(client->wait(write))) << "it waits no longer than any request";
}

TEST_F(PlaceHoldTest, AHoldExpiresOnlyIfAWriteWaitsForIt) {
    world.set_max_hold(5ms);
    const auto idle = place({partition_of("idle")});
    ASSERT_TRUE(hold(idle));
    ASSERT_TRUE(hold(acme));
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
    EXPECT_TRUE(acme->is_expired());
    EXPECT_FALSE(idle->is_expired());
}

TEST_F(PlaceHoldTest, AHoldWaitsForWritesToThePartitionThatAreUnderWay) {
    world.target->on_request = [](const auto&) {};
    const auto write = client->query(kInsert);
    world.loop.until([&] { return world.target->asked.size() == 1; });
    const auto other = place({partition_of("other")});
    EXPECT_TRUE(hold(other, 20ms)) << "nothing of it is under way";
    release(other);
    const auto late = hold(acme, 1ms);
    ASSERT_FALSE(late);
    EXPECT_EQ(late.error().code, Errc::timeout);
    world.target->on_request = [](const auto& asked) { asked.server->obey(asked); };
    ASSERT_TRUE(hold(acme)) << "the shadow's time ends, and with it the write";
    EXPECT_TRUE(Client::is_result(client->wait(write)));
    release(acme);
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
}

TEST_F(PlaceHoldTest, PlacesThatMeetAreHeldOneAfterAnother) {
    ASSERT_TRUE(hold(acme));
    const auto same = place({partition_of("acme")});
    EXPECT_EQ(hold(same, 5ms).error().code, Errc::timeout);
    release(acme);
    EXPECT_TRUE(hold(same));
    release(same);
}

TEST_F(PlaceHoldTest, AChangeOfPhaseWaitsForPlacesAndLetsNoNewOneIn) {
    ASSERT_TRUE(hold(acme));
    EXPECT_EQ(hold_all(5ms).error().code, Errc::timeout);
    release(acme);
    ASSERT_TRUE(hold_all());
    EXPECT_EQ(hold(acme, 5ms).error().code, Errc::timeout);
    world.proxy->share_hold(kAcme);
    ASSERT_TRUE(hold(acme)) << "what the change waits for works under its hold";
    EXPECT_FALSE(world.proxy->unshare_hold(kAcme));
    release(acme);
    EXPECT_TRUE(world.proxy->unshare_hold(kAcme));
    release_all();
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
}

TEST_F(PlaceHoldTest, RepairsOfDifferentRowsShareTheHoldOfASwitch) {
    ASSERT_TRUE(hold_all());
    world.proxy->share_hold(kAcme);
    const auto other = place({partition_of("birch")});
    ASSERT_TRUE(hold(acme));
    ASSERT_TRUE(hold(other, 5ms));
    EXPECT_EQ(hold(place({partition_of("acme")}), 5ms).error().code, Errc::timeout);
    EXPECT_EQ(hold_all(5ms).error().code, Errc::timeout) << "no second switch";
    release(acme);
    EXPECT_FALSE(world.proxy->unshare_hold(kAcme));
    release(other);
    EXPECT_TRUE(world.proxy->unshare_hold(kAcme));
    release_all();
}

TEST_F(PlaceHoldTest, AChangeOfPhaseThatGivesUpEndsTheHoldOfItsBorrower) {
    ASSERT_TRUE(hold_all());
    world.proxy->share_hold(kAcme);
    ASSERT_TRUE(hold(acme));
    release_all();
    EXPECT_TRUE(acme->is_expired());
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
    const auto same = place({partition_of("acme")});
    EXPECT_EQ(hold(same, 5ms).error().code, Errc::timeout) << "the first repair may still be writing";
    release(acme);
    EXPECT_TRUE(hold_all());
    release_all();
}

Task<void> note_success(Task<Status> task, bool* succeeded) {
    const auto done = co_await std::move(task);
    *succeeded = done.has_value();
}

Task<void> note_truth(Task<bool> task, bool* is_true) {
    *is_true = co_await std::move(task);
}

TEST_F(PlaceHoldTest, EachEndOfAHoldWakesItsWaiters) {
    Gate waiters;
    bool woke = false;
    const auto by = Deadline::in(Clock::system(), 20s);
    const auto expect_woken_by = [&](const auto& waiter, const auto& change) {
        woke = false;
        world.loop.on([&] { waiters.spawn(waiter()); });
        world.loop.turn();
        EXPECT_FALSE(woke);
        change();
        world.loop.until([&] { return woke && waiters.holders() == 0; });
    };
    const auto same = place({partition_of("acme")});
    const auto for_place = [&] { return note_success(world.proxy->hold(kAcme, same, by), &woke); };
    const auto for_scope = [&] { return note_success(world.proxy->hold(kAcme, by), &woke); };
    const auto for_borrowers = [&] { return note_truth(world.proxy->await_places(kAcme, by), &woke); };
    ASSERT_TRUE(hold(acme));
    expect_woken_by(for_place, [&] { release(acme); });
    expect_woken_by(for_scope, [&] { release(same); });
    expect_woken_by(for_scope, [&] { release_all(); });
    expect_woken_by(for_place, [&] { world.loop.on([&] { world.proxy->share_hold(kAcme); }); });
    EXPECT_FALSE(
        world.loop.run<bool>([&] { return world.proxy->await_places(kAcme, Deadline::in(Clock::system(), 5ms)); }));
    expect_woken_by(for_borrowers, [&] { release(same); });
    release_all();
}

}  // namespace
}  // namespace penumbra::proxy::testing
