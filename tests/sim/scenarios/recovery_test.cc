// Stories of a proxy that has lost its memory or its disk.

#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using ::testing::HasSubstr;

void run_state_command(World& world, const char* verb, const char* file_flag) {
    succeed(world, {"state", verb, "--state", Deployment::directory_of(world.deployment.proxies().front()), file_flag,
                    Host::current().directory() / "state.backup"});
}

void take_backup(World& world) {
    run_state_command(world, "backup", "--to");
}

void restore_on_new_disk(World& world, bool loses_record = false) {
    auto& proxy = world.deployment.proxies().front();
    world.deployment.kill(proxy);
    proxy.host.lose_disk();
    for (const auto side : routing::kSides) {
        if (loses_record) world.site(side).execute("DROP KEYSPACE penumbra");
    }
    run_state_command(world, "restore", "--from");
    world.deployment.start_all();
    std::this_thread::sleep_for(Seconds(4));  // Penumbra learns the recorded phases.
}

TEST(Recovery, AStatementInABackupOutlastsTheTimeUntilItsRestore) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& proxy = world.deployment.proxies().front();
        scenario.begin("acme", Phase::shadow_sync);
        world.site(Side::target).cluster().refuse_statements_with("nightly");
        ASSERT_TRUE(Client(world.deployment.contact_points())
                        .execute({"SELECT n AS nightly FROM shop.orders WHERE tenant_id = 'acme'"}));
        ASSERT_TRUE(world.deployment.stop(proxy));
        take_backup(world);
        proxy.host.lose_disk();
        std::this_thread::sleep_for(std::chrono::hours(4));
        run_state_command(world, "restore", "--from");
        world.deployment.launch(proxy, {"--usage-window", "2h"});
        world.deployment.start_all();
        succeed(world, {"switch", "acme", "--to", "shadow_sync", "--force", "--reason", "restored"});
        const auto dry = world.command({"switch", "acme", "--to", "target_primary", "--dry-run"});
        EXPECT_THAT(dry.output + dry.errors, HasSubstr("the target refuses `select n as nightly"));
    });
}

TEST(Recovery, ACrashLeavesNoRangeDeletionOnTheSourceAlone) {
    Scenario::play({"key_only_tables"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::target_primary);
        auto& partition = scenario.partition("acme", Columns::none);
        Dice dice(1);
        ASSERT_TRUE(world.session.write(partition, insertion(partition.table(), kRows, dice), dice));
        world.disturbances.mark();
        scenario.set_links(Side::target, network::blackhole);
        ASSERT_FALSE(world.session.write(partition, partition_deletion(partition.table()), dice));
        world.deployment.kill(world.deployment.proxies().front());
        EXPECT_TRUE(world.rows_on(Side::source, partition).contains(kRows));
    });
}

void expect_no_undo_into_a_new_table(void (*send_ddl)(World&, const std::string&)) {
    Scenario::play({}, [send_ddl](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        auto& table = partition.table();
        fill(world, partition);
        world.write_directly(Side::source, partition, deletion(table, 0));
        succeed(world, {"verify", "acme", "--repair", "--discard-newer"});
        send_ddl(world, "DROP TABLE " + table.full_name());
        table.is_in_use = false;
        const auto& again = world.application.tables.add(table.keyspace, table.name, table.columns, table.key_form);
        send_ddl(world, again.definition);
        ASSERT_TRUE(world.deployment.stop(world.deployment.proxies().front()));
        world.deployment.start_all();
        world.disturbances.mark();
        EXPECT_THAT(world.command({"undo", "restore", "acme", "--all"}).output, HasSubstr("0 values restored"));
        EXPECT_TRUE(world.rows_on(Side::source, scenario.partition("acme")).empty());
    });
}

TEST(Recovery, UndoRestoresNothingIntoATableThatWasRecreatedBeforeARestart) {
    expect_no_undo_into_a_new_table([](World& world, const std::string& statement) {
        EXPECT_EQ(world.session.send_ddl(statement), Outcome::applied);
    });
}

TEST(Recovery, UndoRestoresNothingIntoATableThatWasRecreatedByHand) {
    expect_no_undo_into_a_new_table([](World& world, const std::string& statement) {
        for (const auto side : routing::kSides) world.site(side).execute(statement);
    });
}

TEST(Recovery, AVerifyConfirmsNoPhaseWithoutARenamedTable) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::target_primary);
        take_backup(world);
        succeed(world, {"cancel", "acme"});
        auto& partition = scenario.partition("acme");
        fill(world, partition);
        const auto rename = [&](const char* columns) {
            for (const auto side : routing::kSides)
                world.site(side).execute(std::string("ALTER TABLE shop.orders RENAME ") + columns);
        };
        rename("tenant_id TO customer");
        restore_on_new_disk(world);
        world.explain_differences();
        const auto verify = world.command({"verify", "acme"});
        EXPECT_THAT(verify.output + verify.errors, HasSubstr("rename it back"));
        EXPECT_TRUE(scenario.migration("acme").is_unconfirmed());

        rename("customer TO tenant_id");
        std::this_thread::sleep_for(Seconds(5));
        scenario.expect_right_or_refused();
        succeed(world, {"switch", "acme", "--to", "source_only", "--force", "--reason", "restored"});
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Recovery, ARepairAfterARestoreKeepsTombstonesAndCounters) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& target = world.site(Side::target);
        scenario.begin("acme", Phase::shadow_sync);
        auto& rows = scenario.partition("acme");
        auto& counters = scenario.partition("acme", Columns::counters);
        fill(world, rows);
        fill(world, counters);
        take_backup(world);
        world.write_directly(Side::target, rows, deletion(rows.table(), 0));
        target.execute(counters.bind(fmt::format("UPDATE {} SET hits = hits + 1000 WHERE {} AND id = 0",
                                                 counters.table().full_name(), counters.table().where())));
        const auto read = [&] {
            return target.cluster().read(rows.select()).value().print() +
                   target.cluster().read(counters.select()).value().print();
        };
        const auto before = read();
        restore_on_new_disk(world);
        world.explain_differences();
        succeed(world, {"switch", "acme", "--to", "shadow_sync", "--force", "--reason", "restored"});
        EXPECT_FALSE(world.command({"verify", "acme", "--repair"}).succeeded());
        EXPECT_EQ(read(), before);
        EXPECT_EQ(scenario.migration("acme").next_command, "penumbra verify acme --discard-newer");
    });
}

TEST(Recovery, NoViewIsDeferredWhileAPhaseIsUnconfirmed) {
    Scenario::play({"views", "deferred_indexes"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"migration", "create", "birch", "--tenant", "birch"});
        take_backup(world);
        scenario.begin("acme", Phase::target_primary);
        restore_on_new_disk(world);
        succeed(world, {"switch", "birch", "--to", "source_only", "--force", "--reason", "restored"});
        succeed(world, {"switch", "birch", "--to", "shadow_async"});
        EXPECT_TRUE(world.site(Side::target).cluster().catalog().table("shop", "orders_by_n"));
    });
}

TEST(Recovery, AKeyspaceStaysClosedWhileAnotherShowsAnUnknownMove) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& table = world.application.tables.add("ref", "later", Columns::plain, KeyForm::tenant);
        ASSERT_EQ(world.session.send_ddl(table.definition), Outcome::applied);
        for (auto& partition : table.partitions) fill(world, partition);
        succeed(world, {"schema", "copy"});
        succeed(world, {"migration", "create", "birch", "--tenant", "birch"});
        take_backup(world);
        scenario.begin("acme", Phase::target_primary);
        succeed(world, {"complete", "acme"});
        Dice dice(1);
        for (auto& partition : table.partitions)
            ASSERT_TRUE(world.session.write(partition, partition_deletion(table), dice));
        restore_on_new_disk(world);
        world.disturbances.mark();
        for (auto* partition : world.application.tables.partitions()) world.session.read(*partition, dice);
        succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
        succeed(world, {"switch", "acme", "--to", "target_only", "--force", "--reason", "restored"});
        std::this_thread::sleep_for(Seconds(4));  // Penumbra confirms the keyspaces.
        for (auto& partition : table.partitions) EXPECT_TRUE(world.session.read(partition, dice));
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Recovery, OtherPeoplesRowsOnTheTargetCloseNothing) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& table = world.application.tables.add("ref", "later", Columns::plain, KeyForm::tenant);
        ASSERT_EQ(world.session.send_ddl(table.definition), Outcome::applied);
        succeed(world, {"schema", "copy"});
        Dice dice(1);
        world.write_directly(Side::target, table.partitions.front(), insertion(table, 0, dice));
        succeed(world, {"migration", "create", "birch", "--tenant", "birch", "--table", "shop.*"});
        take_backup(world);
        restore_on_new_disk(world);
        world.disturbances.mark();
        for (auto* partition : world.application.tables.partitions())
            EXPECT_TRUE(world.session.read(*partition, dice)) << partition->name();
    });
}

TEST(Recovery, AnUnconfirmedMigrationKeepsTheRowsOfACompleteTenant) {
    Scenario::play({"shared_tables"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::target_primary);
        succeed(world, {"migration", "create", "shared", "--table", "ref.*"});
        succeed(world, {"complete", "acme"});
        take_backup(world);
        succeed(world, {"run", "shared", "--until", "shadow_sync"});
        auto& table = world.application.tables.add("ref", "later", Columns::plain, KeyForm::tenant);
        ASSERT_EQ(world.session.send_ddl(table.definition), Outcome::applied);
        for (auto& partition : table.partitions) fill(world, partition);
        restore_on_new_disk(world, true);
        EXPECT_THAT(world.command({"migration", "delete", "shared"}).errors, HasSubstr("rows of complete tenants"));
        scenario.expect_right_or_refused();
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
