// No command passes a closed gate without --force, and an unsafe failover stays visible.

#include <string>
#include <thread>

#include <gmock/gmock.h>

#include "cli/text/json_view.h"
#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

constexpr auto kPossibleLoss = "may have lost writes";

/// The migration `one` gets the verdict `unknown` from a closed gate, and `others` stays safe.
void keep_an_unready_standby(Scenario& scenario) {
    auto& world = scenario.world();
    const auto table = scenario.partition("acme").table().full_name();
    succeed(world, {"migration", "create", "one", "--table", table, "--purpose", "standby"});
    succeed(world, {"run", "--all", "--create", "--purpose", "standby"});
    world.site(Side::target).execute("ALTER TABLE " + table + " WITH default_time_to_live = 600");
    std::this_thread::sleep_for(Seconds(15));
}

void lose_the_source(Scenario& scenario) {
    scenario.set_links(Side::source, network::cut);
    std::this_thread::sleep_for(Seconds(15));
}

TEST(Force, ADrillToAStandbyThatLacksRowsIsRefused) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (const auto side : routing::kSides)
            world.site(side).execute("CREATE TABLE shop.drill (tenant_id text, id int, PRIMARY KEY (tenant_id, id))");
        world.site(Side::source).execute("INSERT INTO shop.drill (tenant_id, id) VALUES ('acme', 1)");
        scenario.begin("acme", Phase::shadow_sync);
        world.site(Side::target).execute("TRUNCATE shop.drill");

        const auto refused = world.command({"failover", "--all", "--to", "target"});
        EXPECT_EQ(refused.status, 1);
        EXPECT_THAT(refused.output, AllOf(HasSubstr("the target may lack writes"),
                                          HasSubstr("penumbra failover acme --to target --force")));
        EXPECT_EQ(scenario.migration("acme").phase, Phase::shadow_sync);
        EXPECT_THAT(world.command({"audit"}).output, HasSubstr("acme requires --force"));
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Force, TheSafeMigrationsMoveAndAForcedOneStaysMarked) {
    for (const Words& features : {Words(), Words{"fleet"}}) {
        Scenario::play(features, [](Scenario& scenario) {
            auto& world = scenario.world();
            const auto restart = [&] {
                auto& deployment = scenario.deployment();
                EXPECT_TRUE(deployment.stop(deployment.is_fleet() ? scenario.leader() : deployment.proxies().front()));
                deployment.start_all();
                std::this_thread::sleep_for(Seconds(30));
            };
            keep_an_unready_standby(scenario);
            lose_the_source(scenario);
            EXPECT_EQ(world.command({"failover", "--all", "--to", "target", "--dry-run"}).status, 1);
            EXPECT_EQ(world.command({"failover", "--all", "--to", "target"}).status, 1);
            EXPECT_EQ(scenario.migration("others").phase, Phase::target_primary);
            EXPECT_EQ(scenario.migration("one").phase, Phase::shadow_sync);
            EXPECT_THAT(world.command({"status"}).output, Not(HasSubstr(kPossibleLoss)));

            const auto forced = world.command({"failover", "--all", "--to", "target", "--force"});
            EXPECT_TRUE(forced.succeeded());
            EXPECT_THAT(forced.output, HasSubstr(kPossibleLoss));
            restart();
            for (const Words& words : {Words{"status"}, {"audit"}, {"at-risk", "list"}, {"migration", "show", "one"}})
                EXPECT_THAT(world.command(words).output, AllOf(HasSubstr(kPossibleLoss), HasSubstr("schemas_agree")));
            EXPECT_THAT(world.command({"migration", "show", "others"}).output, Not(HasSubstr(kPossibleLoss)));

            succeed(world, {"at-risk", "drop", "others"});
            EXPECT_THAT(world.command({"status"}).output, HasSubstr(kPossibleLoss));
            succeed(world, {"at-risk", "drop", "one"});
            restart();
            EXPECT_THAT(world.command({"status"}).output, Not(HasSubstr(kPossibleLoss)));
            EXPECT_THAT(world.command({"audit"}).output, HasSubstr("accepts the possible loss of 1 unsafe failover"));
        });
    }
}

TEST(Force, ARetirementObeysTheGatesOfItsChanges) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        lose_the_source(scenario);
        succeed(world, {"failover", "acme", "--to", "target"});
        EXPECT_EQ(world.command({"cluster", "retire", "source", "--dry-run"}).status, 1);
        EXPECT_THAT(world.command({"cluster", "retire", "source"}).errors,
                    AllOf(HasSubstr("acme: source_compared"), HasSubstr("--force")));
        EXPECT_EQ(scenario.migration("acme").phase, Phase::target_primary);
        succeed(world, {"cluster", "retire", "source", "--force", "--reason", "it is lost"});
        EXPECT_EQ(scenario.migration("acme").phase, Phase::target_only);
    });
}

TEST(Force, ALostStandbyIsRetiredWithoutIt) {
    Scenario::play({}, [](Scenario& scenario) {
        scenario.begin("acme", Phase::shadow_sync);
        scenario.set_links(Side::target, network::cut);
        std::this_thread::sleep_for(Seconds(15));
        succeed(scenario.world(), {"cluster", "retire", "target"});
        EXPECT_EQ(scenario.migration("acme").phase, Phase::source_only);
    });
}

TEST(Force, AnAdoptionRequiresItIfRowsOutsideMigrationsWouldReadAsEmpty) {
    for (const bool has_moved_all : {false, true}) {
        Scenario::play({}, [has_moved_all](Scenario& scenario) {
            auto& world = scenario.world();
            scenario.begin("acme", Phase::shadow_sync);
            if (has_moved_all) succeed(world, {"run", "--all", "--create", "--purpose", "standby"});
            auto& source = world.site(Side::source);
            source.kill_all();
            source.cluster().rebuild();
            source.start();
            std::this_thread::sleep_for(Seconds(30));
            succeed(world, {"failover", "--all", "--to", "target"});

            const auto adopted = world.command({"cluster", "adopt", "source"});
            EXPECT_EQ(adopted.succeeded(), has_moved_all) << adopted.errors;
            if (has_moved_all) return;
            EXPECT_THAT(adopted.errors, HasSubstr("the rows outside migrations in "));
            EXPECT_EQ(cli::text(scenario.get("/v1/status"), "clusters/source/state"), "replaced");
            succeed(world, {"cluster", "adopt", "source", "--force", "--reason", "the other tenants have left"});
        });
    }
}

}  // namespace
}  // namespace penumbra::sim::rounds
