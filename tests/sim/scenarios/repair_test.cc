// Replays, resyncs, copies and repairs that meet each other on one row.

#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "base/capacities.h"
#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

void acknowledge(World& world, Partition& partition, const Mutation& mutation) {
    Dice dice(1);
    EXPECT_TRUE(world.session.write(partition, mutation, dice)) << mutation.text;
}

void await_replay(Scenario& scenario) {
    Scenario::await("the replay", Seconds(60), [&] {
        const auto migration = scenario.migration("acme");
        return migration.pending == migration.rejected && !migration.has_job;
    });
}

/// The target rejects the INSERT of a new row. It then refuses the DELETE, whose resync finds nothing to delete.
void reject_a_row_and_delete_it(Scenario& scenario) {
    auto& world = scenario.world();
    scenario.begin("acme", Phase::shadow_sync);
    auto& partition = scenario.partition("acme");
    auto& target = world.site(Side::target).cluster();
    Dice dice(1);
    acknowledge(world, partition, deletion(partition.table(), 0));
    scenario.set_links(Side::target, network::cut);
    acknowledge(world, partition, insertion(partition.table(), 0, dice));
    target.refuse_writes(Seconds(600));
    scenario.set_links(Side::target, network::open);
    await_replay(scenario);
    acknowledge(world, partition, deletion(partition.table(), 0));
    await_replay(scenario);
    target.heal();
    EXPECT_EQ(scenario.migration("acme").rejected, 1);
}

TEST(Repair, ARetriedWriteRestoresNoDeletedRow) {
    Scenario::play({}, [](Scenario& scenario) {
        reject_a_row_and_delete_it(scenario);
        succeed(scenario.world(), {"rejected", "retry", "acme"});
        await_replay(scenario);
        EXPECT_EQ(scenario.migration("acme").sync, "in_step");
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Repair, ARetriedWriteRestoresNoDeletedRowUnderTheNextLeader) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        reject_a_row_and_delete_it(scenario);
        auto& former = scenario.leader();
        scenario.set_links(Side::target, network::cut);
        EXPECT_THAT(scenario.world().command({"rejected", "retry", "acme"}).output,
                    ::testing::HasSubstr("1 write still pending"));
        scenario.avoid(former);
        ASSERT_TRUE(scenario.deployment().stop(former));
        scenario.set_links(Side::target, network::open);
        EXPECT_NE(&scenario.leader(), &former);
        await_replay(scenario);
        EXPECT_FALSE(scenario.world().rows_on(Side::target, scenario.partition("acme")).contains(0));
    });
}

TEST(Repair, ARetryAfterAFailoverAppliesConditionalWritesOnBothClusters) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        const auto& table = partition.table();
        auto& target = world.site(Side::target).cluster();
        Dice dice(1);
        const auto if_absent = [&](int row) { return Mutation{insertion(table, row, dice).text, " IF NOT EXISTS"}; };
        const Mutation removal{"DELETE item FROM shop.orders WHERE tenant_id = ? AND id = 0", " IF EXISTS"};
        for (const int row : {0, 1, 2}) acknowledge(world, partition, deletion(table, row));
        scenario.set_links(Side::target, network::cut);
        for (const auto& mutation :
             {insertion(table, 0, dice), removal, if_absent(1), deletion(table, 1), if_absent(2)})
            acknowledge(world, partition, mutation);
        scenario.set_links(Side::source, network::cut);
        target.refuse_writes(Seconds(600));
        scenario.set_links(Side::target, network::open);
        std::this_thread::sleep_for(Seconds(10));
        succeed(world, {"failover", "acme", "--to", "target"});
        EXPECT_EQ(scenario.migration("acme").rejected, 5);
        EXPECT_EQ(scenario.migration("acme").at_risk_listed, 5);
        target.heal();
        scenario.set_links(Side::source, network::open);
        await_replay(scenario);
        ASSERT_FALSE(world.rows_on(Side::source, partition).contains(2)) << "the new primary's rows decide a resync";

        succeed(world, {"rejected", "retry", "acme"});
        await_replay(scenario);
        EXPECT_EQ(scenario.migration("acme").rejected, 0);
        for (const auto side : routing::kSides) EXPECT_TRUE(world.is_right_on(side, partition));
    });
}

TEST(Repair, APendingWriteRestoresNoRowWhoseTombstoneAShortGraceHasRemoved) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        auto& target = world.site(Side::target);
        Dice dice(1);
        world.disturbances.mark();
        target.cluster().time_out_writes_with("INSERT", std::nullopt);
        target.execute("ALTER TABLE shop.orders WITH gc_grace_seconds = 30");
        acknowledge(world, partition, insertion(partition.table(), 0, dice));
        acknowledge(world, partition, deletion(partition.table(), 0));
        std::this_thread::sleep_for(Seconds(5));
        scenario.set_links(Side::target, network::cut);
        target.cluster().time_out_writes_with("", std::nullopt);
        std::this_thread::sleep_for(Seconds(40));
        target.cluster().purge();
        target.execute("ALTER TABLE shop.orders WITH gc_grace_seconds = 864000");
        scenario.set_links(Side::target, network::open);
        await_replay(scenario);
        EXPECT_FALSE(world.rows_on(Side::target, partition).contains(0));
    });
}

TEST(Repair, AResyncLeavesNoTombstoneInTheFuture) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        const auto tomorrow = fmt::format("USING TIMESTAMP {}", (kEpoch + std::chrono::hours(24)) / Micros(1));
        const auto send_dated = [&](std::string_view before, std::string_view after) {
            for (const int row : {0, 1}) {
                acknowledge(world, partition,
                            {fmt::format("{} {} {} WHERE tenant_id = ? AND id = {}", before, tomorrow, after, row)});
            }
        };
        send_dated("UPDATE shop.orders", "SET n = 1");
        scenario.set_links(Side::target, network::cut);
        ASSERT_TRUE(world.session.change_schema(partition.table(), "TRUNCATE shop.orders"));
        // The primary lacks row 0, and only one cell of row 1.
        acknowledge(world, partition, {"UPDATE shop.orders SET item = 'new' WHERE tenant_id = ? AND id = 1"});
        scenario.set_links(Side::target, network::open);
        await_replay(scenario);
        EXPECT_NE(scenario.migration("acme").sync, "in_step");
        EXPECT_THAT(world.command({"rejected", "list", "-o", "json"}).output,
                    ::testing::AllOf(::testing::HasSubstr("2 values refused"), ::testing::HasSubstr(tomorrow)));

        send_dated("DELETE n FROM shop.orders", "");
        succeed(world, {"rejected", "retry", "acme"});
        await_replay(scenario);
        fill(world, partition);
        succeed(world, {"run", "acme", "--until", "target_primary"});
        scenario.expect_nothing_lost("acme");
    });
}

Mutation postdated_update(Micros timestamp) {
    return {fmt::format("UPDATE shop.orders USING TIMESTAMP {} SET n = 1 WHERE tenant_id = ? AND id = {}",
                        timestamp.count(), kRows)};
}

/// Only the target has a cell of tomorrow. A repair saves it for undo, and refuses to delete it.
CommandResult repair_a_future_cell(Scenario& scenario) {
    scenario.begin("acme", Phase::shadow_sync);
    auto& world = scenario.world();
    world.write_directly(Side::target, scenario.partition("acme"), postdated_update(kEpoch + std::chrono::hours(24)));
    return world.command({"verify", "acme", "--discard-newer"});
}

TEST(Repair, TheStatusNamesTheRemedyOfARefusedRepair) {
    Scenario::play({}, [](Scenario& scenario) {
        using ::testing::HasSubstr;
        auto& world = scenario.world();
        const auto repair = repair_a_future_cell(scenario);
        EXPECT_EQ(repair.status, 1);
        EXPECT_THAT(repair.output + repair.errors, ::testing::Not(HasSubstr("--discard-newer")));
        const auto tomorrow = fmt::format("USING TIMESTAMP {}", (kEpoch + std::chrono::hours(24)) / Micros(1));
        EXPECT_THAT(world.command({"migration", "show", "acme"}).output, HasSubstr(tomorrow));
        EXPECT_EQ(scenario.migration("acme").next_command, "penumbra verify acme --repair --in-doubt");
        const auto gates = world.command({"switch", "acme", "--to", "target_primary", "--dry-run"}).output;
        EXPECT_THAT(gates, ::testing::AllOf(HasSubstr(tomorrow), ::testing::Not(HasSubstr("fixes them"))));

        acknowledge(world, scenario.partition("acme"),
                    {fmt::format("DELETE n FROM shop.orders {} WHERE tenant_id = ? AND id = {}", tomorrow, kRows)});
        follow_advice(world, scenario.migration("acme"));
        EXPECT_EQ(scenario.migration("acme").sync, "in_step");
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Repair, UndoCountsAndDropsSingleEntries) {
    Scenario::play({}, [](Scenario& scenario) {
        using ::testing::HasSubstr;
        auto& world = scenario.world();
        repair_a_future_cell(scenario);
        const auto saved = [&] { return world.command({"undo", "export", "acme"}).output; };
        EXPECT_THAT(world.command({"undo", "drop", "acme", "--entry", "9"}).errors, HasSubstr("no undo entry 9"));
        for (const auto& selection : {Words{"--entry", "1"}, Words{"--all"}}) {
            Words dry_run{"undo", "drop", "acme", "--dry-run"};
            dry_run.insert(dry_run.end(), selection.begin(), selection.end());
            EXPECT_THAT(world.command(dry_run).output, HasSubstr("1 "));
        }
        EXPECT_THAT(saved(), HasSubstr("SET n = 1"));
        succeed(world, {"undo", "drop", "acme", "--entry", "1"});
        EXPECT_THAT(saved(), ::testing::Not(HasSubstr("SET n = 1")));
    });
}

// The saved difference is the shadow's surplus minus the updates that it had missed.
TEST(Repair, UndoOfAllLeavesOutACounterThatHadPendingUpdates) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        Client client(scenario.deployment().contact_points());
        const auto add = [](int count) {
            return fmt::format("UPDATE shop.tallies SET n = n + {} WHERE tenant_id = 'acme'", count);
        };
        ASSERT_TRUE(client.execute({"CREATE TABLE shop.tallies (tenant_id text PRIMARY KEY, n counter)"}));
        ASSERT_TRUE(client.execute({add(1)}));
        scenario.begin("acme", Phase::shadow_sync);
        world.explain_differences();
        world.site(Side::target).execute(add(10));
        ASSERT_FALSE(world.command({"verify", "acme"}).succeeded());
        scenario.set_links(Side::target, network::cut);
        std::this_thread::sleep_for(Seconds(10));  // The failure detector reports it.
        ASSERT_TRUE(client.execute({add(3)}));
        scenario.set_links(Side::target, network::open);
        Scenario::await("the resync", Seconds(60), [&] { return scenario.migration("acme").pending == 0; });
        ASSERT_THAT(world.command({"undo", "export", "acme"}).output, ::testing::HasSubstr("n = n + 7"));
        EXPECT_THAT(world.command({"undo", "restore", "acme", "--all"}).output,
                    ::testing::HasSubstr("kept in the undo log"));
        EXPECT_EQ(world.site(Side::source).cluster().read("SELECT n FROM shop.tallies").value().print(), "(4)");
    });
}

void expect_undo_restores_no_row(Scenario& scenario) {
    auto& world = scenario.world();
    ASSERT_THAT(world.command({"undo", "export", "acme"}).output, ::testing::HasSubstr("SET n = 1"));
    EXPECT_THAT(world.command({"undo", "restore", "acme", "--all"}).output,
                ::testing::HasSubstr("kept in the undo log"));
    EXPECT_TRUE(world.rows_on(Side::source, scenario.partition("acme")).empty());
}

TEST(Repair, UndoRestoresNoFutureCellOverATruncate) {
    Scenario::play({}, [](Scenario& scenario) {
        repair_a_future_cell(scenario);
        ASSERT_TRUE(scenario.world().session.change_schema(scenario.partition("acme").table(), "TRUNCATE shop.orders"));
        await_replay(scenario);
        expect_undo_restores_no_row(scenario);
    });
}

TEST(Repair, UndoRestoresNoCellOfAFastClockThatATruncateRemoved) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        acknowledge(world, partition, postdated_update(Micros(Clock::system().wall_micros()) + Seconds(20)));
        scenario.set_links(Side::target, network::cut);
        ASSERT_TRUE(world.session.change_schema(partition.table(), "TRUNCATE shop.orders"));
        std::this_thread::sleep_for(Seconds(21));  // The resync sees a timestamp in the past.
        scenario.set_links(Side::target, network::open);
        await_replay(scenario);
        expect_undo_restores_no_row(scenario);
    });
}

TEST(Repair, AResyncOutwaitsTheTombstoneOfAFastClock) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        const auto soon = Clock::system().wall_micros() + Micros(Seconds(45)).count();
        acknowledge(
            world, partition,
            {fmt::format("UPDATE shop.orders USING TIMESTAMP {} SET n = 1 WHERE tenant_id = ? AND id = 0", soon)});
        // The resync of the TRUNCATE deletes the row on the shadow at that time. The primary has no such tombstone.
        scenario.set_links(Side::target, network::cut);
        ASSERT_TRUE(world.session.change_schema(partition.table(), "TRUNCATE shop.orders"));
        scenario.set_links(Side::target, network::open);
        await_replay(scenario);
        ASSERT_LT(Clock::system().wall_micros() + Micros(Seconds(20)).count(), soon);

        acknowledge(world, partition, {"UPDATE shop.orders SET item = 'new' WHERE tenant_id = ? AND id = 0"});
        await_replay(scenario);
        EXPECT_EQ(scenario.migration("acme").rejected, 0);
        succeed(world, {"run", "acme", "--until", "target_primary"});
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Repair, ARetryOutlivesACrash) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& deployment = scenario.deployment();
        reject_a_row_and_delete_it(scenario);
        scenario.set_links(Side::target, network::cut);
        EXPECT_THAT(scenario.world().command({"rejected", "retry", "acme"}).output,
                    ::testing::HasSubstr("1 write still pending"));
        deployment.kill(deployment.proxies().front());
        scenario.set_links(Side::target, network::open);
        deployment.start_all();
        await_replay(scenario);
        EXPECT_EQ(scenario.migration("acme").sync, "in_step");
        scenario.expect_right_or_refused();
    });
}

TEST(Repair, AFailoverListsARejectedWriteThatItApplies) {
    Scenario::play({}, [](Scenario& scenario) {
        reject_a_row_and_delete_it(scenario);
        fail_over(scenario.world(), {"failover", "acme", "--to", "target"});
        EXPECT_EQ(scenario.migration("acme").at_risk_listed, 1);
    });
}

TEST(Repair, AFailoverAppliesNoRejectedWriteOverATruncate) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        reject_a_row_and_delete_it(scenario);
        auto& partition = scenario.partition("acme");
        ASSERT_TRUE(world.session.change_schema(partition.table(), "TRUNCATE shop.orders"));
        await_replay(scenario);
        fail_over(world, {"failover", "acme", "--to", "target"});
        EXPECT_TRUE(world.rows_on(Side::target, partition).empty());
        EXPECT_EQ(scenario.migration("acme").rejected, 0);
    });
}

TEST(Repair, ARefusedWriteStaysPendingWhileTheShadowMayApplyIt) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        world.disturbances.mark();
        world.site(Side::source).cluster().refuse_writes(Seconds(1));
        world.site(Side::target).cluster().time_out_writes(1, Seconds(4));
        Dice dice(1);
        ASSERT_FALSE(world.session.write(partition, insertion(partition.table(), 0, dice), dice));
        Scenario::await("the late write", kLateWrites,
                        [&] { return world.site(Side::target).cluster().pending_writes() == 0; });
        EXPECT_EQ(scenario.migration("acme").pending, 1);
        await_replay(scenario);
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Repair, TheVerifyAfterACrashWaitsForLateWrites) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        world.disturbances.mark();
        world.site(Side::source).cluster().refuse_writes(Seconds(1));
        world.site(Side::target).cluster().time_out_writes(1, Seconds(4));
        Dice dice(1);
        ASSERT_FALSE(world.session.write(partition, insertion(partition.table(), 0, dice), dice));
        world.deployment.kill(world.deployment.proxies().front());
        world.explain_differences();
        world.deployment.start_all();
        scenario.change_primary("acme");
        std::this_thread::sleep_for(kLateWrites);
        scenario.expect_nothing_lost("acme");
    });
}

/// A failover leaves the row `kRows` of acme on the source alone. Then its partition gets a pending resync.
void resync_only_copy(Scenario& scenario) {
    auto& world = scenario.world();
    scenario.begin("acme", Phase::shadow_sync);
    auto& partition = scenario.partition("acme");
    Dice dice(1);
    world.write_directly(Side::source, partition, insertion(partition.table(), kRows, dice));
    ASSERT_FALSE(world.command({"verify", "acme"}).succeeded());
    fail_over(world, {"failover", "acme", "--to", "target"});
    await_replay(scenario);
    // The source refuses the deletion of other rows, so the whole partition is resynced.
    world.site(Side::source).cluster().refuse_writes(Seconds(1));
    acknowledge(world, partition, {"DELETE FROM shop.orders WHERE tenant_id = ? AND id < 0"});
    world.site(Side::source).cluster().heal();
}

TEST(Repair, AResyncKeepsTheOnlyCopyOfARowWhileTheUndoLogIsFull) {
    set_capacities({.undo_bytes = 1});
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        resync_only_copy(scenario);
        Scenario::await("the rejection", Seconds(120), [&] { return scenario.migration("acme").rejected == 1; });
        EXPECT_TRUE(world.rows_on(Side::source, scenario.partition("acme")).contains(kRows));
        EXPECT_THAT(world.command({"rejected", "list", "acme"}).output, testing::HasSubstr("the undo log is full"));
    });
    set_capacities({});
}

TEST(Repair, AResyncSavesTheOnlyCopyOfARow) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        resync_only_copy(scenario);
        auto& partition = scenario.partition("acme");
        await_replay(scenario);
        ASSERT_FALSE(world.rows_on(Side::source, partition).contains(kRows));
        succeed(world, {"undo", "restore", "acme", "--all"});
        EXPECT_TRUE(world.rows_on(Side::target, partition).contains(kRows));
    });
}

TEST(Repair, AShadowIsUnknownFromTheFirstDifferenceOfAVerify) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        Dice dice(1);
        world.write_directly(Side::source, partition, insertion(partition.table(), kRows, dice));
        world.site(Side::target).cluster().time_out_writes(100, std::nullopt);
        succeed(world, {"verify", "acme", "--repair", "--detach"});
        std::this_thread::sleep_for(Seconds(3));
        ASSERT_TRUE(scenario.migration("acme").has_job);
        EXPECT_EQ(scenario.migration("acme").sync, "unknown");
        succeed(world, {"job", "stop", "acme"});
        await_replay(scenario);
        EXPECT_EQ(scenario.migration("acme").sync, "unknown");
        world.site(Side::target).cluster().heal();
        succeed(world, {"verify", "acme", "--repair"});
        EXPECT_EQ(scenario.migration("acme").sync, "in_step");
        scenario.expect_nothing_lost("acme");
    });
}

/// A write of acme times out, and the source applies it late. `commands` begin to shadow it meanwhile.
void copy_after_timeout(Scenario& scenario, const std::vector<Words>& commands, bool has_migration = true) {
    auto& world = scenario.world();
    succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
    succeed(world, {"migration", "create", "birch", "--tenant", "birch"});
    auto& partition = scenario.partition("acme");
    if (!has_migration) succeed(world, {"migration", "delete", "acme"});
    std::this_thread::sleep_for(kLateWrites);  // The age of a migration must not matter.
    world.disturbances.mark();
    world.site(Side::source).cluster().time_out_writes(1, Seconds(4));
    Dice dice(1);
    ASSERT_FALSE(world.session.write(partition, insertion(partition.table(), kRows, dice), dice));
    for (const auto& command : commands) succeed(world, command);
    std::this_thread::sleep_for(kLateWrites);
    for (const auto side : routing::kSides) EXPECT_TRUE(world.rows_on(side, partition).contains(kRows));
}

Words shadow(const std::string& migration) {
    return {"run", migration, "--until", "shadow_sync"};
}

TEST(Repair, ACopyWaitsForAWriteThatTimedOutBeforeShadowing) {
    const Words remove{"migration", "delete", "acme"};
    const std::vector<std::vector<Words>> runbooks{
        {shadow("acme")},
        {remove, {"migration", "create", "acme", "--tenant", "acme"}, shadow("acme")},
        {remove, {"migration", "edit", "birch", "--add-tenant", "acme"}, shadow("birch")},
    };
    for (const auto& commands : runbooks)
        Scenario::play({}, [&commands](Scenario& scenario) { copy_after_timeout(scenario, commands); });
    Scenario::play({}, [](Scenario& scenario) {
        copy_after_timeout(scenario, {{"migration", "create", "acme", "--tenant", "acme"}, shadow("acme")}, false);
    });
}

TEST(Repair, ACopyWaitsForAWriteThatTimedOutOnAFollower) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        scenario.avoid(scenario.leader());
        copy_after_timeout(scenario, {shadow("acme")});
    });
}

TEST(Repair, ACopyKeepsTheMarkerOfAnInsertPastTheQuota) {
    Scenario::play({"small_quota"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        Dice dice(1);
        acknowledge(world, partition, deletion(partition.table(), 0));
        scenario.set_links(Side::target, network::cut);
        for (int count = 0; count < 30; ++count)
            acknowledge(world, partition, large_insertion(partition.table(), 1, dice));
        acknowledge(world, partition, large_insertion(partition.table(), 0, dice));
        // The replay pauses for seconds by now, so the copy comes first.
        std::this_thread::sleep_for(Seconds(7));
        scenario.set_links(Side::target, network::open);
        succeed(world, {"copy", "acme"});
        ASSERT_GT(scenario.migration("acme").pending, 0);
        await_replay(scenario);
        acknowledge(world, partition, {"DELETE item FROM shop.orders WHERE tenant_id = ? AND id = 0"});
        EXPECT_TRUE(world.rows_on(Side::target, partition).contains(0));
    });
}

TEST(Repair, ASwitchStopsIfTheProofEndsAfterItsGates) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        // The overloaded source would fail the sample, and so close a gate.
        auto& proxy = scenario.deployment().proxies().front();
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        scenario.deployment().launch(proxy, {"--verify.sample-period", "0s"});
        scenario.deployment().start_all();
        scenario.begin("acme", Phase::target_primary);
        world.disturbances.mark();
        world.site(Side::source).cluster().refuse_writes(Seconds(5));
        world.site(Side::source).cluster().overload(0, Millis(200));
        fill(world, scenario.partition("acme"));
        // The writes are pending at the gates, and are rejected while the reverse waits for them.
        std::thread reverse([&world] {
            const auto refused = world.command({"reverse", "acme"});
            EXPECT_FALSE(refused.succeeded());
            EXPECT_THAT(refused.errors + refused.output, ::testing::HasSubstr("became unknown during the switch"));
        });
        // The switch makes no second attempt after a rejection, so the drop must come within its first hold.
        for (const auto end = elapsed() + Seconds(2); elapsed() < end && scenario.migration("acme").rejected < kRows;)
            std::this_thread::sleep_for(Millis(5));
        world.explain_differences();
        succeed(world, {"rejected", "drop", "acme", "--all", "--confirm", "acme"});
        reverse.join();
        scenario.expect_nothing_lost("acme");
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
