// Evidence that does not fit keeps its gate closed.

#include <string>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "base/capacities.h"
#include "sim/scenarios/scenario.h"
#include "sim/scenarios/users.h"

namespace penumbra::sim::rounds {
namespace {

/// Sends reads of `count` different shapes, each of which begins with `selector`.
void send_shapes(Scenario& scenario, std::string selector, int count) {
    const auto& partition = scenario.partition("acme");
    const auto& table = partition.table();
    Client client(scenario.deployment().contact_points(), nullptr);
    for (int i = 0; i < count; ++i, selector += ", id") {
        const auto text = fmt::format("SELECT {} FROM {} WHERE {}", selector, table.full_name(), table.where());
        ASSERT_TRUE(client.execute({partition.bind(text)}));
    }
}

void crash_and_start(Scenario& scenario, const Words& flags = {}) {
    auto& deployment = scenario.deployment();
    deployment.kill(deployment.proxies().front());
    deployment.launch(deployment.proxies().front(), flags);
    deployment.start_all();
}

std::string dry_switch(Scenario& scenario) {
    const auto result =
        scenario.deployment().run({"switch", "acme", "--to", "target_primary", "--dry-run"}, Seconds(40));
    return result.output + result.errors;
}

TEST(GateCapacities, ARefusedStatementOutlivesManyHarmlessOnes) {
    Scenario::play({}, [](Scenario& scenario) {
        set_capacities({.statement_shapes = 2, .unchecked_statements = 30});
        scenario.begin("acme", routing::Phase::shadow_sync);
        auto& target = scenario.world().site(routing::Side::target).cluster();
        target.refuse_statements_with("nightly");
        send_shapes(scenario, "n AS nightly", 1);
        for (const auto* selector : {"id", "id, n", "n, n"}) {
            send_shapes(scenario, selector, 20);
            std::this_thread::sleep_for(Seconds(10));
        }
        EXPECT_GT(scenario.metric("penumbra_capacity_exceeded_total{capacity=\"statement_shapes\"}"), 0);
        EXPECT_THAT(dry_switch(scenario), testing::HasSubstr("the target refuses `select n as nightly"));
        crash_and_start(scenario);
        EXPECT_THAT(dry_switch(scenario), testing::HasSubstr("the target refuses `select n as nightly"));
        target.refuse_statements_with("");
        succeed(scenario.world(), {"run", "acme"});
        EXPECT_EQ(scenario.migration("acme").phase, routing::Phase::target_primary);
    });
}

TEST(GateCapacities, AStatementThatHasOnlyTimedOutCounts) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", routing::Phase::shadow_sync);
        world.site(routing::Side::target).cluster().refuse_statements_with("nightly");
        auto& source = world.site(routing::Side::source).cluster();
        source.miss_reads(0, Seconds(60));
        Client client(scenario.deployment().contact_points());
        ASSERT_FALSE(client.execute({"SELECT n AS nightly FROM shop.orders WHERE tenant_id = 'acme'"}));
        source.heal();
        EXPECT_THAT(dry_switch(scenario), testing::HasSubstr("the target refuses `select n as nightly"));
    });
}

TEST(GateCapacities, ADistantTargetPreparesManyStatementsInTime) {
    Scenario::play({}, [](Scenario& scenario) {
        scenario.begin("acme", routing::Phase::shadow_sync);
        scenario.world().set_distance(routing::Side::target, Millis(80));
        Client client(scenario.deployment().contact_points());
        for (int i = 0; i < 8000; ++i)
            ASSERT_TRUE(client.execute({fmt::format("SELECT n AS n{} FROM shop.orders WHERE tenant_id = 'acme'", i)}));
        EXPECT_THAT(dry_switch(scenario), testing::HasSubstr("can prepare all statement shapes"));
    });
}

TEST(GateCapacities, UncheckedStatementsCloseTheGateUntilTheWindowHasPassed) {
    Scenario::play({}, [](Scenario& scenario) {
        set_capacities({.statement_shapes = 1, .unchecked_statements = 0});
        scenario.begin("acme", routing::Phase::shadow_sync);
        send_shapes(scenario, "id", 3);
        std::this_thread::sleep_for(Seconds(2));
        crash_and_start(scenario);
        EXPECT_THAT(dry_switch(scenario), testing::HasSubstr("did not fit into the record"));
        crash_and_start(scenario, {"--usage-window", "60s"});
        std::this_thread::sleep_for(Seconds(61));
        succeed(scenario.world(), {"run", "acme"});
        EXPECT_EQ(scenario.migration("acme").phase, routing::Phase::target_primary);
    });
}

TEST(GateCapacities, StatementsThatDoNotFitIntoTheStateCloseTheGateAfterARestart) {
    Scenario::play({}, [](Scenario& scenario) {
        set_capacities({.stored_usage_bytes = 0});
        scenario.begin("acme", routing::Phase::shadow_sync);
        send_shapes(scenario, "id", 70);  // Each of the 64 notes takes one entry.
        ASSERT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
        scenario.deployment().start_all();
        EXPECT_THAT(dry_switch(scenario), testing::HasSubstr("did not fit into the record"));
    });
}

TEST(GateCapacities, ARefusalThatDoesNotFitClosesTheGate) {
    Scenario::play({}, [](Scenario& scenario) {
        set_capacities({.incidents = 0});
        scenario.begin("acme", routing::Phase::shadow_sync);
        auto& target = scenario.world().site(routing::Side::target).cluster();
        target.refuse_statements_with("n = 77");
        Client client(scenario.deployment().contact_points());
        ASSERT_TRUE(client.execute({"UPDATE shop.orders SET n = 77 WHERE tenant_id = 'acme' AND id = 77"}));
        std::this_thread::sleep_for(Seconds(2));
        EXPECT_THAT(dry_switch(scenario), testing::HasSubstr("did not fit into the record"));
    });
}

/// The reader reads, and the target then takes something from it.
void expect_closed_for_the_reader(const Capacities& values, const std::string& on_target) {
    Scenario::play({"logins"}, [&](Scenario& scenario) {
        auto& world = scenario.world();
        set_capacities(values);
        succeed(world, {"roles", "copy"});
        scenario.begin("acme", routing::Phase::shadow_sync);
        EXPECT_EQ(outcome_for(world, kReader, scenario.partition("acme").select()), "ok");
        world.site(routing::Side::target).execute(on_target);
        EXPECT_THAT(dry_switch(scenario), testing::HasSubstr("fit into the record"));
    });
}

TEST(GateCapacities, AUserThatDoesNotFitClosesTheGate) {
    expect_closed_for_the_reader({.users = 0}, "ALTER ROLE " + kReader + " WITH PASSWORD = 'another'");
}

TEST(GateCapacities, APermissionThatDoesNotFitClosesTheGate) {
    expect_closed_for_the_reader({.user_permissions = 0}, "REVOKE SELECT ON ALL KEYSPACES FROM " + kReader);
}

}  // namespace
}  // namespace penumbra::sim::rounds
