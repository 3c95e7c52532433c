// What the journal has of conditional, list and counter writes, for a failover.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

using ::testing::ElementsAre;

class EffectsTest : public ::testing::Test {
  protected:
    EffectsTest() {
        world.set_phase(Phase::shadow_async);
        client = world.client();
    }
    std::vector<sync::Effect> effects() {
        world.settle();
        std::vector<sync::Effect> found;
        for (const auto& entry : world.journal->owed(1, 100)) {
            if (auto effect = sync::decode_effect(world.journal->read(entry.id).value()).value())
                found.push_back(*effect);
        }
        return found;
    }
    static cql::QueryView query(const Bytes& frame) {
        return cql::decode_query(cql::view_frame(frame, cql::Direction::request).value()).value();
    }
    static std::string text(const Bytes& frame) {
        std::istringstream in{std::string(query(frame).query)};
        std::string out;
        for (std::string word; in >> word;) out += (out.empty() ? "" : " ") + word;
        return out;
    }

    static constexpr auto* kDelete = "DELETE FROM app.rows WHERE tenant = 'acme' AND id = 1 IF v = 'if'";
    World world{Seconds(20), Seconds(10)};
    std::unique_ptr<Client> client;
};

TEST_F(EffectsTest, AConditionalWriteIsKeptWithoutItsCondition) {
    client->run("INSERT INTO app.rows (tenant, id, v) VALUES ('acme', 1, 'if') IF NOT EXISTS USING TTL 9");
    client->run(kDelete);
    client->run("UPDATE app.rows SET v = 'x', tags = tags + ['a'] WHERE tenant = 'acme' AND id = 1 IF EXISTS");
    std::vector<std::string> texts;
    std::optional<std::int64_t> last;
    for (const auto& effect : effects()) {
        const auto& write = effect.writes.at(0);
        texts.push_back(text(write.without_lists.empty() ? write.frame : write.without_lists));
        const auto timestamp = query(write.frame).parameters.timestamp;
        EXPECT_LT(std::exchange(last, timestamp), timestamp);
    }
    EXPECT_THAT(texts, ElementsAre("INSERT INTO app.rows (tenant, id, v) VALUES ('acme', 1, 'if') USING TTL 9",
                                   "DELETE FROM app.rows WHERE tenant = 'acme' AND id = 1",
                                   "UPDATE app.rows SET v = 'x', tags = tags + ? WHERE tenant = 'acme' AND id = 1"));
}

TEST_F(EffectsTest, AnOverwrittenListNeedsNoResyncButAnAppendDoes) {
    world.set_phase(Phase::shadow_sync);
    client->run("INSERT INTO app.rows (tenant, id, tags) VALUES ('acme', 1, ['a'])");
    EXPECT_TRUE(effects().empty());
    client->run("UPDATE app.rows SET tags = tags + ['b'] WHERE tenant = 'acme' AND id = 1");
    EXPECT_EQ(effects().at(0).state, sync::Effect::State::delivered);
}

TEST_F(EffectsTest, AShadowThatIsWaitedForHasTheEffectBeforeTheResponse) {
    world.set_phase(Phase::shadow_sync);
    const auto exposed = [this] {
        world.settle();
        const auto pending = world.journal->owed_of(1, kAcme.value());
        return pending.entries - pending.tagged(sync::tag::kCompares);
    };
    std::size_t writes = 0;
    for (const auto* write :
         {kDelete, "UPDATE app.rows SET tags = tags + ['a'] WHERE tenant = 'acme' AND id = 1 IF EXISTS",
          "UPDATE app.rows SET tags[0] = 'b' WHERE tenant = 'acme' AND id = 1"}) {
        EXPECT_TRUE(Client::is_result(client->run(write)));
        EXPECT_EQ(world.target->applied.size(), ++writes) << write;
    }
    EXPECT_EQ(exposed(), 0U);
    world.target->on_request = [](const auto& asked) { asked.server->error(asked, cql::ErrorCode::overloaded); };
    EXPECT_TRUE(Client::is_result(client->run(kDelete)));
    EXPECT_GT(exposed(), 0U);
    EXPECT_FALSE(effects().back().writes.at(0).frame.empty()) << "the journal has it for a failover";
}

TEST_F(EffectsTest, ADirectEffectIsNotLaterThanABallotOfTheSameMillisecond) {
    world.set_phase(Phase::shadow_sync);
    ASSERT_TRUE(Client::is_result(client->run(kDelete)));
    EXPECT_EQ(world.target->applied.at(0).timestamp.value() % 1000, 0);
}

TEST_F(EffectsTest, AppendsThatAreInFlightTogetherAreAtRisk) {
    world.set_phase(Phase::shadow_sync);
    const auto at_risk_after = [this](const std::string& one, const std::string& other) {
        const auto append = [this](const std::string& tenant) {
            return client->query("UPDATE app.rows SET tags = tags + ['a'] WHERE id = 1 AND tenant = " + tenant);
        };
        const auto first = append(one);
        const auto second = append(other);
        client->wait(first);
        client->wait(second);
        world.settle();
        return world.journal->owed_of(1, kAcme.value()).tagged(sync::tag::kAtRisk);
    };
    EXPECT_EQ(at_risk_after("'acme'", "'birch'"), 0U);
    EXPECT_EQ(at_risk_after("'acme'", "'acme'"), 1U);
}

TEST_F(EffectsTest, ConditionalWritesTakeTurnsAndAFailoverAcknowledgesNoneInFlight) {
    world.source->on_request = [](const auto& asked) {
        if (!asked.is_write()) asked.server->obey(asked);
    };
    const auto first = client->query(kDelete);
    const auto second = client->query(kDelete);
    client->run("SELECT v FROM app.rows WHERE tenant = 'acme'");
    EXPECT_EQ(std::ranges::count_if(world.source->asked, [](const auto& asked) { return asked.is_write(); }), 1);

    ASSERT_TRUE(world.loop.run<Status>([this] { return world.proxy->pause({kAcme}, Side::source, Nanos(0)); }));
    EXPECT_EQ(Client::error(client->wait(first)), cql::ErrorCode::write_timeout);
    world.set_phase(Phase::target_primary);
    world.loop.run_void([this] { return world.proxy->resume(kAcme); });
    EXPECT_TRUE(Client::is_result(client->wait(second)));
    EXPECT_EQ(world.target->applied.size(), 1U);
}

}  // namespace
}  // namespace penumbra::proxy::testing
