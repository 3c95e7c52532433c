// What proves a shadow, and how much an event puts in doubt.

#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "cli/text/json_view.h"
#include "sim/application/mutations.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

std::string text_of(Scenario& scenario, std::string_view member) {
    return cli::text_or_empty(scenario.get("/v1/migrations/acme"), member);
}

std::uint64_t verified_rows(Scenario& scenario) {
    return cli::count(scenario.get("/v1/migrations/acme"), "verify/rows");
}

void await_in_step(Scenario& scenario) {
    Scenario::await("the proof", Seconds(300), [&] {
        const auto migration = scenario.migration("acme");
        return migration.sync == "in_step" && !migration.has_job;
    });
}

/// An administrator drops the table on the target, and creates it again.
void recreate_on_target(World& world, const AppTable& table) {
    world.site(Side::target).execute("DROP TABLE " + table.full_name());
    world.site(Side::target).execute(table.definition);
    world.explain_differences();
}

TEST(Proof, ACopyOverTombstonesProvesNothing) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& partition = scenario.partition("acme");
        fill(world, partition);
        std::this_thread::sleep_for(Seconds(2));
        world.write_directly(Side::target, partition, partition_deletion(partition.table()));
        world.explain_differences();
        succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
        succeed(world, {"switch", "acme", "--to", "shadow_async"});
        succeed(world, {"copy", "acme"});
        EXPECT_EQ(scenario.migration("acme").sync, "unknown");
        Scenario::await("the verify", Seconds(60), [&] { return text_of(scenario, "verify/state") == "differences"; });
        EXPECT_EQ(scenario.migration("acme").sync, "unknown");
        EXPECT_THAT(text_of(scenario, "health/doubt/extent"), testing::StartsWith("1 partition of shop."));
        succeed(world, {"verify", "acme", "--repair", "--in-doubt"});
        EXPECT_LE(verified_rows(scenario), std::uint64_t{kRows});
        succeed(world, {"run", "acme"});
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Proof, AChangedTableIsTheOnlyOneThatIsReadAgain) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (const auto columns : {Columns::plain, Columns::collections})
            fill(world, scenario.partition("acme", columns));
        scenario.begin("acme", Phase::shadow_sync);
        const auto all_rows = verified_rows(scenario);
        recreate_on_target(world, scenario.partition("acme").table());
        Scenario::await("the doubt", Seconds(60), [&] { return verified_rows(scenario) != all_rows; });
        await_in_step(scenario);
        EXPECT_THAT(verified_rows(scenario), testing::AllOf(testing::Gt(0U), testing::Lt(all_rows)));
        succeed(world, {"switch", "acme", "--to", "target_primary"});
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Proof, ADoubtDuringAVerifyOutlastsItAndCostsOnlyItsTable) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (const auto columns : {Columns::plain, Columns::collections})
            fill(world, scenario.partition("acme", columns));
        scenario.begin("acme", Phase::shadow_sync);
        const auto all_rows = verified_rows(scenario);
        succeed(world, {"verify", "acme", "--rate", "1", "--detach"});
        const auto job = cli::count(scenario.get("/v1/migrations/acme"), "job/id");
        const AppTable* finished = nullptr;
        Scenario::await("the end of one table", Seconds(300), [&] {
            const auto progress = scenario.get(fmt::format("/v1/jobs/{}", job));
            for (const auto& read : cli::list(progress, "tables")) {
                if (!cli::truth(read, "finished") || cli::count(read, "rows") == 0) continue;
                for (const auto& table : world.application.tables.all())
                    finished = table.full_name() == cli::text(read, "table") ? &table : finished;
            }
            return finished != nullptr;
        });
        succeed(world, {"job", "pause", "acme"});
        recreate_on_target(world, *finished);
        Scenario::await("the doubt", Seconds(60), [&] { return scenario.migration("acme").sync == "unknown"; });
        succeed(world, {"job", "pace", "acme", "--rate", "1000"});
        succeed(world, {"job", "resume", "acme"});
        await_in_step(scenario);
        EXPECT_LT(verified_rows(scenario), all_rows);
        // The verify may leave the counters to the table's pending resync.
        Scenario::await("the resync", Seconds(60), [&] { return scenario.migration("acme").pending == 0; });
        for (const auto* partition : world.partitions_of("acme"))
            EXPECT_TRUE(world.is_right_on(Side::target, *partition)) << partition->name();
    });
}

TEST(Checkpoints, ManyCopiesShareFourCommitsASecond) {
    Scenario::play({"etcd_state"}, [](Scenario& scenario) {
        constexpr int kCopies = 20;
        auto& world = scenario.world();
        for (const auto side : routing::kSides)
            world.site(side).execute("CREATE TABLE shop.long (tenant_id text, id int, PRIMARY KEY (tenant_id, id))");
        for (int row = 0; row < 400 * kCopies; ++row) {
            world.site(routing::Side::source)
                .execute(fmt::format("INSERT INTO shop.long (tenant_id, id) VALUES ('t{}', {})", row % kCopies, row));
        }
        std::this_thread::sleep_for(Seconds(3));
        for (int copy = 0; copy < kCopies; ++copy) {
            const auto name = fmt::format("t{}", copy);
            succeed(world, {"migration", "create", name, "--table", "shop.long", "--tenant", name});
            succeed(world, {"switch", name, "--to", "shadow_async"});
            succeed(world, {"copy", name, "--rate", "4", "--detach"});
        }
        std::this_thread::sleep_for(Seconds(5));
        const auto before = scenario.deployment().etcd().store().revision();
        std::this_thread::sleep_for(Seconds(20));
        const auto commits = scenario.deployment().etcd().store().revision() - before;
        EXPECT_TRUE(scenario.migration("t0").has_job);
        EXPECT_GE(commits, 2 * kCopies);
        EXPECT_LE(commits, 4 * 20 + kCopies);
    });
}

TEST(Proof, ACopyThatTheSchemasRefuseIsFollowedByASchemaCopy) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", routing::Phase::shadow_async);
        world.site(routing::Side::source).execute("ALTER TABLE shop.orders WITH default_time_to_live = 3600");
        std::this_thread::sleep_for(Seconds(3));  // The proxy loads the schema.
        EXPECT_FALSE(world.command({"copy", "acme"}).succeeded());
        EXPECT_EQ(scenario.migration("acme").next_command, "penumbra schema copy");
        succeed(world, {"schema", "copy"});
        EXPECT_EQ(scenario.migration("acme").next_command, "penumbra copy acme");
        succeed(world, {"copy", "acme"});
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
