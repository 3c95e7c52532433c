// A cluster is up, and too slow to answer the question of a gate.

#include <string>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "cli/text/json_view.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

constexpr Seconds kTooSlow{50};
constexpr auto kClockQuestion = "toUnixTimestamp(now())";

auto names_no_fault() {
    return Not(testing::AnyOf(HasSubstr("he application"), HasSubstr("roles copy"), HasSubstr("roles diff"),
                              HasSubstr("peers"), HasSubstr("schema copy"), HasSubstr("expected-clients"),
                              HasSubstr("sample-period"), HasSubstr("penumbra failover"), HasSubstr("chrony")));
}

/// Leaves acme ready for its switch, with something to check for each gate.
void prepare_switch(Scenario& scenario) {
    auto& world = scenario.world();
    succeed(world, {"roles", "copy"});
    for (const auto side : routing::kSides) {
        world.site(side).cluster().set_build_time({});
        world.site(side).execute("CREATE TABLE shop.labels (tenant_id text PRIMARY KEY, label text)");
        world.site(side).execute("CREATE INDEX by_label ON shop.labels (label)");
    }
    std::this_thread::sleep_for(Seconds(1));
    scenario.begin("acme", Phase::shadow_sync);
    scenario.write("acme");
    succeed(world, {"verify", "acme"});
}

/// Runs the command. The cluster answers in time again after `slow_for`.
CommandResult run_until_fast(World& world, Side slow, Nanos slow_for, const Words& words) {
    const std::jthread recovery([&] {
        std::this_thread::sleep_for(slow_for);
        world.site(slow).cluster().delay_reads_with("", {});
    });
    return world.command(words, slow_for + Seconds(180));
}

struct SlowQuestion {
    std::string gate;
    std::string words;
};

class UnmeasuredGate : public testing::TestWithParam<SlowQuestion> {};

TEST_P(UnmeasuredGate, SaysSoAndRunTriesAgain) {
    Scenario::play({"logins", "default_watches"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        const auto& gate = GetParam().gate;
        prepare_switch(scenario);
        world.site(Side::target).cluster().delay_reads_with(GetParam().words, kTooSlow);
        // A change of the schema outdates what Penumbra knows about the index.
        world.site(Side::target)
            .execute("CREATE KEYSPACE reports WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
        const auto refused = world.command({"switch", "acme", "--to", "target_primary", "-o", "json"}, Seconds(120));
        ASSERT_EQ(refused.status, 1);
        EXPECT_THAT(refused.errors, AllOf(HasSubstr(gate + ": could not be measured"), names_no_fault()));
        const auto report = boost::json::parse(refused.output);
        EXPECT_EQ(cli::text(report, "awaits"), gate);
        EXPECT_THAT(cli::text(report, "remedy"), AllOf(HasSubstr("try again"), names_no_fault()));
        for (const auto& one : cli::list(report, "gates"))
            EXPECT_EQ(cli::find(one, "measured") == nullptr, cli::truth(one, "passed")) << one;

        const auto run = run_until_fast(world, Side::target, Seconds(60), {"run", "acme"});
        EXPECT_TRUE(run.succeeded()) << run.errors;
        EXPECT_THAT(run.errors,
                    AllOf(HasSubstr("waiting: acme: " + gate + ": could not be measured"), names_no_fault()));
        scenario.expect_nothing_lost("acme");
    });
}

INSTANTIATE_TEST_SUITE_P(Each, UnmeasuredGate,
                         testing::Values(SlowQuestion{"clusters_reachable", kClockQuestion},
                                         SlowQuestion{"schemas_agree", "schema_version FROM system.local"},
                                         SlowQuestion{"other_clients", "system_views.clients"},
                                         SlowQuestion{"users_ready", "system_auth"},
                                         SlowQuestion{"statements_ready", "system_views.settings"},
                                         SlowQuestion{"indexes_built", "IndexInfo"}, SlowQuestion{"in_step", "orders"}),
                         [](const auto& one) { return one.param.gate; });

TEST(UnmeasuredGates, ReverseTriesAgain) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::target_primary);
        world.site(Side::source).cluster().delay_reads_with(kClockQuestion, kTooSlow);
        const auto check = world.command({"check"}, Seconds(120));
        EXPECT_EQ(check.status, 1);
        EXPECT_THAT(check.output, AllOf(HasSubstr("could not be measured: the check of the source timed out"),
                                        Not(HasSubstr("Fix the problems")), names_no_fault()));
        EXPECT_EQ(world.command({"reverse", "acme", "--dry-run"}).status, 1);

        const auto reverse = run_until_fast(world, Side::source, Seconds(100), {"reverse", "acme"});
        EXPECT_TRUE(reverse.succeeded()) << reverse.errors;
        EXPECT_THAT(reverse.errors, HasSubstr("waiting: clusters_reachable: could not be measured"));
        EXPECT_EQ(scenario.migration("acme").phase, Phase::shadow_sync);
    });
}

TEST(UnmeasuredGates, AFaultEndsTheCommandAtOnce) {
    Scenario::play({"default_watches"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::target_primary);
        scenario.begin("birch", Phase::shadow_sync);
        for (const auto side : routing::kSides) {
            world.site(side).execute(fmt::format("ALTER TABLE shop.orders ADD only_on_{} int", to_string(side)));
            world.site(side).cluster().delay_reads_with("system_views.clients", kTooSlow);
        }
        for (const auto& words : {Words{"reverse", "acme"}, Words{"run", "birch"}}) {
            const auto refused = world.command(words, Seconds(20));
            EXPECT_EQ(refused.status, 1);
            EXPECT_THAT(refused.errors, AllOf(HasSubstr(": schemas_agree: "), HasSubstr("could not be measured"),
                                              Not(HasSubstr("waiting"))));
        }
    });
}

TEST(UnmeasuredGates, AWaveAsksRarelyAndGivesUpUnlessItMustWait) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& target = world.site(Side::target).cluster();
        for (const auto* tenant : {"acme", "birch", "cedar"})
            succeed(world, {"migration", "create", tenant, "--tenant", tenant});
        target.delay_reads_with(kClockQuestion, kTooSlow);
        std::this_thread::sleep_for(Seconds(120));
        const auto when_idle = target.delayed_reads();

        const auto began = elapsed();
        const auto stopped = world.command({"run", "--all", "--wave", "3"}, Seconds(700));
        EXPECT_EQ(stopped.status, 1);
        EXPECT_GE(elapsed() - began, Seconds(600));
        EXPECT_THAT(stopped.errors, AllOf(HasSubstr("stays in source_only: clusters_reachable: could not be measured"),
                                          names_no_fault()));
        EXPECT_LE(target.delayed_reads(), 6 * when_idle + 40);

        EXPECT_TRUE(run_until_fast(world, Side::target, Seconds(700), {"run", "--all", "--wait"}).succeeded());
    });
}

TEST(UnmeasuredGates, AStandbySaysTheSame) {
    for (const auto& question :
         {SlowQuestion{"clusters_reachable", kClockQuestion}, SlowQuestion{"users_ready", "system_auth"}}) {
        Scenario::play({"logins", "default_watches"}, [&question](Scenario& scenario) {
            auto& world = scenario.world();
            const auto await_ready = [&](bool is_ready) {
                Scenario::await("the standby's readiness", Seconds(150), [&] {
                    return cli::truth(scenario.get("/v1/migrations/acme"), "health/failover/ready") == is_ready;
                });
            };
            succeed(world, {"roles", "copy"});
            succeed(world, {"migration", "create", "acme", "--tenant", "acme", "--purpose", "standby"});
            succeed(world, {"run", "acme"});
            scenario.write("acme");
            await_ready(true);

            world.site(Side::target).cluster().delay_reads_with(question.words, kTooSlow);
            await_ready(false);
            EXPECT_THAT(world.command({"status"}).output,
                        AllOf(HasSubstr(question.gate + ": could not be measured"), names_no_fault()));
            const auto migration = scenario.get("/v1/migrations/acme");
            EXPECT_NE(cli::find(cli::list(migration, "health/obstacles").at(0), "measured"), nullptr);
            world.site(Side::target).cluster().delay_reads_with("", {});
            await_ready(true);

            // The last verdict stands while the primary is slow, because it may be about to die.
            world.site(Side::source).cluster().delay_reads_with(question.words, kTooSlow);
            std::this_thread::sleep_for(Seconds(150));
            EXPECT_THAT(world.command({"status"}).output, AllOf(HasSubstr("could not be measured"), names_no_fault()));
            EXPECT_TRUE(cli::truth(scenario.get("/v1/migrations/acme"), "health/failover/ready"));
        });
    }
}

}  // namespace
}  // namespace penumbra::sim::rounds
