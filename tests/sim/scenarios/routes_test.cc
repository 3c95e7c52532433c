// The nodes advertise addresses that no host has.

#include <gmock/gmock.h>

#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

void serve_again_with(Scenario& scenario, const Words& flags) {
    auto& proxy = scenario.deployment().proxies().front();
    ASSERT_TRUE(scenario.deployment().stop(proxy));
    scenario.deployment().launch(proxy, flags);
    scenario.deployment().start_all();
}

TEST(Routes, AFleetAndItsWorkerMoveATenant) {
    Scenario::play({"routes", "replicas", "fleet"}, [](Scenario& scenario) {
        auto& deployment = scenario.deployment();
        deployment.launch(deployment.worker());
        scenario.begin("acme", routing::Phase::target_primary);
        scenario.write("acme");
        scenario.expect_nothing_lost("acme");
        EXPECT_THAT(scenario.world().command({"check"}).output, testing::Not(testing::HasSubstr("-routes")));
        auto processes = deployment.proxies();
        processes.push_back(deployment.worker());
        for (const auto& one : processes) {
            EXPECT_TRUE(one.is_running());
            EXPECT_THAT(one.process->errors(), testing::Not(testing::HasSubstr("10.9."))) << "nothing dials these";
        }
    });
}

TEST(Routes, CheckNamesTheNodesThatHaveNone) {
    Scenario::play({"routes", "replicas"}, [](Scenario& scenario) {
        serve_again_with(scenario, {"--target-routes="});
        const auto said = scenario.world().command({"check"}).output;
        for (const auto* word : {"10.9.2.1:9042", "10.9.2.2:9042", "10.9.2.3:9042", "--target-routes"})
            EXPECT_THAT(said, testing::HasSubstr(word));
    });
}

TEST(Routes, ARouteToTheWrongNodeIsRefused) {
    Scenario::play({"routes", "replicas"}, [](Scenario& scenario) {
        serve_again_with(scenario, {"--target-routes", "10.9.2.1=10.0.2.1,10.9.2.2=10.0.2.3,10.9.2.3=10.0.2.2"});
        EXPECT_THAT(scenario.get("/v1/check"), testing::ResultOf([](const auto& json) { return serialize(json); },
                                                                 testing::HasSubstr("leads to the wrong node")));
        EXPECT_EQ(scenario.metric(R"(penumbra_cluster_nodes_up{cluster="target"})"), 1);
    });
}

TEST(Routes, ARestartUsesThemForTheNodesThatItRemembers) {
    Scenario::play({"routes", "replicas"}, [](Scenario& scenario) {
        const Words one_contact_point{"--source", "10.0.1.1"};
        serve_again_with(scenario, one_contact_point);
        scenario.begin("acme", routing::Phase::shadow_sync);
        scenario.world().site(routing::Side::source).kill(0);
        serve_again_with(scenario, one_contact_point);
        scenario.write("acme");
        scenario.expect_nothing_lost("acme");
    });
}

TEST(TargetContents, CheckNamesWhatDidNotComeFromTheSource) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        const auto said = [&] { return serialize(scenario.get("/v1/check")); };
        EXPECT_THAT(said(), testing::Not(testing::HasSubstr("target_contents")));
        auto& target = world.site(routing::Side::target);
        target.execute(world.application.tables.keyspace_definition("theirs"));
        target.execute("CREATE TABLE theirs.t (id int PRIMARY KEY)");
        target.execute("CREATE TABLE shop.other_team (id int PRIMARY KEY)");
        Scenario::await("check names both", Seconds(10), [&] {
            const auto text = said();
            return text.find("alone: theirs") != std::string::npos &&
                   text.find("shop.other_team") != std::string::npos &&
                   text.find("--map-keyspace shop=") != std::string::npos;
        });
        scenario.begin("acme", routing::Phase::shadow_sync);
        scenario.write("acme");
        EXPECT_THAT(said(), testing::HasSubstr("has too: shop.other_team. "))
            << "the migration's own rows do not count";
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
