// A pending schema change outlives the leader of a fleet, and removes data only once.

#include <thread>

#include <gmock/gmock.h>

#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Side;

/// Longer than the wait for a missing journal.
constexpr Seconds kSettled{40};

/// Moves acme to the target, and cuts that off. Returns the leader.
Deployment::Proxy& lose_the_authority(Scenario& scenario) {
    scenario.begin("acme", routing::Phase::target_primary);
    succeed(scenario.world(), {"complete", "acme"});
    auto& leader = scenario.leader();
    scenario.set_links(Side::target, network::cut);
    std::this_thread::sleep_for(Seconds(1));  // Every proxy notices the loss.
    return leader;
}

/// The target has no id of the dropped table, so a repeated DROP would take the second one. Returns acme's partition.
Partition& create_a_table_twice(World& world) {
    auto& table = world.application.tables.add("shop", "notes", Columns::plain, KeyForm::tenant);
    for (const auto& statement : Words{table.definition, "DROP TABLE shop.notes", table.definition})
        EXPECT_EQ(world.session.send_ddl(statement), Outcome::applied);
    return table.partitions.front();
}

void lose_disk(Scenario& scenario, Deployment::Proxy& leader) {
    scenario.world().disturbances.mark();
    leader.is_wanted = false;
    leader.host.lose_disk();
    scenario.avoid(leader);
}

/// Leaves a write of unknown outcome pending for both clusters.
Partition& leave_an_unconfirmed_write(Scenario& scenario) {
    auto& world = scenario.world();
    auto& partition = scenario.partition("acme");
    scenario.set_links(Side::target, network::cut);
    auto& source = world.site(Side::source).cluster();
    source.time_out_writes(1000, std::nullopt);
    Dice dice(1);
    EXPECT_FALSE(world.session.write(partition, insertion(partition.table(), 0, dice), dice));
    return partition;
}

void truncate_over_a_pending_write(Scenario& scenario) {
    auto& world = scenario.world();
    EXPECT_TRUE(world.session.change_schema(leave_an_unconfirmed_write(scenario).table(), "TRUNCATE shop.orders"));
    world.site(Side::source).cluster().heal();
}

void expect_no_row_returns(Scenario& scenario) {
    scenario.deployment().start_all();
    scenario.set_links(Side::target, network::open);
    std::this_thread::sleep_for(kSettled);
    EXPECT_EQ(scenario.migration("acme").pending, 0);
    scenario.expect_nothing_lost("acme");
}

/// The shadow has shop.notes, and misses the changes. Returns when it has had time to apply them.
void change_without_the_shadow(Scenario& scenario, const Words& changes) {
    auto& session = scenario.world().session;
    scenario.begin("acme", routing::Phase::shadow_sync);
    EXPECT_EQ(session.send_ddl("CREATE TABLE shop.notes (id int PRIMARY KEY)"), Outcome::applied);
    scenario.set_links(Side::target, network::cut);
    std::this_thread::sleep_for(Seconds(1));  // The proxy notices the loss.
    for (const auto& change : changes) EXPECT_EQ(session.send_ddl(change), Outcome::applied) << change;
    scenario.set_links(Side::target, network::open);
    std::this_thread::sleep_for(kSettled);
}

bool shadow_has(Scenario& scenario, const std::string& column, const std::string& table) {
    const auto found = scenario.world().site(Side::target).cluster().catalog().table("shop", table);
    return found != nullptr && found->column(column) != nullptr;
}

TEST(PendingDdl, AShadowGetsTheLastOfSeveralSuccessors) {
    Scenario::play({}, [](Scenario& scenario) {
        change_without_the_shadow(scenario,
                                  {"DROP TABLE shop.notes", "CREATE TABLE shop.notes (id int PRIMARY KEY, a int)",
                                   "DROP TABLE shop.notes", "CREATE TABLE shop.notes (id int PRIMARY KEY, b int)"});
        EXPECT_TRUE(shadow_has(scenario, "b", "notes"));
    });
}

TEST(PendingDdl, AShadowGetsWhatAnUndoneChangeLeaves) {
    Scenario::play({}, [](Scenario& scenario) {
        change_without_the_shadow(
            scenario,
            {"ALTER TABLE shop.notes ADD (a int, b int)", "ALTER TABLE shop.notes DROP a",
             "CREATE TYPE shop.spot (x int)", "CREATE TABLE shop.places (id int PRIMARY KEY, a frozen<spot>)",
             "DROP TABLE shop.places", "DROP TYPE shop.spot", "CREATE TABLE shop.places (id int PRIMARY KEY, b int)"});
        EXPECT_FALSE(shadow_has(scenario, "a", "notes"));
        EXPECT_TRUE(shadow_has(scenario, "b", "notes"));
        EXPECT_TRUE(shadow_has(scenario, "b", "places"));
    });
}

TEST(PendingDdl, ARestartReplaysNoWriteOverATruncate) {
    Scenario::play({}, [](Scenario& scenario) {
        scenario.begin("acme", routing::Phase::shadow_sync);
        truncate_over_a_pending_write(scenario);
        scenario.deployment().kill(scenario.deployment().proxies().front());
        expect_no_row_returns(scenario);
    });
}

TEST(PendingDdl, TheNextLeaderReplaysNoWriteOverATruncate) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        scenario.begin("acme", routing::Phase::shadow_sync);
        auto& former = scenario.leader();
        truncate_over_a_pending_write(scenario);
        scenario.deployment().kill(former);
        EXPECT_NE(&scenario.leader(), &former);
        expect_no_row_returns(scenario);
    });
}

/// The first leader is down with a pending write. The second one truncates its table, and then ends.
void truncate_on_the_next_leader(void (*end)(Scenario&, Deployment::Proxy&)) {
    Scenario::play({"fleet"}, [end](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", routing::Phase::shadow_sync);
        auto& first = scenario.leader();
        auto& partition = leave_an_unconfirmed_write(scenario);
        std::this_thread::sleep_for(Seconds(1));  // The client's error does not wait for the journal.
        scenario.deployment().kill(first);
        world.site(Side::source).cluster().heal();
        scenario.set_links(Side::target, network::open);
        auto& second = scenario.leader();
        std::this_thread::sleep_for(Seconds(8));  // It connects to the target.
        ASSERT_TRUE(world.session.change_schema(partition.table(), "TRUNCATE shop.orders"));
        end(scenario, second);
        EXPECT_NE(&scenario.leader(), &second);
        expect_no_row_returns(scenario);
        EXPECT_TRUE(world.rows_on(Side::source, partition).empty());
    });
}

TEST(PendingDdl, NoLeaderReplaysAWriteOverTheTruncateOfAnother) {
    truncate_on_the_next_leader(
        [](Scenario& scenario, Deployment::Proxy& leader) { ASSERT_TRUE(scenario.deployment().stop(leader)); });
}

TEST(PendingDdl, NoLeaderReplaysAWriteOverTheTruncateOfALostOne) {
    truncate_on_the_next_leader(lose_disk);
}

TEST(PendingDdl, ATruncateWaitsForAReplayToThePrimary) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", routing::Phase::shadow_sync);
        auto& partition = leave_an_unconfirmed_write(scenario);
        auto& source = world.site(Side::source).cluster();
        source.time_out_writes(1, Millis(1500));
        Scenario::await("the replay is on its way", Seconds(30), [&] { return source.pending_writes() > 0; });
        ASSERT_TRUE(world.session.change_schema(partition.table(), "TRUNCATE shop.orders"));
        std::this_thread::sleep_for(Seconds(2));
        EXPECT_TRUE(world.rows_on(Side::source, partition).empty());
        expect_no_row_returns(scenario);
    });
}

TEST(PendingDdl, ASchemaChangeOutlivesTheLeadersDisk) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        auto& former = lose_the_authority(scenario);
        auto& table = scenario.partition("acme").table();
        for (const std::string change : {"ADD extra int", "DROP item", "ADD item text"})
            ASSERT_TRUE(scenario.world().session.change_schema(table, "ALTER TABLE shop.orders " + change));
        lose_disk(scenario, former);
        scenario.set_links(Side::target, network::open);
        std::this_thread::sleep_for(kSettled);
        scenario.expect_nothing_lost("acme");
    });
}

TEST(PendingDdl, AChangeIsAcknowledgedAfterAFollowerIsLostWithItsCluster) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        const auto& leader = lose_the_authority(scenario);
        auto& proxies = scenario.deployment().proxies();
        scenario.deployment().kill(&proxies.front() == &leader ? proxies.back() : proxies.front());
        EXPECT_EQ(scenario.world().session.send_ddl("ALTER TABLE shop.orders ADD extra int"), Outcome::applied);
    });
}

TEST(PendingDdl, AChangeThatEtcdLacksIsNotAcknowledgedButApplied) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        lose_the_authority(scenario);
        scenario.deployment().etcd().process().kill();
        const std::string change = "ALTER TABLE shop.orders ADD extra int";
        EXPECT_EQ(scenario.world().session.send_ddl(change), Outcome::unknown);
        scenario.partition("acme").table().change_schema(change);
        scenario.deployment().etcd().start();
        scenario.set_links(Side::target, network::open);
        std::this_thread::sleep_for(kSettled);
        scenario.expect_nothing_lost("acme");
    });
}

TEST(PendingDdl, AReturningLeaderRepeatsNoDrop) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        auto& former = lose_the_authority(scenario);
        auto& partition = create_a_table_twice(scenario.world());
        scenario.deployment().kill(former);
        scenario.set_links(Side::target, network::open);
        scenario.leader();
        std::this_thread::sleep_for(Seconds(10));
        fill(scenario.world(), partition);
        scenario.deployment().start_all();
        std::this_thread::sleep_for(kSettled);
        scenario.expect_nothing_lost("acme");
    });
}

/// The target is the primary. The leader dies when only the source has dropped a table with rows. A client creates the
/// table again and writes to it, before the former leader returns. Returns the ids that the client then reads.
std::string reuse_name_of_half_dropped_table(Scenario& scenario, bool is_etcd_down) {
    auto& world = scenario.world();
    const auto send = [&](const std::string& text) {
        return Client(scenario.deployment().contact_points()).execute({text});
    };
    const std::string create = "CREATE TABLE shop.notes (tenant_id text, id int, PRIMARY KEY (tenant_id, id))";
    scenario.begin("acme", routing::Phase::target_primary);
    send(create).value();
    send("INSERT INTO shop.notes (tenant_id, id) VALUES ('acme', 1)").value();
    auto& former = scenario.leader();
    world.set_distance(Side::source, Millis(300));
    std::this_thread::sleep_for(Seconds(10));
    if (is_etcd_down) scenario.deployment().etcd().process().kill();

    std::thread dropping([&] { EXPECT_FALSE(send("DROP TABLE shop.notes")); });
    const auto has_table = [&](Side side) { return world.site(side).cluster().catalog().table("shop", "notes"); };
    Scenario::await("the DROP on the source", Seconds(20), [&] { return !has_table(Side::source); });
    scenario.deployment().kill(former);
    dropping.join();
    EXPECT_TRUE(has_table(Side::target));
    if (is_etcd_down) scenario.deployment().etcd().start();
    scenario.leader();

    send(create).value();
    Scenario::await("a write", Seconds(10), [&] {
        return static_cast<bool>(send("INSERT INTO shop.notes (tenant_id, id) VALUES ('acme', 2)"));
    });
    scenario.deployment().start_all();
    std::this_thread::sleep_for(kSettled);
    return send("SELECT id FROM shop.notes WHERE tenant_id = 'acme'").value().print();
}

TEST(PendingDdl, TheNextLeaderFinishesADrop) {
    Scenario::play({"fleet"},
                   [](Scenario& scenario) { EXPECT_EQ(reuse_name_of_half_dropped_table(scenario, false), "(2)"); });
}

TEST(PendingDdl, ADropThatEtcdLacksSparesTheRowsOfALaterCreate) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        EXPECT_THAT(reuse_name_of_half_dropped_table(scenario, true), testing::HasSubstr("(2)"));
    });
}

TEST(PendingDdl, ALeaderThatStopsLeavesADropToTheNextOne) {
    for (const auto delay : {Millis(1), Millis(20), Millis(40), Millis(80), Millis(160)}) {
        Scenario::play({"fleet"}, [delay](Scenario& scenario) {
            auto& world = scenario.world();
            scenario.begin("acme", routing::Phase::shadow_sync);
            auto& former = scenario.leader();
            scenario.avoid(former);
            EXPECT_EQ(world.session.send_ddl("CREATE TABLE shop.notes (id int PRIMARY KEY)"), Outcome::applied);
            world.set_distance(Side::source, Millis(20));
            std::this_thread::sleep_for(Seconds(3));
            std::thread stopping([&] { EXPECT_TRUE(scenario.deployment().stop(former)); });
            std::this_thread::sleep_for(delay);
            for (const auto* change : {"DROP TABLE shop.notes", "CREATE TABLE shop.notes (name text PRIMARY KEY)"})
                EXPECT_EQ(world.session.send_ddl(change), Outcome::applied) << change;
            stopping.join();
            std::this_thread::sleep_for(kSettled);
            EXPECT_TRUE(shadow_has(scenario, "name", "notes"));
        });
    }
}

TEST(PendingDdl, ATableStaysClosedWhileEtcdListsItsDrop) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& former = lose_the_authority(scenario);
        auto& partition = create_a_table_twice(world);
        scenario.deployment().etcd().process().kill();
        scenario.set_links(Side::target, network::open);
        std::this_thread::sleep_for(Seconds(10));
        ASSERT_NE(world.site(Side::target).cluster().catalog().table("shop", "notes"), nullptr);
        world.disturbances.mark();
        Dice dice(1);
        EXPECT_FALSE(world.session.write(partition, insertion(partition.table(), 0, dice), dice));
        lose_disk(scenario, former);
        scenario.deployment().etcd().start();
        std::this_thread::sleep_for(kSettled);
        scenario.expect_nothing_lost("acme");
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
