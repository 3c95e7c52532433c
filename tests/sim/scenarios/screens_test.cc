// What an operator sees who arrives during an incident.

#include <algorithm>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>

#include "cli/text/json_view.h"
#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"
#include "sim/scenarios/users.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Side;
using testing::HasSubstr;

std::vector<std::string> history_marks(Scenario& scenario) {
    const auto history = scenario.get("/v1/history");
    std::vector<std::string> marks;
    for (const auto& one : cli::list(history, "marks"))
        marks.push_back(cli::text(one, "kind") + " " + cli::text(one, "cluster") + " " + cli::text(one, "migrations"));
    return marks;
}

double history_peak(Scenario& scenario, std::string_view series) {
    const auto history = scenario.get("/v1/history");
    double peak = 0;
    for (const auto& one : cli::list(history, "samples")) peak = std::max(peak, cli::number(one, series));
    return peak;
}

TEST(Screens, TheHistoryHasAnIncidentThatNoPageHasWatched) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (const auto* tenant : {"acme", "birch"}) scenario.begin(tenant, routing::Phase::shadow_sync);
        scenario.set_links(Side::source, network::cut);
        std::this_thread::sleep_for(Seconds(30));
        EXPECT_THAT(world.command({"status"}).output, HasSubstr("A failover to the target now: safe"));
        succeed(world, {"failover", "--all", "--to", "target"});
        scenario.write("acme");
        std::this_thread::sleep_for(Seconds(30));
        scenario.set_links(Side::source, network::open);
        std::this_thread::sleep_for(Seconds(60));
        scenario.change_primary("acme");
        std::this_thread::sleep_for(Seconds(10));
        EXPECT_THAT(history_marks(scenario),
                    testing::ElementsAre("down source 0", "failover target 2", "up source 0", "switch source 1"));
        for (const auto* series : {"requests", "pending", "target_p99_ms"})
            EXPECT_GT(history_peak(scenario, series), 0) << series;
        EXPECT_THAT(cli::list(scenario.get("/v1/history?seconds=20"), "samples").size(), testing::AnyOf(3U, 4U));

        EXPECT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
        scenario.deployment().start_all();
        std::this_thread::sleep_for(Seconds(30));
        EXPECT_THAT(history_marks(scenario), testing::ElementsAre("failover target 1", "switch source 1"));
    });
}

TEST(Screens, TheErrorsOfAnOutageEndWithIt) {
    Scenario::play({}, [](Scenario& scenario) {
        const auto is_ongoing = [&] { return cli::truth(scenario.get("/v1/overview"), "errors/ongoing"); };
        scenario.begin("acme", routing::Phase::shadow_sync);
        scenario.set_links(Side::source, network::cut);
        std::this_thread::sleep_for(Seconds(30));
        EXPECT_FALSE(is_ongoing());
        EXPECT_NE(outcome_for(scenario.world(), "", scenario.partition("acme").select()), "ok");
        Scenario::await("the error shows", Seconds(10), is_ongoing);
        scenario.set_links(Side::source, network::open);
        Scenario::await("the source is back", Seconds(30), [&] { return history_marks(scenario).size() == 2; });
        EXPECT_FALSE(is_ongoing());
    });
}

TEST(Screens, AFailoverThatIsReversedWithinOneStepKeepsItsMark) {
    Scenario::play({}, [](Scenario& scenario) {
        scenario.begin("acme", routing::Phase::shadow_sync);
        succeed(scenario.world(), {"failover", "acme", "--to", "target"});
        std::this_thread::sleep_for(Seconds(1));
        scenario.change_primary("acme");
        std::this_thread::sleep_for(Seconds(1));
        EXPECT_THAT(history_marks(scenario), testing::ElementsAre("failover target 1", "switch source 1"));
    });
}

TEST(Screens, AFailoverThatHasEndedKeepsItsMarkAfterARestart) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"migration", "create", "acme", "--tenant", "acme", "--purpose", "standby"});
        succeed(world, {"run", "acme", "--until", "target_primary"});
        succeed(world, {"failover", "acme", "--to", "source"});
        Scenario::await("the failover ends", Seconds(90), [&] {
            return cli::text_or_empty(scenario.get("/v1/migrations/acme"), "health/failed_over_at").empty();
        });
        EXPECT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
        scenario.deployment().start_all();
        std::this_thread::sleep_for(Seconds(10));
        EXPECT_THAT(history_marks(scenario), testing::ElementsAre("failover source 1"));
    });
}

TEST(Screens, AStandbySaysSinceWhenItIsReady) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        const auto outlook = [&](const std::string& member) {
            return cli::text(scenario.get("/v1/migrations/acme"), "health/failover/" + member);
        };
        succeed(world, {"migration", "create", "acme", "--tenant", "acme", "--purpose", "standby"});
        EXPECT_THAT(world.command({"run", "acme"}).errors, testing::Not(HasSubstr("NOT READY")));
        std::this_thread::sleep_for(Seconds(15));
        const auto ready_since = outlook("since");
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_THAT(world.command({"status"}).output, HasSubstr("The standby is ready since " + ready_since));

        scenario.set_links(Side::target, network::cut);
        std::this_thread::sleep_for(Seconds(30));
        EXPECT_EQ(outlook("detail"), "the target is down");
        EXPECT_GT(outlook("since"), ready_since);
        EXPECT_THAT(world.command({"status"}).output, HasSubstr("The standby is NOT READY since " + outlook("since")));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
