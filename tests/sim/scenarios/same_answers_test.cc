// A read gives the same answer after a change of the primary, or a gate has named it before.

#include <string>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::AllOf;
using testing::HasSubstr;

std::string printed_answer(World& world, const std::string& text) {
    const auto result = Client(world.deployment.contact_points()).execute({text});
    return result ? result->print() : "error: " + result.error().what;
}

void keep_standby_of_acme(World& world) {
    succeed(world, {"migration", "create", "acme", "--tenant", "acme", "--purpose", "standby"});
    succeed(world, {"run", "acme"});
}

std::string dry_failover(World& world) {
    return world.command({"failover", "acme", "--to", "target", "--dry-run", "-o", "json"}).output;
}

bool is_failover_safe(World& world) {
    return dry_failover(world).contains(R"("safe")");
}

TEST(SameAnswers, OneNodeInAnotherTimeZoneClosesTheGate) {
    for (const bool takes_literals : {true, false}) {
        Scenario::play({}, [takes_literals](Scenario& scenario) {
            auto& world = scenario.world();
            auto& target = world.site(Side::target).cluster();
            if (!takes_literals) target.refuse_statements_with("SELECT toUnixTimestamp((timestamp)");
            const auto last = world.site(Side::target).responsive_nodes().size() - 1;
            target.set_time_zone(last, std::chrono::hours(9));
            keep_standby_of_acme(world);
            EXPECT_TRUE(is_failover_safe(world)) << "no table has a timestamp";

            const auto table = scenario.partition("acme").table().full_name();
            EXPECT_EQ(printed_answer(world, "ALTER TABLE " + table + " ADD days set<timestamp>"), "");
            const auto names_zone = AllOf(HasSubstr("different time zones"), HasSubstr("as UTC+09:00"),
                                          HasSubstr("as UTC+00:00"), HasSubstr("-Duser.timezone"));
            EXPECT_THAT(dry_failover(world), names_zone);
            EXPECT_FALSE(is_failover_safe(world));
            EXPECT_THAT(world.command({"switch", "acme", "--to", "target_primary", "-o", "json"}).output, names_zone);
            EXPECT_EQ(scenario.migration("acme").phase, Phase::shadow_sync);

            target.set_time_zone(last, {});
            EXPECT_TRUE(is_failover_safe(world));
            scenario.change_primary("acme");
        });
    }
}

TEST(SameAnswers, AnOperatorCanStateThatEachTimeHasAZone) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::target).cluster().set_time_zone(0, std::chrono::hours(9));
        scenario.begin("acme", Phase::shadow_sync);
        const auto table = scenario.partition("acme").table().full_name();
        EXPECT_EQ(printed_answer(world, "ALTER TABLE " + table + " ADD day timestamp"), "");
        const auto refused = world.command({"run", "acme", "--until", "target_primary"});
        EXPECT_FALSE(refused.succeeded());
        EXPECT_THAT(refused.output + refused.errors, HasSubstr("=time-zone"));

        auto& proxy = scenario.deployment().proxies().front();
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        scenario.deployment().launch(proxy, {"--accept-schema-loss", table + "=time-zone"});
        Scenario::await("the proxy serves", Seconds(30), [&] { return world.command({"status"}).succeeded(); });
        succeed(world, {"run", "acme", "--until", "target_primary"});
    });
}

TEST(SameAnswers, ACountOfKeyspacesSurvivesAFailoverWithOtherNames) {
    Scenario::play({"renamed_keyspaces"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        keep_standby_of_acme(world);
        const std::string count = "SELECT count(*) FROM system_schema.keyspaces";
        const auto before = printed_answer(world, count);
        EXPECT_THAT(before, testing::Not(HasSubstr("error")));
        EXPECT_TRUE(is_failover_safe(world));
        scenario.set_links(Side::source, network::cut);
        std::this_thread::sleep_for(Seconds(15));
        succeed(world, {"failover", "acme", "--to", "target"});
        EXPECT_EQ(printed_answer(world, count), before);
    });
}

TEST(SameAnswers, ASystemReadThatTheStandbyRefusesIsNamed) {
    struct Case {
        Words features;
        std::string read;
        std::string named;
    };
    for (const auto& one : {
             Case{{"renamed_keyspaces"}, "SELECT JSON count(*) FROM system_schema.keyspaces", "map-keyspace"},
             Case{{"from_5_0"}, "SELECT to_timestamp(now()) FROM system.local", "to_timestamp"},
             Case{{"from_5_0"}, "SELECT * FROM system_schema.column_masks", "column_masks"},
             Case{{"logins", "open_source"}, "SELECT name FROM system_views.settings", "without a login"},
         }) {
        Scenario::play(one.features, [&one](Scenario& scenario) {
            auto& world = scenario.world();
            keep_standby_of_acme(world);
            EXPECT_TRUE(is_failover_safe(world)) << one.read;
            EXPECT_THAT(printed_answer(world, one.read), testing::Not(testing::StartsWith("error")));
            EXPECT_THAT(dry_failover(world), AllOf(HasSubstr("statements_ready"), HasSubstr(one.named)));
            EXPECT_FALSE(is_failover_safe(world)) << one.read;
        });
    }
}

}  // namespace
}  // namespace penumbra::sim::rounds
