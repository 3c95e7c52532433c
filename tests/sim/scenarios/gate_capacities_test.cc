// Evidence that does not fit keeps its gate closed.

#include <string>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "base/capacities.h"
#include "sim/scenarios/scenario.h"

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

}  // namespace
}  // namespace penumbra::sim::rounds
