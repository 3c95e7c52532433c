// No row stays behind on the source, and no command reports work that it has not done.

#include <algorithm>
#include <thread>

#include <boost/json.hpp>
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "cli/text/json_view.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using ::testing::HasSubstr;

/// The migration acme with the table shop.clicks, which has no model. Its rows are written past Penumbra.
class Clicks {
  public:
    static constexpr int kOnEachReplica = 20;

    explicit Clicks(Scenario& scenario, std::string_view options = "") : scenario_(scenario) {
        for (const auto side : routing::kSides) create_on(side, options);
        std::this_thread::sleep_for(Seconds(5));
        succeed(world_, {"migration", "create", "acme", "--tenant", "acme"});
    }

    void create_on(Side side, std::string_view options = "") {
        world_.site(side).execute(fmt::format(
            "CREATE TABLE shop.clicks (tenant_id text, id int, n int, PRIMARY KEY ((tenant_id, id))){}", options));
    }
    static std::string insert(int id) {
        return fmt::format("INSERT INTO shop.clicks (tenant_id, id, n) VALUES ('acme', {}, 1)", id);
    }
    void add_to_source(int first, int rows) {
        for (int id = first; id < first + rows; ++id) world_.site(Side::source).execute(insert(id));
    }
    /// Each of the source's three replicas gets rows that the others lack, so every quorum misses some.
    void scatter() {
        auto& source = world_.site(Side::source).cluster();
        source.set_hint_delay(std::nullopt);
        for (std::size_t node = 0; node < 3; ++node) {
            source.miss_writes((node + 1) % 3, Seconds(60));
            source.miss_writes((node + 2) % 3, Seconds(60));
            for (int id = 0; id < kOnEachReplica; ++id)
                EXPECT_TRUE(source.request(node, insert((1000 * static_cast<int>(node)) + id), cql::Consistency::one));
            source.heal();
        }
        EXPECT_EQ(source.read_replica(0, "SELECT id FROM shop.clicks")->rows.size(), kOnEachReplica);
        source.set_hint_delay(kHintDelay);
    }
    void stop_node(std::size_t node) {
        world_.disturbances.mark();
        world_.site(Side::source).kill(node);
        world_.site(Side::source).cluster().mark_down(node);
    }
    std::size_t rows_on(Side side) {
        return world_.site(side).cluster().read("SELECT id FROM shop.clicks")->rows.size();
    }
    std::string shown(const std::string& member) { return cli::text(scenario_.get("/v1/migrations/acme"), member); }
    /// The outcomes of a command in the audit log, newest first.
    Words outcomes_of(std::string_view command) {
        Words outcomes;
        const auto log = scenario_.get("/v1/audit");
        for (const auto& entry : cli::list(log, "audit")) {
            if (cli::text(entry, "command") == command) outcomes.push_back(cli::text(entry, "outcome"));
        }
        return outcomes;
    }

  private:
    Scenario& scenario_;
    World& world_ = scenario_.world();
};

TEST(LeftBehind, CompleteComparesAfterAVerifyThatHasJustEnded) {
    for (const auto& words : {Words{"complete", "acme"}, Words{"switch", "acme", "--to", "target_only"}}) {
        Scenario::play({}, [&](Scenario& scenario) {
            auto& world = scenario.world();
            Clicks clicks(scenario);
            clicks.add_to_source(0, 100);
            succeed(world, {"run", "acme"});
            const auto began = elapsed();
            EXPECT_TRUE(world.command({"verify", "acme", "--rate", "10"}, Seconds(300)).succeeded());
            EXPECT_GT(elapsed() - began, Seconds(10));
            clicks.add_to_source(100, 5);
            const auto refused = world.command(words);
            EXPECT_THAT(refused.errors, HasSubstr("They may be the only copy"));
            EXPECT_EQ(scenario.migration("acme").phase, Phase::target_primary);
        });
    }
}

TEST(LeftBehind, CompleteOutlastsItsRequestAndNoLaterCommandReusesItsVerify) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        Clicks clicks(scenario);
        clicks.add_to_source(0, 5);
        succeed(world, {"run", "acme"});
        // Slow reads leave time to pause the verify for longer than the server waits.
        world.site(Side::source).cluster().delay_reads_with("clicks", Seconds(3));
        EXPECT_FALSE(world.command({"complete", "acme"}, Seconds(2)).succeeded());
        succeed(world, {"job", "pause", "acme"});
        std::this_thread::sleep_for(Seconds(40));
        succeed(world, {"job", "resume", "acme"});
        succeed(world, {"job", "watch", "acme"});
        EXPECT_EQ(scenario.migration("acme").phase, Phase::target_primary) << "the operator has interrupted it";

        const auto verifies = clicks.outcomes_of("verify").size();
        const std::jthread operator_beside([&] {
            std::this_thread::sleep_for(Seconds(2));
            EXPECT_TRUE(scenario.deployment().run({"job", "pause", "acme"}, Seconds(5)).succeeded());
            std::this_thread::sleep_for(Seconds(40));
            EXPECT_TRUE(scenario.deployment().run({"job", "resume", "acme"}, Seconds(5)).succeeded());
        });
        EXPECT_TRUE(world.command({"complete", "acme"}, Seconds(120)).succeeded());
        EXPECT_EQ(clicks.outcomes_of("verify").size(), verifies + 1);
        EXPECT_THAT(clicks.outcomes_of("complete"), testing::ElementsAre("done", "refused", "refused"));
    });
}

TEST(LeftBehind, AForcedCompleteComparesTooAndACleanupKnowsTheResult) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        Clicks clicks(scenario);
        succeed(world, {"run", "acme"});
        clicks.add_to_source(0, 5);
        succeed(world, {"complete", "acme", "--force", "--reason", "a test"});
        EXPECT_THAT(clicks.outcomes_of("verify"), testing::ElementsAre("failed", "done"));
        EXPECT_EQ(world.command({"cleanup", "acme", "--confirm", "acme"}).status, 1);
        EXPECT_EQ(clicks.rows_on(Side::source), 5);
    });
}

TEST(LeftBehind, RunMovesRowsThatOnlyOneReplicaHas) {
    for (const auto& features : {Words{"replicas"}, Words{"replicas", "fleet"}}) {
        Scenario::play(features, [](Scenario& scenario) {
            Clicks clicks(scenario);
            clicks.scatter();
            succeed(scenario.world(), {"run", "acme"});
            EXPECT_EQ(clicks.rows_on(Side::target), 3 * Clicks::kOnEachReplica);
            EXPECT_THAT(clicks.outcomes_of("copy"), testing::ElementsAre("done"));
            EXPECT_THAT(clicks.outcomes_of("verify"), testing::ElementsAre("done"));
            succeed(scenario.world(), {"complete", "acme"});
        });
    }
}

TEST(LeftBehind, RowsOfOneReplicaMoveWithoutReadRepair) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        Clicks clicks(scenario, " WITH read_repair = 'NONE'");
        clicks.scatter();
        succeed(scenario.world(), {"run", "acme", "--until", "shadow_sync"});
        succeed(scenario.world(), {"verify", "acme", "--repair"});
        succeed(scenario.world(), {"run", "acme"});
        succeed(scenario.world(), {"complete", "acme"});
        EXPECT_EQ(clicks.rows_on(Side::target), 3 * Clicks::kOnEachReplica);
    });
}

TEST(LeftBehind, TheFirstSwitchWaitsForAReplicaThatIsDown) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        Clicks clicks(scenario);
        clicks.scatter();
        clicks.stop_node(2);
        const auto refused = world.command({"run", "acme"}, Seconds(90));
        EXPECT_EQ(refused.status, 1);
        EXPECT_THAT(refused.errors, HasSubstr("Start or replace each node that is down"));
        EXPECT_EQ(clicks.rows_on(Side::target), 2 * Clicks::kOnEachReplica) << "the copy does what it can";
        EXPECT_THAT(world.command({"switch", "acme", "--to", "target_primary"}).errors,
                    HasSubstr("not every replica of the source can be read"));
        EXPECT_THAT(clicks.shown("health/summary"), HasSubstr("not every replica"));
        EXPECT_EQ(clicks.shown("health/sync"), "unknown");

        world.site(Side::source).start();
        Scenario::await("Penumbra's own verify", Seconds(120),
                        [&] { return clicks.shown("health/sync") == "in_step"; });
        EXPECT_EQ(clicks.rows_on(Side::target), 3 * Clicks::kOnEachReplica);
        clicks.stop_node(1);
        succeed(world, {"run", "acme"});
    });
}

TEST(LeftBehind, TheFirstVerifyKeepsItsProgressWhenANodeDies) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        Clicks clicks(scenario);
        clicks.add_to_source(0, 300);
        succeed(world, {"switch", "acme", "--to", "shadow_async"});
        succeed(world, {"copy", "acme"});
        succeed(world, {"verify", "acme", "--rate", "20", "--detach"});
        Scenario::await("half of the rows", Seconds(120),
                        [&] { return cli::count(scenario.get("/v1/migrations/acme"), "job/progress/rows") > 150; });
        clicks.stop_node(1);
        EXPECT_EQ(world.command({"job", "watch", "acme"}, Seconds(60)).status, 1);
        world.site(Side::source).start();
        std::this_thread::sleep_for(Seconds(5));
        const auto resumed = world.command({"verify", "acme", "-o", "json"});
        ASSERT_TRUE(resumed.succeeded());
        const auto job = scenario.get(fmt::format("/v1/jobs/{}", cli::count(boost::json::parse(resumed.output), "id")));
        const auto& tables = cli::list(job, "tables");
        EXPECT_TRUE(std::ranges::any_of(tables, [](const auto& one) { return cli::count(one, "rows_resumed") > 100; }))
            << job;
        EXPECT_EQ(clicks.shown("health/sync"), "in_step");
    });
}

TEST(LeftBehind, RetryAndResyncFailIfTheClusterRejectsTheWritesAgain) {
    for (const bool lacks_table : {true, false}) {
        Scenario::play({}, [&](Scenario& scenario) {
            auto& world = scenario.world();
            auto& target = world.site(Side::target);
            Clicks clicks(scenario);
            succeed(world, {"run", "acme", "--until", "shadow_sync"});
            lacks_table ? target.execute("DROP TABLE shop.clicks") : target.cluster().refuse_writes(Seconds(3600));
            Client client(world.deployment.contact_points());
            for (int id = 0; id < 3; ++id) EXPECT_TRUE(client.execute({Clicks::insert(id)}));
            Scenario::await("the rejections", Seconds(400), [&] { return scenario.migration("acme").rejected == 3; });
            for (const std::string action : {"retry", "resync"}) {
                const auto result = world.command({"rejected", action, "acme", "-o", "json"});
                EXPECT_EQ(result.status, 1) << action;
                const auto report = boost::json::parse(result.output);
                EXPECT_THAT(cli::list(report, "done"), testing::IsEmpty()) << report;
                EXPECT_THAT(cli::list(report, "failed"), testing::SizeIs(3)) << report;
                EXPECT_EQ(cli::count(report, "left"), 3) << report;
                EXPECT_THAT(clicks.outcomes_of("set-aside " + action), testing::ElementsAre("failed"));
            }
            target.cluster().heal();
            succeed(world, {"schema", "copy"});
            succeed(world, {"rejected", "retry", "acme"});
            EXPECT_EQ(clicks.rows_on(Side::target), 3);
        });
    }
}

TEST(LeftBehind, ARefusedSchemaCopyIsNotAuditedAsDone) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        Clicks clicks(scenario);
        world.site(Side::source).execute("CREATE TABLE shop.views (tenant_id text PRIMARY KEY)");
        world.site(Side::target).cluster().refuse_statements_with("CREATE TABLE");
        const auto result = world.command({"schema", "copy"});
        EXPECT_EQ(result.status, 1);
        EXPECT_THAT(result.output, HasSubstr("refused"));
        EXPECT_THAT(clicks.outcomes_of("schema copy"), testing::ElementsAre("failed", "done"));
        EXPECT_EQ(world.command({"schema", "copy", "--table", "shop.clicks"}).status, 1);
        EXPECT_THAT(clicks.outcomes_of("schema copy"), testing::ElementsAre("failed", "failed", "done"));
    });
}

TEST(LeftBehind, AStoppedVerifyStaysStoppedAfterACrash) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        Clicks clicks(scenario);
        clicks.add_to_source(0, 100);
        succeed(world, {"switch", "acme", "--to", "shadow_async"});
        succeed(world, {"copy", "acme"});
        succeed(world, {"verify", "acme", "--rate", "1", "--detach"});
        EXPECT_THAT(clicks.outcomes_of("verify"), testing::ElementsAre("started"));
        succeed(world, {"job", "stop", "acme"});
        scenario.write("acme");
        auto& proxy = scenario.deployment().proxies().front();
        // A write is in flight at the crash, so the next start has a doubt.
        world.disturbances.mark();
        world.site(Side::source).cluster().delay_responses_to_writes_with("clicks", Seconds(1));
        std::jthread writer(
            [&] { EXPECT_FALSE(Client(world.deployment.contact_points()).execute({Clicks::insert(100)})); });
        std::this_thread::sleep_for(Millis(500));
        scenario.deployment().kill(proxy);
        writer.join();
        scenario.deployment().start_all();
        std::this_thread::sleep_for(Seconds(90));
        EXPECT_THAT(clicks.outcomes_of("verify"), testing::ElementsAre("stopped"));
        EXPECT_THAT(clicks.shown("health/summary"), HasSubstr("an operator has stopped the verify"));

        scenario.write("acme");
        world.disturbances.mark();
        world.site(Side::target).kill_all();
        std::this_thread::sleep_for(Seconds(2));
        world.site(Side::target).start();
        Scenario::await("the verify of a new doubt", Seconds(90),
                        [&] { return clicks.shown("health/sync") == "in_step"; });
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
