// Stories that a random round seldom tells. Each fails without one safeguard.

#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

void complete(Scenario& scenario, const std::string& tenant) {
    scenario.begin(tenant, Phase::target_primary);
    succeed(scenario.world(), {"complete", tenant});
}

void await_cluster(Scenario& scenario, Side side, std::string_view state) {
    Scenario::await(std::string(state), Seconds(20),
                    [&] { return scenario.world().refresh() && scenario.world().view.state_of(side) == state; });
}

void fill_new_table(World& world, const std::string& keyspace) {
    auto& table = world.application.tables.add(keyspace, "later", Columns::plain, KeyForm::tenant);
    ASSERT_EQ(world.session.send_ddl(table.definition), Outcome::applied);
    for (auto& partition : table.partitions) fill(world, partition);
}

TEST(Authority, ARenamedTenantColumnGivesNoRowAway) {
    Scenario::play({}, [](Scenario& scenario) {
        complete(scenario, "acme");
        auto& partition = scenario.partition("acme");
        fill(scenario.world(), partition);
        const std::string rename = "ALTER TABLE shop.orders RENAME tenant_id TO customer";
        for (const auto side : routing::kSides) scenario.world().site(side).execute(rename);
        partition.table().change_schema(rename);
        partition.table().key_columns[0] = "customer";
        std::this_thread::sleep_for(Seconds(5));
        scenario.expect_right_or_refused();
    });
}

TEST(Authority, ALaterTableHasOneOwner) {
    Scenario::play({"shared_tables"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::target_primary);
        succeed(world, {"migration", "create", "shared", "--table", "ref.*"});
        succeed(world, {"complete", "acme"});
        succeed(world, {"run", "shared", "--until", "shadow_sync"});
        fill_new_table(world, "ref");
        succeed(world, {"cleanup", "acme", "--confirm", "acme"});
        succeed(world, {"verify", "shared", "--repair"});
        scenario.expect_nothing_lost("shared");
    });
}

TEST(Authority, ACompleteTenantKeepsItsRowsInALaterTable) {
    Scenario::play({"shared_tables", "fleet"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.avoid(scenario.leader());
        complete(scenario, "acme");
        succeed(world, {"migration", "create", "shared", "--table", "ref.*"});
        succeed(world, {"run", "shared", "--until", "shadow_sync"});
        fill_new_table(world, "ref");
        succeed(world, {"verify", "shared", "--repair"});
        succeed(world, {"cancel", "shared"});
        succeed(world, {"cleanup", "shared", "--confirm", "shared"});
        scenario.expect_nothing_lost("shared");
        succeed(world, {"migration", "delete", "shared"});
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Authority, AnOldBackupKnowsWhatACompleteTenantOwns) {
    Scenario::play({"shared_tables"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& proxy = scenario.deployment().proxies().front();
        const std::string backup = Host::current().directory() / "state.backup";
        complete(scenario, "acme");
        succeed(world, {"state", "backup", "--state", Deployment::directory_of(proxy), "--to", backup});
        succeed(world, {"migration", "create", "shared", "--table", "ref.*"});
        fill_new_table(world, "ref");
        scenario.deployment().kill(proxy);
        proxy.host.lose_disk();
        succeed(world, {"state", "restore", "--state", Deployment::directory_of(proxy), "--from", backup});
        scenario.deployment().start_all();
        scenario.expect_right_or_refused();
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Authority, EveryProxyGivesALaterTableTheSameOwner) {
    for (const bool is_deleted : {false, true}) {
        Scenario::play({"shared_tables", "fleet"}, [is_deleted](Scenario& scenario) {
            auto& world = scenario.world();
            const auto& leader = scenario.leader();
            const Words create{"migration", "create", "shared", "--table", "ref.*"};
            if (is_deleted) succeed(world, create);
            scenario.begin("acme", Phase::target_primary);
            std::this_thread::sleep_for(Seconds(2));
            succeed(world, is_deleted ? Words{"migration", "delete", "shared"} : create);
            succeed(world, {"complete", "acme"});
            scenario.avoid(leader);
            fill_new_table(world, "ref");
            std::this_thread::sleep_for(Seconds(2));
            const auto forwarded = scenario.metric("penumbra_forwarded_total");
            const auto* owner = is_deleted ? "acme" : "shared";
            scenario.expect_nothing_lost(owner);
            EXPECT_EQ(scenario.metric("penumbra_forwarded_total"), forwarded);
            scenario.use(leader);
            scenario.expect_nothing_lost(owner);
        });
    }
}

TEST(Authority, ACleanupWaitsWhileTheAuthorityIsDown) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        complete(scenario, "acme");
        succeed(world, {"cleanup", "acme", "--confirm", "acme", "--rate", "1", "--detach"});
        succeed(world, {"job", "pause", "acme"});
        scenario.set_links(Side::target, network::cut);
        await_cluster(scenario, Side::target, "down");
        world.retired = Side::target;
        world.give_up(Side::target);
        ASSERT_TRUE(std::ranges::any_of(world.only_copies, [](const auto& one) { return !one.second.empty(); }));
        succeed(world, {"job", "resume", "acme"});
        std::this_thread::sleep_for(Seconds(30));
        scenario.expect_right_or_refused();
    });
}

TEST(Authority, ACleanupKeepsTheRowsThatAFailoverLeftBehind) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::target_primary);
        std::this_thread::sleep_for(Seconds(5));
        fill(world, scenario.partition("acme"));
        world.site(Side::source).kill_all();
        world.site(Side::source).cluster().lose_last_writes(Seconds(1));
        scenario.set_links(Side::target, network::cut);
        for (const auto side : routing::kSides) await_cluster(scenario, side, "down");
        world.site(Side::source).start();
        await_cluster(scenario, Side::source, "up");
        fail_over(world, {"failover", "acme", "--to", "source"});
        succeed(world, {"cancel", "acme", "--force", "--reason", "the target is down"});
        scenario.set_links(Side::target, network::open);
        Scenario::await("the target", Seconds(20), [&] { return world.command({"schema", "copy"}).succeeded(); });
        ASSERT_FALSE(world.only_copies.empty());
        const auto refusal = world.command({"cleanup", "acme", "--confirm", "acme"});
        EXPECT_THAT(refusal.output + refusal.errors, testing::HasSubstr("only copy"));
        scenario.expect_right_or_refused();
    });
}

/// Fails acme over to a target without shop.orders. The verify that follows cannot compare that table.
void leave_table_behind(Scenario& scenario) {
    auto& world = scenario.world();
    scenario.begin("acme", Phase::shadow_sync);
    fill(world, scenario.partition("acme"));
    world.site(Side::target).execute("DROP TABLE shop.orders");
    Scenario::await("the doubt", Seconds(20), [&] { return scenario.migration("acme").sync == "unknown"; });
    succeed(world, {"failover", "acme", "--to", "target", "--force"});
    Scenario::await("the verify", Seconds(60), [&] { return scenario.migration("acme").sync == "in_step"; });
}

TEST(Authority, ACleanupKeepsATableThatAFailoverLeftBehind) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        leave_table_behind(scenario);
        succeed(world, {"complete", "acme", "--force", "--reason", "the table is not needed"});
        succeed(world, {"schema", "copy"});
        const auto refusal = world.command({"cleanup", "acme", "--confirm", "acme"});
        EXPECT_THAT(refusal.output + refusal.errors, testing::HasSubstr("only copy"));
    });
}

TEST(Authority, CompleteRefusesToLeaveATableThatAFailoverLeftBehind) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        leave_table_behind(scenario);
        const auto refusal = world.command({"complete", "acme"});
        EXPECT_THAT(refusal.output + refusal.errors, testing::HasSubstr("only the source has shop.orders"));
        succeed(world, {"failover", "acme", "--to", "source"});
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Authority, ASourceThatLostRowsExpiresNoneOnTheTarget) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::target_primary);
        world.explain_differences();
        // The search for expired rows has to read the source before Penumbra notices the restart. The pauses differ,
        // so that the restarts meet it at different points.
        for (int restart = 0; restart < 16; ++restart) {
            world.site(Side::source).kill_all();
            world.site(Side::source).cluster().lose_last_writes(Seconds(60));
            world.site(Side::source).start();
            std::this_thread::sleep_for(Millis(5100 + 130 * restart));
        }
        scenario.expect_nothing_lost("acme");
    });
}

/// A verify waits for a build, so this one begins after it.
void rebuild_view_slowly(Scenario& scenario) {
    const auto& table = scenario.partition("acme").table();
    auto& target = scenario.world().site(Side::target);
    target.cluster().set_build_time(Seconds(20));
    target.execute("DROP MATERIALIZED VIEW " + table.view_name());
    target.execute(table.view_definition());
    std::this_thread::sleep_for(Seconds(2));
}

TEST(Authority, AViewIsRefusedUntilTheSurvivorHasBuiltIt) {
    Scenario::play({"views", "deferred_indexes"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (const char* tenant : {"acme", "birch"}) {
            succeed(world, {"migration", "create", tenant, "--tenant", tenant});
            succeed(world, {"switch", tenant, "--to", "shadow_async"});
        }
        succeed(world, {"copy", "acme"});
        succeed(world, {"verify", "acme"});
        rebuild_view_slowly(scenario);
        scenario.set_links(Side::source, network::cut);
        await_cluster(scenario, Side::source, "down");
        fail_over(world, {"failover", "acme", "--to", "target"});
        std::this_thread::sleep_for(Seconds(5));
        scenario.expect_right_or_refused();
    });
}

TEST(Authority, AForcedSwitchServesNoUnbuiltView) {
    Scenario::play({"views", "deferred_indexes"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        rebuild_view_slowly(scenario);
        succeed(world, {"switch", "acme", "--to", "target_primary", "--force", "--reason", "cannot wait"});
        scenario.expect_right_or_refused();
    });
}

TEST(Authority, AClusterServesNoTableBeforeItHasItsSchemaChanges) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        complete(scenario, "acme");
        auto& partition = scenario.partition("acme");
        scenario.set_links(Side::target, network::cut);
        await_cluster(scenario, Side::target, "down");
        for (const char* change : {"DROP item", "ADD item text"})
            ASSERT_TRUE(
                world.session.change_schema(partition.table(), fmt::format("ALTER TABLE shop.orders {}", change)));
        world.disturbances.mark();
        scenario.set_links(Side::target, network::open);
        Dice dice(1);
        while (!world.session.read(partition, dice) && elapsed() < Seconds(60)) std::this_thread::sleep_for(Millis(1));
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Authority, AWriteOfUnknownOutcomeIsNotReplayedAfterATruncate) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        world.disturbances.mark();
        world.site(Side::source).cluster().time_out_writes(2, std::nullopt);
        Dice dice(1);
        ASSERT_FALSE(world.session.write(partition, insertion(partition.table(), 0, dice), dice));
        ASSERT_TRUE(world.session.change_schema(partition.table(), "TRUNCATE shop.orders"));
        std::this_thread::sleep_for(Seconds(30));
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Authority, AConditionalDeleteTakesTheRowMarkerOfTheShadow) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        fill(world, partition);
        Dice dice(1);
        const auto write = [&](const char* change, const char* condition = "") {
            const Mutation mutation{fmt::format("{} WHERE tenant_id = ? AND id = 0", change), condition};
            EXPECT_TRUE(world.session.write(partition, mutation, dice));
        };
        scenario.set_links(Side::target, network::cut);
        write("DELETE FROM shop.orders", " IF EXISTS");
        write("UPDATE shop.orders SET n = 1");
        scenario.set_links(Side::target, network::open);
        Scenario::await("the replay", Seconds(30), [&] { return scenario.migration("acme").pending == 0; });
        succeed(world, {"run", "acme"});
        write("DELETE n FROM shop.orders");
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Authority, ABallotBelowTheProxysClockIsNoDifferenceAfterASwitch) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        scenario.deployment().proxies().front().host.set_clock_offset(Millis(50));
        std::this_thread::sleep_for(Seconds(1));  // until the proxy has followed the step
        Client client(scenario.deployment().contact_points());
        int id = 100;
        for (const auto* verb : {"run", "reverse"}) {
            const auto insert = [&] {
                return fmt::format("INSERT INTO shop.orders (tenant_id, id, n) VALUES ('acme', {}, 1)", ++id);
            };
            ASSERT_TRUE(client.execute({"BEGIN BATCH " + insert() + " IF NOT EXISTS; " + insert() + " APPLY BATCH"}));
            succeed(world, {verb, "acme"});
            succeed(world, {"verify", "acme"});
        }
    });
}

TEST(Authority, UndoRestoresNoRowThatTheFormerPrimaryHasDeleted) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        fill(world, partition);
        world.write_directly(Side::source, partition, deletion(partition.table(), 0));
        succeed(world, {"verify", "acme", "--repair", "--discard-newer"});
        scenario.change_primary("acme");
        EXPECT_THAT(world.command({"undo", "restore", "acme", "--all"}).output,
                    ::testing::HasSubstr("kept in the undo log"));
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Authority, ARestartWithoutThePhaseKeepsIt) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        const auto restart = [&deployment = scenario.deployment()](const Words& flags) {
            ASSERT_TRUE(deployment.stop(deployment.proxies().front()));
            deployment.launch(deployment.proxies().front(), flags);
            deployment.start_all();
        };
        succeed(world, {"migration", "create", "shop", "--table", "shop.*"});
        succeed(world, {"run", "shop"});
        succeed(world, {"complete", "shop"});
        restart({"--phase", "target_only"});
        fill_new_table(world, "ref");
        restart({});
        Dice dice(1);
        for (auto* partition : world.application.tables.partitions()) EXPECT_TRUE(world.session.read(*partition, dice));
        scenario.expect_nothing_lost("shop");
    });
}

TEST(Authority, AProxyWithANewDiskAcceptsNoRebuiltCluster) {
    Scenario::play({"etcd_state"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::target_primary);
        std::this_thread::sleep_for(Seconds(2));
        auto& proxy = scenario.deployment().proxies().front();
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        proxy.host.lose_disk();
        world.site(Side::target).kill_all();
        world.site(Side::target).cluster().rebuild();
        world.site(Side::target).start();
        scenario.deployment().launch(proxy, {"--force", "--reason", "the disk is lost"});
        scenario.deployment().start_all();
        await_cluster(scenario, Side::target, "replaced");
    });
}

TEST(Authority, ABackdatedWriteRevivesNoRowOnTheShadow) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& partition = *world.application.tables.partitions().front();
        world.write_directly(Side::source, partition, deletion(partition.table(), 0));
        scenario.begin("acme", Phase::shadow_sync);
        Dice dice(1);
        const Mutation event{"INSERT INTO shop.orders (tenant_id, id, n) VALUES (?, 0, 1) USING TIMESTAMP 1000"};
        ASSERT_TRUE(world.session.write(partition, event, dice));
        Scenario::await("the resync", Seconds(5), [&] { return scenario.migration("acme").pending == 0; });
        fail_over(world, {"failover", "acme", "--to", "target"});
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Authority, AReadOfAShadowLetsTheResyncRunThatItWaitsFor) {
    Scenario::play({}, [](Scenario& scenario) {
        scenario.begin("acme", Phase::target_primary);
        Client client(scenario.deployment().contact_points());
        const Request sum{"SELECT sum(n) FROM shop.orders"};
        for (int round = 0; round < 5; ++round) {
            scenario.write("acme");
            const auto began = elapsed();
            const auto result = client.execute(sum);
            ASSERT_TRUE(result) << result.error().what;
            EXPECT_LT(elapsed() - began, Millis(200));
        }
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Authority, ATenantWithACellFromTheFutureMovesAgainAfterACleanup) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        const auto tomorrow = (kEpoch + std::chrono::hours(24)) / Micros(1);
        const Mutation update{
            fmt::format("UPDATE shop.orders USING TIMESTAMP {} SET n = 1 WHERE tenant_id = ? AND id = 0", tomorrow)};
        Dice dice(1);
        ASSERT_TRUE(world.session.write(scenario.partition("acme"), update, dice));
        succeed(world, {"cancel", "acme"});
        succeed(world, {"cleanup", "acme", "--confirm", "acme"});
        succeed(world, {"run", "acme"});
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Authority, AStatementThatTheTargetExecutesOtherwiseIsFoundResyncedAndNamed) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        succeed(world, {"verify", "acme"});
        world.site(Side::target).cluster().ignore_writes_with("n = 0, item");
        Dice dice(1);
        for (int row = 0; row < kRows; ++row) {
            const Mutation update{
                fmt::format("UPDATE shop.orders SET n = 0, item = 'new' WHERE tenant_id = ? AND id = {}", row)};
            ASSERT_TRUE(world.session.write(scenario.partition("acme"), update, dice));
            std::this_thread::sleep_for(Seconds(2));
        }
        succeed(world, {"verify", "acme"});
        const auto refused = world.command({"switch", "acme", "--to", "target_primary"});
        EXPECT_FALSE(refused.succeeded());
        EXPECT_THAT(refused.output + refused.errors,
                    testing::AllOf(testing::HasSubstr("statements_ready"), testing::HasSubstr("store different rows")));
        scenario.expect_nothing_lost("acme");
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
