// A frozen cluster applies its waiting writes when it returns, and counts their TTLs from then.

#include <future>
#include <thread>

#include <gmock/gmock.h>

#include "base/capacities.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

constexpr Seconds kSessionTtl{90}, kFreeze{20};
const std::string kNewSession = "INSERT INTO shop.sessions (tenant_id, v, s) VALUES ('acme', 1, {1}) USING TTL 90";

void stand_by_with_sessions(Scenario& scenario, Words flags = {}) {
    auto& deployment = scenario.deployment();
    for (const auto side : routing::kSides)
        scenario.world().site(side).execute(
            "CREATE TABLE shop.sessions (tenant_id text PRIMARY KEY, v int, s set<int>)");
    ASSERT_TRUE(deployment.stop(deployment.proxies().front()));
    // A sample of this small table would find the difference too.
    flags.insert(flags.end(), {"--collection-ttl", "shop.sessions=row", "--verify.sample-period", "0s"});
    deployment.launch(deployment.proxies().front(), flags);
    std::this_thread::sleep_for(Seconds(4));
    scenario.begin("acme", Phase::shadow_sync);
    std::this_thread::sleep_for(Seconds(60));
    // These open the connections of writes and replays, and use up the comparisons of a new statement.
    Client client(deployment.contact_points());
    auto& target = scenario.world().site(Side::target);
    for (const auto node : target.members()) target.cluster().overload(node, Millis(100));
    for (int i = 0; i < 6; ++i) {
        ASSERT_TRUE(client.execute({kNewSession}));
        std::this_thread::sleep_for(Seconds(1));
    }
}

void end_freeze(Scenario& scenario, Side side) {
    std::this_thread::sleep_for(kFreeze);
    scenario.world().site(side).start();
    std::this_thread::sleep_for(3 * kLateWrites);
}

/// The application reads the target from now on.
void expect_session_until(Scenario& scenario, Nanos expiry) {
    succeed(scenario.world(), {"switch", "acme", "--to", "target_primary"});
    Client client(scenario.deployment().contact_points());
    const auto rows = [&client] {
        return client.execute({"SELECT * FROM shop.sessions WHERE tenant_id = 'acme'"}).value().rows.size();
    };
    std::this_thread::sleep_for(expiry - Seconds(4) - elapsed());
    EXPECT_EQ(rows(), 1U);
    std::this_thread::sleep_for(Seconds(8));
    EXPECT_EQ(rows(), 0U);
}

TEST(LateExpiry, AWriteToAFrozenShadowExpiresInTime) {
    Scenario::play({}, [](Scenario& scenario) {
        stand_by_with_sessions(scenario);
        Client client(scenario.deployment().contact_points());
        scenario.world().site(Side::target).freeze_all();
        const auto expiry = elapsed() + kSessionTtl;
        ASSERT_TRUE(client.execute({kNewSession}));
        end_freeze(scenario, Side::target);
        expect_session_until(scenario, expiry);
    });
}

TEST(LateExpiry, ASecondAttemptBesideAFrozenNodeLeavesNoDifference) {
    for (const auto side : routing::kSides) {
        Scenario::play({"replicas"}, [side](Scenario& scenario) {
            stand_by_with_sessions(scenario);
            Client client(scenario.deployment().contact_points());
            scenario.world().site(side).freeze(1);
            const auto wins = [&scenario] { return scenario.metric("penumbra_speculative_wins_total"); };
            const auto earlier_wins = wins();
            const auto began = elapsed();
            // A later write would hide the one that the frozen node has.
            for (int i = 0; i < 30 && wins() == earlier_wins; ++i)
                ASSERT_TRUE(client.execute({"UPDATE shop.sessions USING TTL 9000 SET v = 1 WHERE tenant_id = 'acme'"}));
            EXPECT_LT(elapsed() - began, Seconds(1));
            ASSERT_GT(wins(), earlier_wins);
            end_freeze(scenario, side);
            succeed(scenario.world(), {"verify", "acme"});
        });
    }
}

TEST(LateExpiry, AReplayToAFrozenShadowExpiresInTime) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        stand_by_with_sessions(scenario);
        auto& target = scenario.world().site(Side::target);
        // Unavailable tells the proxy that its own attempt cannot arrive.
        for (const std::size_t node : {1U, 2U}) target.cluster().mark_down(node);
        const auto expiry = elapsed() + kSessionTtl;
        ASSERT_TRUE(Client(scenario.deployment().contact_points()).execute({kNewSession}));
        target.freeze_all();
        for (const std::size_t node : {1U, 2U}) target.cluster().mark_up(node);
        end_freeze(scenario, Side::target);
        expect_session_until(scenario, expiry);
    });
}

TEST(LateExpiry, AWriteToAFrozenPrimaryExpiresOnBothClustersAtOnce) {
    Scenario::play({}, [](Scenario& scenario) {
        stand_by_with_sessions(scenario);
        Client client(scenario.deployment().contact_points());
        scenario.world().site(Side::source).freeze_all();
        ASSERT_FALSE(client.execute({kNewSession}));
        const auto expiry = elapsed() + kFreeze + kSessionTtl;
        end_freeze(scenario, Side::source);
        expect_session_until(scenario, expiry);
    });
}

TEST(LateExpiry, AWriteThatThePrimaryConfirmsLateExpiresOnBothClustersAtOnce) {
    Scenario::play({}, [](Scenario& scenario) {
        stand_by_with_sessions(scenario, {"--request-timeout", "12s"});
        constexpr Seconds kPause{8};
        Client client(scenario.deployment().contact_points());
        ASSERT_TRUE(client.execute({kNewSession}));
        auto& source = scenario.world().site(Side::source);
        source.freeze_all();
        const auto expiry = elapsed() + kPause + kSessionTtl;
        auto write = std::async(std::launch::async, [&client] { return client.execute({kNewSession}).has_value(); });
        std::this_thread::sleep_for(kPause);
        source.start();
        ASSERT_TRUE(write.get());
        std::this_thread::sleep_for(3 * kLateWrites);
        expect_session_until(scenario, expiry);
    });
}

TEST(LateExpiry, EachPendingPartOfABatchKeepsItsTtl) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        stand_by_with_sessions(scenario);
        scenario.begin("birch", Phase::shadow_async);
        // The parts of the batch reuse the exchanges of these requests, and must not take their times.
        std::vector<std::future<bool>> writes(8);
        for (auto& write : writes) {
            write = std::async(std::launch::async, [&scenario] {
                return Client(scenario.deployment().contact_points()).execute({kNewSession}).has_value();
            });
        }
        for (auto& write : writes) ASSERT_TRUE(write.get());
        std::this_thread::sleep_for(Seconds(20));
        auto& target = scenario.world().site(Side::target).cluster();
        for (const std::size_t node : {1U, 2U}) target.mark_down(node);
        std::string batch = "BEGIN UNLOGGED BATCH ";
        for (const std::string tenant : {"acme", "birch", "cedar"})
            batch += "INSERT INTO shop.sessions (tenant_id, v) VALUES ('" + tenant + "', 2) USING TTL 30; ";
        ASSERT_TRUE(Client(scenario.deployment().contact_points()).execute({batch + "APPLY BATCH"}));
        std::this_thread::sleep_for(Millis(100));
        for (const std::size_t node : {1U, 2U}) target.mark_up(node);

        const auto rows = [&target] {
            return target.read("SELECT * FROM shop.sessions WHERE v = 2 ALLOW FILTERING").value().rows.size();
        };
        std::this_thread::sleep_for(Seconds(26));
        EXPECT_EQ(rows(), 2U);
        std::this_thread::sleep_for(Seconds(8));
        EXPECT_EQ(rows(), 0U);
    });
}

TEST(LateExpiry, AWriteThatTheShadowFailsLateKeepsItsExpiry) {
    Scenario::play({}, [](Scenario& scenario) {
        // A follow-up would correct the TTL too.
        stand_by_with_sessions(scenario, {"--shadow-timeout", "3s", "--late-writes", "60s"});
        Client client(scenario.deployment().contact_points());
        scenario.set_links(Side::target, network::blackhole);
        const auto expiry = elapsed() + Seconds(30);
        ASSERT_TRUE(client.execute({"INSERT INTO shop.sessions (tenant_id, v) VALUES ('acme', 2) USING TTL 30"}));
        scenario.set_links(Side::target, network::reset);
        scenario.set_links(Side::target, network::open);

        const auto rows = [&target = scenario.world().site(Side::target).cluster()] {
            return target.read("SELECT * FROM shop.sessions WHERE v = 2 ALLOW FILTERING").value().rows.size();
        };
        std::this_thread::sleep_for(expiry - Seconds(2) - elapsed());
        EXPECT_EQ(rows(), 1U);
        std::this_thread::sleep_for(Millis(3500));
        EXPECT_EQ(rows(), 0U);
    });
}

TEST(LateExpiry, ManyTimeoutsWithATtlDelayNoSwitch) {
    Scenario::play({}, [](Scenario& scenario) {
        auto values = capacities();
        values.follow_ups = 8;
        set_capacities(values);
        stand_by_with_sessions(scenario, {"--late-writes", "60s"});
        scenario.world().site(Side::target).cluster().time_out_writes_with("/* slow */", std::nullopt);
        std::vector<std::future<bool>> writes(40);
        for (auto& write : writes) {
            write = std::async(std::launch::async, [&scenario] {
                return Client(scenario.deployment().contact_points())
                    .execute({kNewSession + " /* slow */"})
                    .has_value();
            });
        }
        for (auto& write : writes) ASSERT_TRUE(write.get());
        std::this_thread::sleep_for(Seconds(2));
        scenario.world().site(Side::target).cluster().time_out_writes_with("", std::nullopt);
        // Memory has a quarter of the capacity that a switch resyncs, and one share of the others. The rest has
        // spilled.
        EXPECT_GE(scenario.metric("penumbra_capacity_exceeded_total{capacity=\"follow_ups\"}"),
                  writes.size() - values.follow_ups / 4 - values.follow_ups);
        Scenario::await("the replay", Seconds(20), [&] { return scenario.migration("acme").pending == 0; });
        succeed(scenario.world(), {"switch", "acme", "--to", "target_primary"});
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
