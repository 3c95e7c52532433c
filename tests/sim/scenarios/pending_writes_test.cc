// A pending write keeps the effect that it had when it was acknowledged, and a follow-up outlives its process.

#include <future>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"
#include "sim/scenarios/users.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

/// Shorter than kLateWrites, and longer than a restart.
constexpr Millis kAppliedAfter{4500};

void await_in_step(Scenario& scenario) {
    Scenario::await("the shadow is in step", Seconds(90), [&] { return scenario.migration("acme").sync == "in_step"; });
}

void restart_gracefully(Scenario& scenario, Deployment::Proxy& proxy) {
    ASSERT_TRUE(scenario.deployment().stop(proxy));
    scenario.deployment().start_all();
}

/// The source applies the INSERT of a new row with a list long after the client's error.
void time_out_an_insert(Scenario& scenario, Partition& partition) {
    auto& world = scenario.world();
    world.disturbances.mark();
    world.site(Side::source).cluster().time_out_writes(1, kAppliedAfter);
    Dice dice(1);
    ASSERT_FALSE(world.session.write(partition, insertion(partition.table(), kRows, dice), dice));
}

void expect_the_row_on_both(Scenario& scenario, const Partition& partition) {
    for (const auto side : routing::kSides) EXPECT_TRUE(scenario.world().rows_on(side, partition).contains(kRows));
}

TEST(PendingWrites, AFollowUpOutlivesARestartWithoutAVerify) {
    Scenario::play({}, [](Scenario& scenario) {
        scenario.begin("acme", Phase::shadow_sync);
        const auto verify = scenario.get("/v1/migrations/acme").at("verify");
        auto& partition = scenario.partition("acme", Columns::collections);
        time_out_an_insert(scenario, partition);
        restart_gracefully(scenario, scenario.deployment().proxies().front());
        ASSERT_FALSE(scenario.world().rows_on(Side::source, partition).contains(kRows));
        std::this_thread::sleep_for(3 * kLateWrites);
        expect_the_row_on_both(scenario, partition);
        EXPECT_EQ(scenario.get("/v1/migrations/acme").at("verify"), verify);
    });
}

TEST(PendingWrites, TheNextLeaderRunsAFollowUp) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        scenario.begin("acme", Phase::shadow_sync);
        const auto verify = scenario.get("/v1/migrations/acme").at("verify");
        auto& former = scenario.leader();
        scenario.avoid(former);
        auto& partition = scenario.partition("acme", Columns::collections);
        time_out_an_insert(scenario, partition);
        ASSERT_TRUE(scenario.deployment().stop(former));
        EXPECT_NE(&scenario.leader(), &former);
        std::this_thread::sleep_for(3 * kLateWrites);
        expect_the_row_on_both(scenario, partition);
        EXPECT_EQ(scenario.get("/v1/migrations/acme").at("verify"), verify);
    });
}

/// A write times out before acme is shadowed, and the proxy that saw it restarts.
void copy_after_a_restart(Scenario& scenario, Deployment::Proxy& proxy) {
    auto& world = scenario.world();
    succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
    auto& partition = scenario.partition("acme", Columns::collections);
    scenario.use(proxy);
    time_out_an_insert(scenario, partition);
    restart_gracefully(scenario, proxy);
    ASSERT_FALSE(world.rows_on(Side::source, partition).contains(kRows));
    succeed(world, {"run", "acme", "--until", "shadow_sync"});
    std::this_thread::sleep_for(kLateWrites);
    expect_the_row_on_both(scenario, partition);
}

TEST(PendingWrites, ACopyWaitsForATimeoutFromBeforeARestart) {
    Scenario::play({},
                   [](Scenario& scenario) { copy_after_a_restart(scenario, scenario.deployment().proxies().front()); });
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        auto& proxies = scenario.deployment().proxies();
        copy_after_a_restart(scenario, &scenario.leader() == &proxies.front() ? proxies.back() : proxies.front());
    });
}

/// The proxy is killed during a write of two rows, which only the source has applied.
Partition& crash_during_a_write(Scenario& scenario) {
    auto& world = scenario.world();
    scenario.begin("acme", Phase::shadow_sync);
    auto& partition = scenario.partition("acme", Columns::collections);
    fill(world, partition);
    world.disturbances.mark();
    // This write is still in flight on the target at the kill.
    world.site(Side::source).cluster().refuse_writes(Seconds(1));
    world.site(Side::target).cluster().time_out_writes(1, std::nullopt);
    Dice dice(2);
    auto& other = scenario.partition("acme");
    EXPECT_FALSE(world.session.write(other, void_deletion(other.table()), dice));
    world.deployment.kill(world.deployment.proxies().front());
    world.site(Side::source).cluster().heal();
    for (const int row : {0, 1}) world.write_directly(Side::source, partition, insertion(partition.table(), row, dice));
    world.explain_differences();
    world.deployment.start_all();
    return partition;
}

TEST(PendingWrites, AResyncAfterACrashCopiesNoHalfOfAWrite) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& partition = crash_during_a_write(scenario);
        Dice dice(1);
        const auto& table = partition.table();
        const Mutation update{"UPDATE " + table.full_name() + " SET tags = {1} WHERE " + table.where() + " AND id = 0",
                              " IF EXISTS"};
        ASSERT_TRUE(world.session.write(partition, update, dice));
        std::this_thread::sleep_for(Millis(200));  // The verify waits for kLateWrites.
        EXPECT_TRUE(world.is_right_on(Side::target, partition));
    });
}

TEST(PendingWrites, ACopyAfterACrashEndsTheProof) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        crash_during_a_write(scenario);
        Scenario::await("the replay", Seconds(1), [&] { return scenario.migration("acme").pending == 0; });
        const Words dry_run{"failover", "acme", "--to", "target", "--dry-run"};
        EXPECT_THAT(world.command(dry_run).output, testing::HasSubstr("1 safe"));
        succeed(world, {"copy", "acme", "--rate", "1", "--detach"});
        EXPECT_THAT(world.command(dry_run).output, testing::HasSubstr("1 unknown"));
    });
}

TEST(PendingWrites, AWriteKeepsTheDefaultTtlThatThePrimaryApplied) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        scenario.set_links(Side::target, network::cut);
        fill(world, partition);
        // The replay pauses for seconds by now, so the schema change is ready first.
        std::this_thread::sleep_for(Seconds(7));
        world.has_default_ttls = true;
        ASSERT_TRUE(
            world.session.change_schema(partition.table(), "ALTER TABLE shop.orders WITH default_time_to_live = 5"));
        scenario.set_links(Side::target, network::open);
        await_in_step(scenario);
        std::this_thread::sleep_for(Seconds(20));
        EXPECT_EQ(world.rows_on(Side::target, partition).size(), kRows);
        scenario.expect_nothing_lost("acme");
    });
}

TEST(PendingWrites, NoWriteGetsTheShadowsFormerDefaultTtl) {
    for (const bool is_target_away : {false, true}) {
        Scenario::play({"distance"}, [is_target_away](Scenario& scenario) {
            Client admin(scenario.deployment().contact_points());
            ASSERT_TRUE(admin.execute(
                {"CREATE TABLE shop.tokens (tenant_id text, id int, v int, PRIMARY KEY (tenant_id, id))"}));
            scenario.begin("acme", Phase::shadow_sync);
            auto writes = std::async(std::launch::async, [&scenario] {
                Client client(scenario.deployment().contact_points());
                for (int id = 0; id < 100; ++id, std::this_thread::sleep_for(Millis(20)))
                    EXPECT_TRUE(client.execute(
                        {fmt::format("INSERT INTO shop.tokens (tenant_id, id, v) VALUES ('acme', {}, 1)", id)}));
            });
            std::this_thread::sleep_for(Seconds(1));
            if (is_target_away) scenario.set_links(Side::target, network::cut);
            EXPECT_TRUE(admin.execute({"ALTER TABLE shop.tokens WITH default_time_to_live = 60"}));
            scenario.set_links(Side::target, network::open);
            writes.get();
            std::this_thread::sleep_for(Seconds(20));
            succeed(scenario.world(), {"verify", "acme"});
        });
    }
}

void insert_for_ten_minutes(World& world, Partition& partition, int row) {
    Dice dice(1);
    auto mutation = insertion(partition.table(), row, dice);
    mutation.text += " USING TTL 600";
    mutation.ttl = Seconds(600);
    ASSERT_TRUE(world.session.write(partition, mutation, dice));
}

TEST(PendingWrites, AProxyThatStartsWithAWrongClockKeepsTheTtls) {
    for (const Seconds offset : {Seconds(3600), Seconds(-3600), Seconds(-20)}) {
        Scenario::play({}, [offset](Scenario& scenario) {
            auto& world = scenario.world();
            scenario.begin("acme", Phase::shadow_sync);
            auto& partition = scenario.partition("acme");
            auto& proxy = scenario.deployment().proxies().front();
            scenario.set_links(Side::target, network::cut);
            insert_for_ten_minutes(world, partition, 0);
            proxy.host.set_clock_offset(offset);
            restart_gracefully(scenario, proxy);
            insert_for_ten_minutes(world, partition, 1);
            std::this_thread::sleep_for(Seconds(20));
            scenario.set_links(Side::target, network::open);
            await_in_step(scenario);
            std::this_thread::sleep_for(Seconds(3));
            EXPECT_TRUE(world.is_right_on(Side::target, partition));
            scenario.expect_nothing_lost("acme");
        });
    }
}

TEST(PendingWrites, AFailoverAfterAStartWithAWrongClockKeepsTheTtls) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        auto& proxy = scenario.deployment().proxies().front();
        scenario.set_links(Side::target, network::cut);
        insert_for_ten_minutes(world, partition, 0);
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        proxy.host.set_clock_offset(Seconds(3600));
        scenario.set_links(Side::source, network::cut);
        scenario.set_links(Side::target, network::open);
        scenario.deployment().start_all();
        std::this_thread::sleep_for(Seconds(10));
        EXPECT_EQ(scenario.migration("acme").pending, 1) << "its age is not known";
        succeed(world, {"failover", "acme", "--to", "target"});
        std::this_thread::sleep_for(Seconds(3));
        EXPECT_TRUE(world.is_right_on(Side::target, partition));
    });
}

TEST(PendingWrites, APendingRenameOfAFieldWaitsForOlderWrites) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        auto& table = partition.table();
        ASSERT_TRUE(world.session.change_schema(table, "CREATE TYPE shop.address (street text)"));
        ASSERT_TRUE(world.session.change_schema(table, "ALTER TABLE shop.orders ADD home frozen<address>"));
        scenario.set_links(Side::target, network::cut);
        Dice dice(1);
        const Mutation update{"UPDATE shop.orders SET home = {street: 'High'} WHERE tenant_id = ? AND id = 0"};
        ASSERT_TRUE(world.session.write(partition, update, dice));
        // The replay pauses for seconds by now, so the schema change is ready first.
        std::this_thread::sleep_for(Seconds(7));
        ASSERT_TRUE(world.session.change_schema(table, "ALTER TYPE shop.address RENAME street TO road"));
        scenario.set_links(Side::source, network::cut);
        scenario.set_links(Side::target, network::open);
        std::this_thread::sleep_for(Seconds(10));
        succeed(world, {"failover", "acme", "--to", "target"});
        EXPECT_EQ(scenario.migration("acme").at_risk_listed, 0);
        EXPECT_TRUE(world.is_right_on(Side::target, partition));
    });
}

TEST(PendingWrites, APendingLockSurvivesARenameOfItsKey) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        ASSERT_EQ(
            world.session.send_ddl("CREATE TABLE shop.locks (tenant_id text, id int, PRIMARY KEY (tenant_id, id))"),
            Outcome::applied);
        scenario.begin("acme", Phase::shadow_sync);
        Client client(scenario.deployment().contact_points());
        const std::string lock = "INSERT INTO shop.locks (tenant_id, id) VALUES ('acme', 1) USING TTL ";
        ASSERT_TRUE(client.execute({lock + "30"}));
        // A resync finds no difference after a renewal.
        auto& target = world.site(Side::target).cluster();
        for (const auto node : world.site(Side::target).members()) target.overload(node, Millis(100));
        const auto expiry = elapsed() + Seconds(60);
        ASSERT_TRUE(client.execute({lock + "60"}));
        std::this_thread::sleep_for(Millis(101));
        ASSERT_EQ(scenario.migration("acme").pending, 1);
        ASSERT_EQ(world.session.send_ddl("ALTER TABLE shop.locks RENAME id TO name"), Outcome::applied);
        await_in_step(scenario);

        const auto locks = [&target] { return target.read("SELECT name FROM shop.locks").value().rows.size(); };
        std::this_thread::sleep_for(expiry - Seconds(2) - elapsed());
        EXPECT_EQ(locks(), 1U);
        std::this_thread::sleep_for(Seconds(4));
        EXPECT_EQ(locks(), 0U);
    });
}

TEST(PendingWrites, AFailoverAppliesWritesInTheirOrderWithSchemaChanges) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        scenario.set_links(Side::target, network::cut);
        fill(world, partition);
        // The replay pauses for seconds by now, so the schema changes are ready first.
        std::this_thread::sleep_for(Seconds(7));
        for (const std::string change : {"DROP item", "ADD extra int"})
            ASSERT_TRUE(world.session.change_schema(partition.table(), "ALTER TABLE shop.orders " + change));
        Dice dice(1);
        ASSERT_TRUE(
            world.session.write(partition, {"UPDATE shop.orders SET extra = 7 WHERE tenant_id = ? AND id = 0"}, dice));
        scenario.set_links(Side::source, network::cut);
        scenario.set_links(Side::target, network::open);
        std::this_thread::sleep_for(Seconds(10));
        succeed(world, {"failover", "acme", "--to", "target", "--force"});
        EXPECT_EQ(scenario.migration("acme").rejected, 0);
        EXPECT_EQ(scenario.migration("acme").at_risk_listed, 0) << "a dropped column leaves no gap";
        EXPECT_TRUE(world.is_right_on(Side::target, partition));
    });
}

/// A batch over both primaries times out on the source. Returns the number of its rows that the target gets afterwards.
std::size_t rows_after_timeout(Scenario& scenario, const std::string& begin) {
    auto& world = scenario.world();
    EXPECT_EQ(world.session.send_ddl("CREATE TABLE shop.notes (tenant_id text PRIMARY KEY)"), Outcome::applied);
    scenario.begin("acme", Phase::target_primary);
    succeed(world, {"complete", "acme"});
    const auto insert = [](const std::string& tenant) {
        return " INSERT INTO shop.notes (tenant_id) VALUES ('" + tenant + "');";
    };
    const auto batch = begin + insert("acme") + insert("birch") + " APPLY BATCH";
    scenario.set_links(Side::source, network::blackhole);
    EXPECT_THAT(outcome_for(world, kWriter, batch), testing::HasSubstr("write_timeout"));
    std::this_thread::sleep_for(Seconds(60));
    return world.site(Side::target).cluster().read("SELECT * FROM shop.notes").value().rows.size();
}

TEST(PendingWrites, NoPartOfABatchIsSentAfterItsTimeout) {
    Scenario::play({}, [](Scenario& scenario) { EXPECT_EQ(rows_after_timeout(scenario, "BEGIN UNLOGGED BATCH"), 0); });
}

TEST(PendingWrites, ALoggedBatchIsCompletedOnTheTargetWhileTheSourceIsSilent) {
    Scenario::play({}, [](Scenario& scenario) { EXPECT_EQ(rows_after_timeout(scenario, "BEGIN BATCH"), 1); });
}

}  // namespace
}  // namespace penumbra::sim::rounds
