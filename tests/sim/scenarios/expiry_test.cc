// Copied locks are key-only rows whose TTL no read shows. Penumbra has to end them on the target.

#include <chrono>
#include <map>
#include <memory>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "base/capacities.h"
#include "cli/text/json_view.h"
#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

constexpr Seconds kLockTtl{40};

/// Creates shop.locks on both clusters. Every row but the first `locks` has a value and no TTL.
void move_locks(Scenario& scenario, int locks, int other_rows, Phase phase = Phase::target_primary) {
    auto& world = scenario.world();
    for (const auto side : routing::kSides) {
        world.site(side).execute(
            "CREATE TABLE shop.locks (tenant_id text, name int, owner int, PRIMARY KEY ((tenant_id, name)))");
    }
    for (int name = 0; name < locks + other_rows; ++name) {
        world.site(Side::source)
            .execute(name < locks
                         ? fmt::format("INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', {}) USING TTL {}",
                                       name, kLockTtl.count())
                         : fmt::format("UPDATE shop.locks SET owner = 1 WHERE tenant_id = 'acme' AND name = {}", name));
    }
    const auto expiry = elapsed() + kLockTtl;
    std::this_thread::sleep_for(Seconds(4));
    scenario.begin("acme", phase);
    ASSERT_LT(elapsed(), expiry - Seconds(5));
}

std::size_t rows_on_target(Scenario& scenario) {
    return scenario.world().site(Side::target).cluster().read("SELECT name FROM shop.locks").value().rows.size();
}

void await_rows(Scenario& scenario, std::size_t rows, Nanos within) {
    Scenario::await("the expiry", within, [&] {
        std::this_thread::sleep_for(Seconds(1));
        return rows_on_target(scenario) == rows;
    });
}

/// The application uses a TTL for another tenant's lock.
void show_ttl(Scenario& scenario) {
    Client client(scenario.deployment().contact_points());
    ASSERT_TRUE(client.execute({"INSERT INTO shop.locks (tenant_id, name) VALUES ('birch', 0) USING TTL 5"}));
}

/// Some capacities take effect only at a start.
void restart_with(Scenario& scenario, const Capacities& values) {
    ASSERT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
    set_capacities(values);
    scenario.deployment().start_all();
}

double searched_rows(Scenario& scenario, std::string_view cluster) {
    return scenario.metric(fmt::format(R"(penumbra_background_idle_rows_read_total{{cluster="{}"}})", cluster)).value();
}

/// `name` restricts that column.
void write_lock(Scenario& scenario, std::string_view statement, std::string_view name) {
    Client client(scenario.deployment().contact_points());
    ASSERT_TRUE(client.execute({fmt::format("{} WHERE tenant_id = 'acme' AND name {}", statement, name)}));
}

/// A TTL of 0 means none.
void insert_lock(Scenario& scenario, int name, int ttl) {
    Client client(scenario.deployment().contact_points());
    ASSERT_TRUE(client.execute(
        {fmt::format("INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', {}) USING TTL {}", name, ttl)}));
}

/// Cuts the links to the target, and writes until token ranges stand for writes. Requires `small_quota`.
void exceed_quota(Scenario& scenario) {
    auto& world = scenario.world();
    world.explain_differences();
    scenario.set_links(Side::target, network::cut);
    auto& partition = scenario.partition("acme");
    Dice dice(1);
    for (int count = 0; count < 30; ++count)
        ASSERT_TRUE(world.session.write(partition, large_insertion(partition.table(), 1, dice), dice));
}

/// Past the quota, only a token range stands for this INSERT. An earlier lock has made the state record its TTL.
void insert_lock_as_range(Scenario& scenario, int name, int ttl) {
    insert_lock(scenario, 9, ttl);
    std::this_thread::sleep_for(Seconds(1));
    insert_lock(scenario, name, ttl);
    write_lock(scenario, "DELETE FROM shop.locks", "= 9");
}

std::string failover_report(Scenario& scenario) {
    return scenario.world().command({"failover", "--all", "--to", "target", "--dry-run", "-o", "json"}).output;
}

TEST(Expiry, AStandbyIsNotSafeUntilItsCopiedLocksHaveEnded) {
    Scenario::play({}, [](Scenario& scenario) {
        move_locks(scenario, 3, 2, Phase::shadow_sync);
        EXPECT_THAT(failover_report(scenario), testing::Not(testing::HasSubstr("lifetimes_over")));
        EXPECT_THAT(scenario.world().command({"status"}).output,
                    testing::HasSubstr("Note: acme: copied rows of shop.locks"));
        show_ttl(scenario);
        EXPECT_THAT(failover_report(scenario), testing::HasSubstr("shop.locks may still expire"));
        await_rows(scenario, 2, kLockTtl);
        std::this_thread::sleep_for(Seconds(1));
        EXPECT_THAT(failover_report(scenario), testing::HasSubstr(R"("verdict":"safe")"));
    });
}

TEST(Expiry, ALockThatIsRenewedThroughTheProxyDelaysNoComplete) {
    Scenario::play({}, [](Scenario& scenario) {
        move_locks(scenario, 1, 0);
        show_ttl(scenario);
        EXPECT_FALSE(scenario.world().command({"complete", "acme"}).succeeded());
        Client client(scenario.deployment().contact_points());
        ASSERT_TRUE(client.execute({"INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', 0) USING TTL 3600"}));
        std::this_thread::sleep_for(Seconds(3));
        succeed(scenario.world(), {"complete", "acme"});
    });
}

TEST(Expiry, ALockEndsAfterAnInsertThatIsOlderThanItsMarker) {
    Scenario::play({"old_timestamps"}, [](Scenario& scenario) {
        move_locks(scenario, 1, 0);
        show_ttl(scenario);
        Client client(scenario.deployment().contact_points());
        ASSERT_TRUE(
            client.execute({"INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', 0) USING TIMESTAMP 1000"}));
        std::this_thread::sleep_for(Seconds(3));
        EXPECT_FALSE(scenario.world().command({"complete", "acme"}).succeeded());
        await_rows(scenario, 0, kLockTtl);
    });
}

TEST(Expiry, CompleteWaitsForRowsOfAnEarlierDefaultTtl) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        Client client(scenario.deployment().contact_points());
        ASSERT_TRUE(
            client.execute({"CREATE TABLE shop.locks (tenant_id text, name int, PRIMARY KEY (tenant_id, name)) WITH "
                            "default_time_to_live = 60"}));
        ASSERT_TRUE(client.execute({"INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', 0)"}));
        std::this_thread::sleep_for(Seconds(2));
        ASSERT_TRUE(client.execute({"ALTER TABLE shop.locks WITH default_time_to_live = 0"}));
        scenario.begin("acme", Phase::target_primary);
        std::this_thread::sleep_for(Seconds(20));
        EXPECT_FALSE(world.command({"complete", "acme"}).succeeded());
        await_rows(scenario, 0, Seconds(60));
        std::this_thread::sleep_for(Seconds(1));
        succeed(world, {"complete", "acme"});
    });
}

TEST(Expiry, ARepairWithoutProofCopiesNoExpiredLockBack) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        move_locks(scenario, 3, 2);
        show_ttl(scenario);
        world.site(Side::source).execute("DELETE FROM shop.locks WHERE tenant_id = 'acme' AND name = 4");
        EXPECT_FALSE(world.command({"verify", "acme"}).succeeded());
        world.site(Side::target).cluster().refuse_statements_with("DELETE FROM shop.locks");
        std::this_thread::sleep_for(kLockTtl);
        succeed(world, {"verify", "acme", "--repair"});
        world.site(Side::target).cluster().refuse_statements_with("");
        await_rows(scenario, 2, Seconds(10));
    });
}

// The proxy has lost its list of recent writes, so the whole table is in doubt.
TEST(Expiry, APowerLossOfTheSourcesSiteCopiesNoExpiredLockBack) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        move_locks(scenario, 3, 2);
        show_ttl(scenario);
        std::this_thread::sleep_for(Seconds(31));  // The source syncs the locks.
        succeed(world, {"verify", "acme"});
        write_lock(scenario, "UPDATE shop.locks SET owner = 2", "= 4");
        world.disturbances.mark();
        world.explain_differences();
        world.site(Side::source).kill_all();
        scenario.deployment().proxies().front().host.power_loss();
        std::this_thread::sleep_for(kLockTtl);
        world.site(Side::source).start();
        scenario.deployment().start_all();
        await_rows(scenario, 2, Seconds(60));
    });
}

// After a restart of Penumbra, each key-only row of the target may be a copy.
TEST(Expiry, ALockThatThePrimaryHasLostIsNoExpiry) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        move_locks(scenario, 1, 2, Phase::shadow_sync);
        show_ttl(scenario);
        std::this_thread::sleep_for(Seconds(32));  // The source syncs the copied rows.
        write_lock(scenario, "UPDATE shop.locks SET owner = 2", "= 1");
        Client client(scenario.deployment().contact_points());
        ASSERT_TRUE(client.execute({"INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', 7) IF NOT EXISTS"}));
        const auto has_lock = [&world](Side side) {
            const auto* const select = "SELECT name FROM shop.locks WHERE tenant_id = 'acme' AND name = 7";
            return !world.site(side).cluster().read(select).value().rows.empty();
        };
        Scenario::await("the replay", Seconds(2), [&] { return has_lock(Side::target); });
        world.disturbances.mark();
        world.explain_differences();
        world.site(Side::source).kill_all();
        world.site(Side::source).cluster().lose_last_writes(Seconds(5));
        ASSERT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
        world.site(Side::source).start();
        scenario.deployment().start_all();
        std::this_thread::sleep_for(Seconds(70));  // The resyncs and the search would remove the row.
        ASSERT_TRUE(has_lock(Side::target));
        succeed(world, {"failover", "acme", "--to", "target", "--force"});
        Scenario::await("the repair", Seconds(60), [&] { return has_lock(Side::source); });
    });
}

// The source had not synced the locks, so their absence shows no expiry.
TEST(Expiry, ACopiedLockThatThePrimaryHasLostIsNoExpiry) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        std::this_thread::sleep_for(Seconds(20));  // The source syncs its first rows, so it loses only the locks.
        move_locks(scenario, 2, 0, Phase::shadow_sync);
        show_ttl(scenario);
        world.disturbances.mark();
        world.explain_differences();
        world.site(Side::source).kill_all();
        world.site(Side::source).cluster().lose_last_writes(Seconds(10));
        std::this_thread::sleep_for(Seconds(2));
        world.site(Side::source).start();
        std::this_thread::sleep_for(Seconds(25));  // The verify ends, and the search would remove the rows.
        EXPECT_EQ(rows_on_target(scenario), 2U);
        EXPECT_EQ(cli::text(scenario.get("/v1/migrations/acme"), "health/sync"), "unknown");
    });
}

TEST(Expiry, AGateNamesLocksThatAreCopiedBackAfterATruncate) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        move_locks(scenario, 2, 0);
        show_ttl(scenario);
        world.explain_differences();
        world.site(Side::source).execute("TRUNCATE shop.locks");
        succeed(world, {"verify", "acme", "--repair"});
        const auto refused = world.command({"complete", "acme"});
        EXPECT_THAT(refused.output + refused.errors, testing::HasSubstr("shop.locks may have lost their TTL on both"));
    });
}

TEST(Expiry, LocksThatARepairCopiesAfterATruncateEnd) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        move_locks(scenario, 0, 1, Phase::shadow_sync);
        show_ttl(scenario);
        world.explain_differences();
        world.site(Side::source).execute("TRUNCATE shop.locks");
        world.site(Side::source).execute("INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', 7) USING TTL 40");
        std::this_thread::sleep_for(Seconds(2));
        succeed(world, {"verify", "acme", "--repair"});
        ASSERT_EQ(rows_on_target(scenario), 1U);
        await_rows(scenario, 0, kLockTtl + Seconds(10));
    });
}

// The source may not have synced the locks, so no read tells whether they have expired or are lost.
TEST(Expiry, AGateNamesLocksThatARepairHasCopiedBack) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        move_locks(scenario, 2, 1);
        show_ttl(scenario);
        world.disturbances.mark();
        world.explain_differences();
        world.site(Side::source).kill_all();
        std::this_thread::sleep_for(kLockTtl);
        world.site(Side::source).start();
        Scenario::await("the repair", Seconds(120),
                        [&] { return cli::text(scenario.get("/v1/migrations/acme"), "health/sync") == "in_step"; });
        std::this_thread::sleep_for(Seconds(70));  // The search checks the rows.
        ASSERT_EQ(rows_on_target(scenario), 3U);
        const auto named = testing::HasSubstr("shop.locks may have lost their TTL on both");
        EXPECT_THAT(world.command({"status"}).output, named);
        restart_with(scenario, capacities());
        std::this_thread::sleep_for(Seconds(70));
        const auto refused = world.command({"complete", "acme"});
        EXPECT_THAT(refused.output + refused.errors, named);
        write_lock(scenario, "DELETE FROM shop.locks", "= 0");
        insert_lock(scenario, 1, 3600);
        std::this_thread::sleep_for(Seconds(70));
        succeed(world, {"complete", "acme"});
    });
}

TEST(Expiry, CompleteWaitsForLocksWhoseCopyARestoredStateLacks) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& proxy = world.deployment.proxies().front();
        const std::string backup = Host::current().directory() / "state.backup";
        succeed(world, {"state", "backup", "--state", Deployment::directory_of(proxy), "--to", backup});
        move_locks(scenario, 1, 0);
        world.deployment.kill(proxy);
        proxy.host.lose_disk();
        succeed(world, {"state", "restore", "--state", Deployment::directory_of(proxy), "--from", backup});
        world.deployment.start_all();
        world.explain_differences();
        succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
        succeed(world, {"switch", "acme", "--to", "target_primary", "--force", "--reason", "restored"});
        Scenario::await("the verify", Seconds(20),
                        [&] { return cli::text(scenario.get("/v1/migrations/acme"), "health/sync") == "in_step"; });
        insert_lock(scenario, 1, 1);
        const auto refused = world.command({"complete", "acme"});
        EXPECT_THAT(refused.output + refused.errors, testing::HasSubstr("shop.locks may still expire"));
        await_rows(scenario, 0, kLockTtl);
        std::this_thread::sleep_for(Seconds(1));  // The search notes the end.
        succeed(world, {"complete", "acme"});
    });
}

TEST(Expiry, LocksEndWhileOtherWritesAreAlwaysPending) {
    Scenario::play({}, [](Scenario& scenario) {
        const auto expiry = elapsed() + kLockTtl;
        move_locks(scenario, 600, 0);
        scenario.world().set_distance(Side::source, Millis(80));
        const auto carts = scenario.partition("acme", Columns::collections).table().full_name();
        std::this_thread::sleep_for(expiry - Seconds(2) - elapsed());
        const std::jthread appender([&](const std::stop_token& stop) {
            Client client(scenario.deployment().contact_points());
            for (int bucket = 100; !stop.stop_requested(); ++bucket) {
                const auto row = fmt::format("tenant_id = 'acme' AND bucket = {} AND id = 0", bucket);
                EXPECT_TRUE(client.execute({fmt::format("UPDATE {} SET events = events + [1] WHERE {}", carts, row)}));
                std::this_thread::sleep_for(Millis(20));
            }
        });
        await_rows(scenario, 0, Seconds(8));
        EXPECT_GT(scenario.migration("acme").pending, 0);
    });
}

TEST(Expiry, LocksEndAtThePaceOfAHundredThousandAMinute) {
    Scenario::play({}, [](Scenario& scenario) {
        constexpr std::size_t kLocks = 8'000;
        move_locks(scenario, kLocks, 0);
        scenario.world().set_distance(Side::source, Millis(40));
        Scenario::await("the first expiry", kLockTtl, [&] {
            std::this_thread::sleep_for(Millis(500));
            return rows_on_target(scenario) < kLocks;
        });
        await_rows(scenario, 0, Seconds(5));
    });
}

TEST(Expiry, TheSearchReadsOnlyRowsThatCanExpire) {
    Scenario::play({}, [](Scenario& scenario) {
        constexpr int kOtherRows = 500;
        move_locks(scenario, 2, kOtherRows);
        await_rows(scenario, kOtherRows, kLockTtl);
        EXPECT_LT(searched_rows(scenario, "target"), kOtherRows);
    });
}

TEST(Expiry, LocksEndAfterARestart) {
    Scenario::play({}, [](Scenario& scenario) {
        move_locks(scenario, 5, 5);
        std::this_thread::sleep_for(Seconds(2));
        // No write is in flight, so no verify follows that would record the keys again.
        scenario.deployment().kill(scenario.deployment().proxies().front());
        scenario.deployment().start_all();
        await_rows(scenario, 5, kLockTtl);
    });
}

TEST(Expiry, AStandbyAsksRarelyAboutRowsThatNeverExpire) {
    Scenario::play({}, [](Scenario& scenario) {
        constexpr int kLocks = 700;
        move_locks(scenario, kLocks, 0, Phase::shadow_sync);
        restart_with(scenario, {});
        std::this_thread::sleep_for(Seconds(45));
        EXPECT_LT(searched_rows(scenario, "source"), kLocks / 2);
        // Nothing has shown their TTL.
        await_rows(scenario, 0, Seconds(25));
    });
}

TEST(Expiry, ACopiedRowWithoutAMarkerEndsWithItsLastCell) {
    Scenario::play({}, [](Scenario& scenario) {
        constexpr int kRows = 500;
        move_locks(scenario, 0, kRows);
        write_lock(scenario, "UPDATE shop.locks SET owner = null", "= 1");
        write_lock(scenario, "DELETE owner FROM shop.locks", "IN (2, 3)");
        write_lock(scenario, "UPDATE shop.locks USING TTL 100 SET owner = 2", "= 4");
        // The second write extends the life of the cell.
        write_lock(scenario, "UPDATE shop.locks USING TTL 20 SET owner = 2", "= 5");
        write_lock(scenario, "UPDATE shop.locks USING TTL 100 SET owner = 3", "= 5");
        await_rows(scenario, kRows - 3, Seconds(10));
        await_rows(scenario, kRows - 5, Seconds(110));
        EXPECT_LT(searched_rows(scenario, "target"), kRows / 5);
    });
}

TEST(Expiry, LargeRowsThatLostACellAreReadAFewAtATime) {
    Scenario::play({}, [](Scenario& scenario) {
        constexpr std::size_t kRows = 100;
        constexpr Millis kDelay{100};
        auto& world = scenario.world();
        for (const auto side : routing::kSides) {
            world.site(side).execute(
                "CREATE TABLE shop.files (tenant_id text, id int, body text, owner int, PRIMARY KEY (tenant_id, id))");
        }
        std::string ids;
        for (std::size_t id = 0; id < kRows; ++id) {
            world.site(Side::source)
                .execute(fmt::format("INSERT INTO shop.files (tenant_id, id, body, owner) VALUES ('acme', {}, '{}', 1)",
                                     id, std::string(70'000, 'x')));
            ids += fmt::format("{}{}", id == 0 ? "" : ", ", id);
        }
        std::this_thread::sleep_for(Seconds(3));
        scenario.begin("acme", Phase::shadow_sync);

        const auto rows_by_time = std::make_shared<std::map<std::int64_t, std::size_t>>();
        auto& target = world.site(Side::target).cluster();
        target.delay_reads_with("body, ", kDelay);
        target.observe({.on_read = [rows_by_time, kDelay](const Read& read) {
            if (read.statement.find("body, ") == std::string::npos) return;
            (*rows_by_time)[std::chrono::steady_clock::now().time_since_epoch() / kDelay] += read.rows;
        }});
        const auto removal = fmt::format("DELETE owner FROM shop.files WHERE tenant_id = 'acme' AND id IN ({})", ids);
        ASSERT_TRUE(Client(world.deployment.contact_points()).execute({removal}));
        std::this_thread::sleep_for(Seconds(10));
        std::size_t all = 0;
        for (const auto& [time, rows] : *rows_by_time) {
            EXPECT_LE(rows, kRows / 4);
            all += rows;
        }
        EXPECT_GE(all, kRows);
    });
}

TEST(Expiry, ARowEndsOnAStandbyThatGotItsRemovalLate) {
    Scenario::play({}, [](Scenario& scenario) {
        move_locks(scenario, 0, 3, Phase::shadow_sync);
        auto& target = scenario.world().site(Side::target).cluster();
        target.time_out_writes_with("owner = null", std::nullopt);
        write_lock(scenario, "UPDATE shop.locks SET owner = null", "= 1");
        std::this_thread::sleep_for(Seconds(8));
        target.time_out_writes_with("", std::nullopt);
        await_rows(scenario, 2, Seconds(20));
    });
}

TEST(Expiry, ARowEndsWithARemovalThatIsPendingAtARestart) {
    Scenario::play({}, [](Scenario& scenario) {
        move_locks(scenario, 0, 3, Phase::shadow_sync);
        auto& target = scenario.world().site(Side::target).cluster();
        target.time_out_writes_with("owner = null", std::nullopt);
        write_lock(scenario, "UPDATE shop.locks SET owner = null", "= 1");
        restart_with(scenario, {});
        std::this_thread::sleep_for(Seconds(8));
        target.time_out_writes_with("", std::nullopt);
        await_rows(scenario, 2, Seconds(30));
    });
}

TEST(Expiry, ARowEndsWithACellThatExpiresAfterARestart) {
    Scenario::play({}, [](Scenario& scenario) {
        move_locks(scenario, 0, 3);
        write_lock(scenario, "UPDATE shop.locks USING TTL 30 SET owner = 2", "= 1");
        restart_with(scenario, {});
        await_rows(scenario, 2, Seconds(40));
    });
}

TEST(Expiry, RowsPastTheCapacityEndWithTheirLastCellToo) {
    Scenario::play({}, [](Scenario& scenario) {
        restart_with(scenario, {.cell_removals = 1});
        move_locks(scenario, 0, 5);
        write_lock(scenario, "UPDATE shop.locks USING TTL 10 SET owner = 2", "IN (1, 2, 3)");
        await_rows(scenario, 2, Seconds(20));
        EXPECT_GT(scenario.metric(R"(penumbra_capacity_exceeded_total{capacity="cell_removals"})"), 0);
    });
}

TEST(Expiry, StatusSaysWhyExpiredLocksStay) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        move_locks(scenario, 3, 0);
        const auto overdue = [&] {
            return cli::text_or_empty(scenario.get("/v1/migrations/acme"), "health/overdue_expiry");
        };
        EXPECT_EQ(overdue(), "");
        world.site(Side::target).cluster().refuse_statements_with("DELETE FROM shop.locks");
        Scenario::await("the report", kLockTtl + Seconds(15), [&] { return !overdue().empty(); });
        EXPECT_THAT(world.command({"status"}).output, testing::HasSubstr("3 copied rows of shop.locks is overdue"));
        EXPECT_EQ(scenario.metric(R"(penumbra_migration_expiry_overdue{migration="acme"})"), 1);
        world.site(Side::target).cluster().refuse_statements_with("");
        await_rows(scenario, 0, Seconds(5));
        Scenario::await("the end of the report", Seconds(5), [&] { return overdue().empty(); });
    });
}

TEST(Expiry, StatusSaysAtOnceAfterARestartThatLocksCannotEnd) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& deployment = scenario.deployment();
        move_locks(scenario, 1, 0);
        ASSERT_TRUE(deployment.stop(deployment.proxies().front()));
        scenario.set_links(Side::source, network::cut);
        std::this_thread::sleep_for(kLockTtl);
        deployment.start_all();
        Scenario::await("the report", Seconds(3), [&] {
            return !cli::text_or_empty(scenario.get("/v1/migrations/acme"), "health/overdue_expiry").empty();
        });
    });
}

TEST(Expiry, StatusSaysThatLocksWaitForAFormerLeadersJournal) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        auto& former = scenario.leader();
        move_locks(scenario, 1, 1);
        scenario.set_links(Side::source, network::cut);
        write_lock(scenario, "UPDATE shop.locks SET owner = 2", "= 1");
        scenario.deployment().kill(former);
        EXPECT_NE(&scenario.leader(), &former);
        // Each new schema makes the search look at its migrations again.
        for (int count = 0; count < 7; ++count) {
            scenario.world()
                .site(Side::target)
                .execute(fmt::format("CREATE TABLE shop.notes{} (id int PRIMARY KEY)", count));
            std::this_thread::sleep_for(Seconds(10));  // The report is due after a minute.
        }
        EXPECT_NE(cli::text_or_empty(scenario.get("/v1/migrations/acme"), "health/overdue_expiry"), "");
    });
}

TEST(Expiry, RetireWaitsForCopiedLocksOrNamesThem) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        move_locks(scenario, 1, 0);
        show_ttl(scenario);
        const auto named = testing::HasSubstr("shop.locks may still expire");
        auto& proxy = world.deployment.proxies().front();
        ASSERT_TRUE(world.deployment.stop(proxy));
        world.deployment.launch(proxy, {"--phase", "target_only", "--force", "--reason", "no other tenant"});
        world.deployment.start_all();
        const auto refused = world.command({"cluster", "retire", "source"});
        EXPECT_FALSE(refused.succeeded());
        EXPECT_THAT(refused.errors, named);
        world.site(Side::source).kill_all();
        std::this_thread::sleep_for(Seconds(5));  // The failure detector reports it.
        EXPECT_THAT(world.command({"cluster", "retire", "source"}).errors, named);
        const auto retired = world.command({"cluster", "retire", "source", "--force", "--reason", "it is lost"});
        EXPECT_TRUE(retired.succeeded());
        EXPECT_THAT(retired.output, named);
    });
}

TEST(Expiry, CancelWaitsForLocksThatWereCopiedToTheSource) {
    for (const bool reverses_first : {false, true}) {
        Scenario::play({}, [reverses_first](Scenario& scenario) {
            auto& world = scenario.world();
            move_locks(scenario, 0, 1);
            show_ttl(scenario);
            world.site(Side::target)
                .execute("INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', 7) USING TTL 40");
            succeed(world, {"copy", "acme"});
            succeed(world, {"verify", "acme"});
            if (reverses_first) succeed(world, {"reverse", "acme"});
            const auto early = world.command({"cancel", "acme"});
            EXPECT_FALSE(early.succeeded());
            EXPECT_THAT(early.errors, testing::HasSubstr("they would stay on the source for ever"));
            std::this_thread::sleep_for(kLockTtl + Seconds(5));
            succeed(world, {"cancel", "acme"});
            EXPECT_EQ(world.site(Side::source).cluster().read("SELECT name FROM shop.locks").value().rows.size(), 1U);
        });
    }
}

TEST(Expiry, LocksPastTheCapacityEndToo) {
    Scenario::play({}, [](Scenario& scenario) {
        restart_with(scenario, {.key_only_rows = 1});
        move_locks(scenario, 5, 5);
        await_rows(scenario, 5, kLockTtl);
    });
}

// A new leader lacks the keys too, until the shadow is proven.
TEST(Expiry, ACopyAfterTheSwitchKeepsTheTtlsOfUnlistedLocks) {
    Scenario::play({}, [](Scenario& scenario) {
        restart_with(scenario, {.key_only_rows = 1});
        move_locks(scenario, 5, 5);
        show_ttl(scenario);
        succeed(scenario.world(), {"copy", "acme"});
        await_rows(scenario, 5, kLockTtl);
    });
}

// A copy over preloaded rows writes its markers above those of the files.
TEST(Expiry, ACopyAfterTheSwitchKeepsTheTtlsOfPreloadedLocks) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (const auto side : routing::kSides) {
            world.site(side).execute(
                "CREATE TABLE shop.locks (tenant_id text, name int, PRIMARY KEY (tenant_id, name))");
            world.site(side).execute("INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', 0) USING TTL 40");
        }
        std::this_thread::sleep_for(Seconds(4));  // The proxy loads the schemas.
        succeed(world, {"migration", "create", "acme", "--tenant", "acme", "--table", "shop.locks"});
        succeed(world, {"run", "acme", "--until", "target_primary", "--preloaded"});
        succeed(world, {"copy", "acme"});
        std::this_thread::sleep_for(kLockTtl);
        EXPECT_EQ(world.site(Side::source).cluster().read("SELECT name FROM shop.locks").value().print(), "");
    });
}

TEST(Expiry, CompleteWaitsForLocksWhoseObservationDoesNotFit) {
    Scenario::play({}, [](Scenario& scenario) {
        set_capacities({.observations_per_kind = 0});
        move_locks(scenario, 3, 0);
        show_ttl(scenario);
        EXPECT_FALSE(scenario.world().command({"complete", "acme"}).succeeded());
    });
}

TEST(Expiry, ALockWhoseTtlWasLostEndsAfterARestart) {
    Scenario::play({"small_quota"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        restart_with(scenario, {.row_marker_expiries = 1});
        move_locks(scenario, 0, 0, Phase::shadow_sync);
        exceed_quota(scenario);
        insert_lock(scenario, 1, 120);
        std::this_thread::sleep_for(Seconds(1));  // Only a range stands for the next lock.
        insert_lock(scenario, 2, 120);
        scenario.set_links(Side::target, network::open);
        Scenario::await("the replay", Seconds(60), [&] { return scenario.migration("acme").pending == 0; });
        restart_with(scenario, {});
        EXPECT_THAT(world.command({"status"}).output, testing::HasSubstr("lost the TTL on the shadow"));
        await_rows(scenario, 0, Seconds(180));
    });
}

TEST(Expiry, ALockThatIsRenewedPastTheQuotaLivesOnTheShadow) {
    Scenario::play({"small_quota"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        move_locks(scenario, 0, 0, Phase::shadow_sync);
        Client client(scenario.deployment().contact_points());
        const auto insert = [&client](int name, int ttl) {
            EXPECT_TRUE(client.execute(
                {fmt::format("INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', {}) USING TTL {}", name, ttl)}));
        };
        for (const int name : {1, 2, 3}) insert(name, 90);
        exceed_quota(scenario);
        insert_lock_as_range(scenario, 1, 600);
        insert(2, 0);
        write_lock(scenario, "DELETE FROM shop.locks", "IN (8, 9)");
        scenario.set_links(Side::target, network::open);
        Scenario::await("the replay", Seconds(60), [&] { return scenario.migration("acme").pending == 0; });
        // Only the resync may have renewed the locks, and no later verify.
        scenario.set_links(Side::target, network::cut);
        std::this_thread::sleep_for(Seconds(100));
        const auto left = world.site(Side::target).cluster().read("SELECT name FROM shop.locks").value().print();
        EXPECT_THAT(left, testing::AnyOf("(1) (2)", "(2) (1)"));
    });
}

TEST(Expiry, ARenewalThatTheShadowRefusesIsRejected) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& target = world.site(Side::target).cluster();
        move_locks(scenario, 0, 0, Phase::shadow_sync);
        Client client(scenario.deployment().contact_points());
        const std::string insert = "INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', 1)";
        ASSERT_TRUE(client.execute({insert + " USING TTL 30"}));
        world.explain_differences();
        target.refuse_statements_with("INSERT INTO shop.locks");
        ASSERT_TRUE(client.execute({insert + " USING TTL 600"}));
        Scenario::await("the rejection", Seconds(10), [&] { return scenario.migration("acme").rejected == 1; });
        target.refuse_statements_with("");
        succeed(world, {"rejected", "retry", "acme"});
        std::this_thread::sleep_for(Seconds(5));
        scenario.set_links(Side::target, network::cut);
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_EQ(target.read("SELECT name FROM shop.locks").value().print(), "(1)");
    });
}

// No deletion tells a guess from a client's row just after shadowing has begun. The resync also reads a static cell.
TEST(Expiry, AlsoIfTheLockWasCopiedAndHasExpiredOnTheShadow) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& source = world.site(Side::source);
        Client client(scenario.deployment().contact_points());
        const std::string insert = "INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', 0) USING TTL ";
        ASSERT_TRUE(client.execute(
            {"CREATE TABLE shop.locks (tenant_id text, name int, n int STATIC, PRIMARY KEY (tenant_id, name))"}));
        ASSERT_TRUE(client.execute({"UPDATE shop.locks SET n = 1 WHERE tenant_id = 'acme'"}));
        ASSERT_TRUE(client.execute({insert + "40"}));
        scenario.begin("acme", Phase::target_primary);
        world.explain_differences();
        source.execute("DELETE FROM shop.locks WHERE tenant_id = 'acme' AND name = 0");  // stands for its expiry
        source.cluster().refuse_statements_with("INSERT INTO shop.locks");
        ASSERT_TRUE(client.execute({insert + "600"}));
        std::this_thread::sleep_for(Seconds(5));
        EXPECT_THAT(world.command({"rejected", "export", "acme"}).output, testing::HasSubstr("INSERT INTO shop.locks"));
    });
}

/// `renew` INSERTs the locks 1 and 2 with a TTL of 300 s. It stays pending for longer than gc_grace_seconds.
void renew_beyond_the_grace(void (*renew)(Scenario&)) {
    Scenario::play({}, [renew](Scenario& scenario) {
        move_locks(scenario, 0, 0, Phase::shadow_sync);
        scenario.world().explain_differences();
        ASSERT_TRUE(Client(scenario.deployment().contact_points())
                        .execute({"ALTER TABLE shop.locks WITH gc_grace_seconds = 10"}));
        insert_lock(scenario, 1, 120);
        scenario.set_links(Side::target, network::cut);
        std::this_thread::sleep_for(Seconds(10));
        renew(scenario);
        write_lock(scenario, "DELETE FROM shop.locks", "IN (2, 3)");
        std::this_thread::sleep_for(Seconds(20));
        scenario.set_links(Side::target, network::open);
        Scenario::await("the replay", Seconds(60), [&] { return scenario.migration("acme").pending == 0; });
        // No verify may copy the lock again.
        scenario.set_links(Side::target, network::cut);
        std::this_thread::sleep_for(Seconds(120));
        auto& target = scenario.world().site(Side::target).cluster();
        EXPECT_EQ(target.read("SELECT name FROM shop.locks").value().print(), "(1)");
        std::this_thread::sleep_for(Seconds(170));
        EXPECT_EQ(rows_on_target(scenario), 0U);
    });
}

TEST(Expiry, ARenewalThatIsOlderThanTheGraceLivesOnTheShadow) {
    renew_beyond_the_grace([](Scenario& scenario) {
        insert_lock(scenario, 1, 300);
        insert_lock(scenario, 2, 300);
    });
}

TEST(Expiry, AlsoInABatchWithOtherStatements) {
    renew_beyond_the_grace([](Scenario& scenario) {
        Client client(scenario.deployment().contact_points());
        ASSERT_TRUE(client.execute(
            {"BEGIN UNLOGGED BATCH INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', 1) USING TTL 300; "
             "INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', 2) USING TTL 300; "
             "UPDATE shop.locks SET owner = 1 WHERE tenant_id = 'acme' AND name = 3; APPLY BATCH"}));
    });
}

TEST(Expiry, ARejectedRenewalOutlastsResyncAndDrop) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& target = world.site(Side::target).cluster();
        move_locks(scenario, 0, 0, Phase::shadow_sync);
        world.explain_differences();
        const auto discard_renewal = [&](int name, const Words& command) {
            insert_lock(scenario, name, 40);
            target.refuse_statements_with("INSERT INTO shop.locks");
            insert_lock(scenario, name, 600);
            Scenario::await("the rejection", Seconds(10), [&] { return scenario.migration("acme").rejected == 1; });
            target.refuse_statements_with("");
            succeed(world, command);
            Scenario::await("the replay", Seconds(5), [&] { return scenario.migration("acme").pending == 0; });
        };
        discard_renewal(1, {"rejected", "resync", "acme"});
        discard_renewal(2, {"rejected", "drop", "acme", "--all", "--confirm", "acme"});
        // No verify may copy the locks again.
        scenario.set_links(Side::target, network::cut);
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_EQ(rows_on_target(scenario), 2U);
        std::this_thread::sleep_for(Seconds(550));
        EXPECT_EQ(rows_on_target(scenario), 0U);
    });
}

TEST(Expiry, ARenewalThatARestartLosesLeavesNoShadowInStep) {
    Scenario::play({"small_quota"}, [](Scenario& scenario) {
        move_locks(scenario, 0, 0, Phase::shadow_sync);
        insert_lock(scenario, 1, 0);
        exceed_quota(scenario);
        insert_lock_as_range(scenario, 1, 120);
        ASSERT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
        scenario.set_links(Side::target, network::open);
        scenario.deployment().start_all();
        Scenario::await("the replay", Seconds(60), [&] { return scenario.migration("acme").pending == 0; });
        EXPECT_THAT(failover_report(scenario), testing::Not(testing::HasSubstr(R"("verdict":"safe")")));
        const Words change{"switch", "acme", "--to", "target_primary", "-o", "json"};
        EXPECT_THAT(scenario.world().command(change).output, testing::HasSubstr("lost their TTL on the target"));
        for (int poll = 0; poll < 30; ++poll) {
            const bool is_in_step = scenario.migration("acme").sync == "in_step";
            ASSERT_TRUE(!is_in_step || rows_on_target(scenario) == 0);
            std::this_thread::sleep_for(Seconds(5));
        }
    });
}

TEST(Expiry, TheFirstRenewalPastTheQuotaSurvivesACrashAtOnce) {
    Scenario::play({"small_quota"}, [](Scenario& scenario) {
        move_locks(scenario, 0, 0, Phase::shadow_sync);
        insert_lock(scenario, 1, 200);
        exceed_quota(scenario);
        insert_lock(scenario, 1, 600);
        scenario.deployment().kill(scenario.deployment().proxies().front());
        scenario.set_links(Side::target, network::open);
        scenario.deployment().start_all();
        Scenario::await("the replay", Seconds(60), [&] { return scenario.migration("acme").pending == 0; });
        // No verify may copy the lock again.
        scenario.set_links(Side::target, network::cut);
        std::this_thread::sleep_for(Seconds(200));
        EXPECT_EQ(rows_on_target(scenario), 1U);
    });
}

TEST(Expiry, ARenewalPastTheQuotaThatTheShadowRefusesIsRejected) {
    Scenario::play({"small_quota"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        move_locks(scenario, 0, 0, Phase::shadow_sync);
        insert_lock(scenario, 1, 0);
        exceed_quota(scenario);
        insert_lock_as_range(scenario, 1, 600);
        world.site(Side::target).cluster().refuse_statements_with("INSERT INTO shop.locks");
        scenario.set_links(Side::target, network::open);
        Scenario::await("the rejection", Seconds(120), [&] { return scenario.migration("acme").rejected == 1; });
        succeed(world, {"rejected", "drop", "acme", "--all", "--confirm", "acme"});
        EXPECT_GT(cli::count(scenario.get("/v1/migrations/acme"), "health/at_risk"), 0U);
    });
}

TEST(Expiry, ARefusedDeletionIsNoExpiry) {
    Scenario::play({"fleet", "key_only_tables"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
        ASSERT_TRUE(world.refresh());
        auto& partition = scenario.partition("acme", Columns::none);
        Dice dice(1);
        ASSERT_TRUE(world.session.write(partition, insertion(partition.table(), 1, dice), dice));
        std::this_thread::sleep_for(Seconds(4));
        succeed(world, {"run", "acme", "--until", "target_primary"});
        scenario.avoid(scenario.leader());
        // The follower asks for a share of the table.
        for (int count = 0; count < 30; ++count) {
            ASSERT_TRUE(world.session.write(partition, deletion(partition.table(), 0), dice));
            std::this_thread::sleep_for(Millis(100));
        }
        world.disturbances.mark();
        world.site(Side::target).cluster().refuse_writes(Seconds(1));
        ASSERT_FALSE(world.session.write(partition, deletion(partition.table(), 1), dice));
        world.site(Side::target).cluster().heal();
        std::this_thread::sleep_for(Seconds(5));
        for (const auto side : routing::kSides) EXPECT_TRUE(world.rows_on(side, partition).contains(1));
    });
}

void move_lock_again_after(Nanos pause) {
    Scenario::play({}, [pause](Scenario& scenario) {
        auto& world = scenario.world();
        move_locks(scenario, 0, 0, Phase::shadow_sync);
        Client client(scenario.deployment().contact_points());
        const std::string insert = "INSERT INTO shop.locks (tenant_id, name) VALUES ('acme', 0)";
        ASSERT_TRUE(client.execute({insert + " USING TTL 60"}));
        succeed(world, {"cancel", "acme"});
        ASSERT_TRUE(client.execute({insert}));
        std::this_thread::sleep_for(pause);
        succeed(world, {"run", "acme", "--until", "target_primary", "--repair"});
        std::this_thread::sleep_for(Seconds(70));
        EXPECT_EQ(rows_on_target(scenario), 1U);
    });
}

TEST(Expiry, ACopyReplacesTheTtlThatAnEarlierMoveHasLeft) {
    move_lock_again_after(Seconds(10));
}

TEST(Expiry, AlsoIfThatMoveEndedAMomentAgo) {
    move_lock_again_after(Nanos(0));
}

}  // namespace
}  // namespace penumbra::sim::rounds
