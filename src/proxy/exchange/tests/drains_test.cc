#include "proxy/exchange/drains.h"

#include <gtest/gtest.h>

#include "cql/types/scalars.h"
#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

using namespace std::chrono_literals;

class DrainsTest : public ::testing::Test {
  protected:
    static constexpr auto* kPlainWrite = "INSERT INTO app.rows (tenant, id, v) VALUES ('acme', 1, 'x')";
    static constexpr auto* kListWrite = "UPDATE app.rows SET tags = tags + ['a'] WHERE tenant = 'acme' AND id = 1";
    static constexpr auto* kPlainRead = "SELECT v FROM app.rows WHERE tenant = 'acme'";

    DrainsTest() {
        world.set_phase(Phase::shadow_sync);
        client = world.client();
    }
    static Deadline soon() { return Deadline::in(Clock::system(), 20ms); }
    /// The server does not respond to the request.
    std::int16_t stall(LyingServer& server, const char* text) {
        server.on_request = [](const auto&) {};
        const auto stream = client->query(text);
        world.loop.until([&] { return server.asked.size() == 1; });
        return stream;
    }
    Status hold() {
        return world.loop.run<Status>([this] { return world.proxy->hold(kAcme, Deadline::in(Clock::system(), 10s)); });
    }
    /// Waits for up to 10 s where the test expects success.
    Status hand_over(SlowWrites slow, Deadline by = Deadline::in(Clock::system(), 10s)) {
        return world.loop.run<Status>([=, this] { return world.proxy->hand_over(kAcme, Side::target, slow, by); });
    }
    Status settle(const char* table) {
        const auto place = std::make_shared<const sync::Place>("app", table);
        return world.loop.run<Status>([&] { return world.proxy->settle(kAcme, place, soon()); });
    }
    void switch_over() {
        world.set_phase(Phase::target_primary);
        world.loop.run_void([this] { return world.proxy->release(kAcme); });
    }

    World world{60s, 60s};
    std::unique_ptr<Client> client;
};

TEST_F(DrainsTest, AReadIsAwaitedOnlyOnceItsClusterIsTheShadow) {
    const auto read = stall(*world.source, kPlainRead);
    EXPECT_TRUE(settle("rows"));
    ASSERT_TRUE(hold());
    ASSERT_TRUE(hand_over(SlowWrites::await));
    switch_over();
    EXPECT_FALSE(settle("rows"));
    EXPECT_TRUE(settle("settings"));
    world.loop.on([&] { world.source->obey(world.source->asked[0]); });
    EXPECT_TRUE(Client::is_result(client->wait(read)));
    EXPECT_TRUE(world.target->asked.empty());
}

TEST_F(DrainsTest, ASlowWriteThatTheNextPrimaryHasGoesOn) {
    const auto write = stall(*world.source, kPlainWrite);
    ASSERT_TRUE(hold());
    ASSERT_TRUE(hand_over(SlowWrites::await));
    switch_over();
    world.loop.on([&] { world.source->obey(world.source->asked[0]); });
    EXPECT_TRUE(Client::is_result(client->wait(write)));
}

TEST_F(DrainsTest, TheFormerPrimaryCannotRefuseAWriteThatTheNextOneHas) {
    const auto write = stall(*world.source, kPlainWrite);
    ASSERT_TRUE(hold());
    ASSERT_TRUE(hand_over(SlowWrites::await));
    switch_over();
    world.loop.on([&] { world.source->error(world.source->asked[0], cql::ErrorCode::invalid); });
    EXPECT_EQ(Client::error(client->wait(write)), cql::ErrorCode::write_timeout);
    world.settle();
    EXPECT_EQ(world.owed(Side::source).size(), 1U) << "a reverse must wait for it";
}

TEST_F(DrainsTest, AWriteThatNeitherClusterHasConfirmedIsAwaited) {
    world.target->on_request = [](const auto&) {};
    stall(*world.source, kPlainWrite);
    ASSERT_TRUE(hold());
    EXPECT_FALSE(hand_over(SlowWrites::time_out, soon()));
}

TEST_F(DrainsTest, TheJournalTakesOverFromASlowShadow) {
    const auto write = stall(*world.target, kPlainWrite);
    ASSERT_TRUE(hold());
    ASSERT_TRUE(hand_over(SlowWrites::await));
    EXPECT_TRUE(Client::is_result(client->wait(write)));
    EXPECT_EQ(world.owed(Side::target).size(), 1U);
}

TEST_F(DrainsTest, ASlowAppendGoesAheadToTheNextPrimary) {
    const auto write = stall(*world.source, kListWrite);
    ASSERT_TRUE(hold());
    ASSERT_TRUE(hand_over(SlowWrites::await));
    switch_over();
    world.loop.on([&] { world.source->obey(world.source->asked[0]); });
    EXPECT_TRUE(Client::is_result(client->wait(write)));
    world.settle();
    EXPECT_EQ(world.target->applied.size(), 1U);
}

TEST_F(DrainsTest, ASlowConditionalWriteTimesOutOnlyOnRequest) {
    const auto write = stall(*world.source, "UPDATE app.rows SET v = 'x' WHERE tenant = 'acme' AND id = 1 IF EXISTS");
    ASSERT_TRUE(hold());
    EXPECT_FALSE(hand_over(SlowWrites::await, soon()));
    ASSERT_TRUE(hand_over(SlowWrites::time_out));
    EXPECT_EQ(Client::error(client->wait(write)), cql::ErrorCode::write_timeout);
    EXPECT_EQ(world.owed(Side::target).size(), 1U);
    EXPECT_EQ(world.follow_ups_for(Side::target).size(), 1U);
}

TEST_F(DrainsTest, AWriteThatTheShadowHasIsNotReportedAsUnapplied) {
    const auto id = client->prepare("INSERT INTO app.rows (tenant, id, v) VALUES ('acme', 1, ?)");
    ASSERT_TRUE(Client::is_result(client->wait(client->execute(id, {cql::encode_text("x")}))));
    // The source asks for the statement again, and is gone before it has executed anything.
    world.source->on_request = [](const auto& asked) {
        if (asked.opcode == cql::Opcode::execute) asked.server->unprepared(asked, asked.server->id_of(asked.text));
    };
    const auto asked_before = world.source->asked.size();
    const auto write = client->execute(id, {cql::encode_text("y")});
    world.loop.until(
        [&] { return world.source->asked.size() == asked_before + 2 && world.target->applied.size() == 2; });
    world.loop.on([&] { world.source->stop(); });
    EXPECT_EQ(Client::error(client->wait(write)), cql::ErrorCode::write_timeout);
}

TEST(WritePatienceTest, FollowsUsualWritesAndIgnoresRareOnes) {
    WritePatience patience;
    for (int i = 0; i < 10'000; ++i) {
        patience.record(true, i % 1000 == 0 ? Nanos(2s) : Nanos(2ms));
        patience.record(false, 320ms);
    }
    EXPECT_EQ(patience.of(true), WritePatience::kShortest);
    EXPECT_GT(patience.of(false), 600ms);
    EXPECT_LT(patience.of(false), 850ms);
}

}  // namespace
}  // namespace penumbra::proxy::testing
