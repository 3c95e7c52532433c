// A client that was asked for no password runs as Penumbra's own user, which reaches only what Penumbra owns.

#include <string>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Side;
using testing::AllOf;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

constexpr auto kOneReplica = " WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}";
constexpr auto kNoLogin = "has no login on the";

/// The rows or the error.
std::string seen_by(Client& client, const Request& request) {
    const auto result = client.execute(request);
    return result ? result.value().print() : "error: " + result.error().what;
}

std::string seen_at(const Endpoint& proxy, const Request& request) {
    Client client({proxy});
    return seen_by(client, request);
}

/// Another team has two keyspaces of its own on that cluster.
void add_other_keyspaces(Site& site) {
    for (const auto& text : Words{
             std::string("CREATE KEYSPACE hr") + kOneReplica,
             std::string("CREATE KEYSPACE vacant") + kOneReplica,
             "CREATE TYPE hr.grade (n int)",
             "CREATE FUNCTION hr.bonus (a int) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return a;'",
             "CREATE TABLE hr.wages (id int PRIMARY KEY, cents int)",
             "CREATE INDEX by_cents ON hr.wages (cents)",
             ("CREATE MATERIALIZED VIEW hr.ranking AS SELECT * FROM hr.wages WHERE cents IS NOT NULL AND id IS NOT "
              "NULL PRIMARY KEY (cents, id)"),
             "INSERT INTO hr.wages (id, cents) VALUES (1, 99)",
         })
        site.execute(text);
}

void expect_other_keyspaces_closed(World& world, Side side) {
    const Words statements{
        "SELECT cents FROM hr.wages",
        "SELECT * FROM hr.ranking",
        "UPDATE hr.wages SET cents = 0 WHERE id = 1",
        "TRUNCATE hr.wages",
        "ALTER TABLE hr.wages WITH default_time_to_live = 1",
        "CREATE TABLE IF NOT EXISTS hr.wages (id int PRIMARY KEY, cents int)",
        "CREATE TABLE hr.mine (id int PRIMARY KEY)",
        "DROP KEYSPACE vacant",
        std::string("CREATE KEYSPACE IF NOT EXISTS hr") + kOneReplica,
        std::string("ALTER KEYSPACE system_auth") + kOneReplica,
        "CREATE ROLE intruder WITH SUPERUSER = true",
    };
    for (const auto& proxy : world.deployment.contact_points()) {
        for (const auto& text : statements) EXPECT_THAT(seen_at(proxy, {text}), StartsWith("error")) << text;
        // Such a statement succeeds if only a cluster without the object gets it.
        for (const auto* text :
             {"DROP MATERIALIZED VIEW IF EXISTS hr.ranking", "DROP INDEX IF EXISTS hr.by_cents",
              "DROP TABLE IF EXISTS hr.wages", "DROP TYPE IF EXISTS hr.grade", "DROP FUNCTION IF EXISTS hr.bonus"})
            seen_at(proxy, {text});
        Client client({proxy});
        EXPECT_THAT(seen_by(client, {"SELECT cents FROM hr.wages WHERE id = ?", {"1"}, true}), StartsWith("error"));
        EXPECT_FALSE(client.has_prepared("SELECT cents FROM hr.wages WHERE id = ?"));
        seen_by(client, {"USE hr"});
        EXPECT_THAT(seen_by(client, {"SELECT cents FROM wages"}), StartsWith("error"));
        for (const auto* text :
             {"SELECT * FROM system_schema.keyspaces", "SELECT table_name FROM system_schema.columns",
              "SELECT keyspace_name FROM system_schema.types", "SELECT * FROM system_schema.views"}) {
            EXPECT_THAT(seen_at(proxy, {text}),
                        Not(testing::AnyOf(StartsWith("error"), HasSubstr("'hr'"), HasSubstr("'wages'"))));
        }
    }
    auto& cluster = world.site(side).cluster();
    EXPECT_EQ(cluster.read("SELECT cents FROM hr.wages").value().print(), "(99)");
    EXPECT_EQ(cluster.read("SELECT cents FROM hr.ranking").value().print(), "(99)");
    for (const auto* table : {"indexes", "types", "functions"}) {
        const auto count = fmt::format("SELECT count(*) FROM system_schema.{} WHERE keyspace_name = 'hr'", table);
        EXPECT_EQ(cluster.read(count).value().print(), "(1)") << table;
    }
}

void create_own_objects(World& world) {
    const auto proxies = world.deployment.contact_points();
    for (const auto& text : Words{std::string("CREATE KEYSPACE notes") + kOneReplica, "CREATE TYPE notes.tag (n int)",
                                  "CREATE TABLE notes.pages (id int PRIMARY KEY, n int)",
                                  std::string("CREATE KEYSPACE spare") + kOneReplica})
        EXPECT_EQ(seen_at(proxies.back(), {text}), "") << text;
}

void use_and_drop_own_objects(World& world) {
    const auto proxies = world.deployment.contact_points();
    for (const auto& proxy : proxies) {
        EXPECT_EQ(seen_at(proxy, {"INSERT INTO notes.pages (id, n) VALUES (?, 2)", {"1"}, true}), "");
        EXPECT_EQ(seen_at(proxy, {"SELECT n FROM notes.pages WHERE id = 1"}), "(2)");
        EXPECT_EQ(seen_at(proxy, {"SELECT table_name FROM system_schema.tables WHERE keyspace_name = 'notes'"}),
                  "('pages')");
    }
    for (const auto* text :
         {"ALTER TABLE notes.pages ADD tag frozen<tag>", "TRUNCATE notes.pages", "DROP TABLE notes.pages",
          "DROP TYPE notes.tag", "DROP KEYSPACE notes", "DROP KEYSPACE spare"})
        EXPECT_EQ(seen_at(proxies.back(), {text}), "") << text;
}

void restart_proxies(World& world) {
    world.disturbances.mark();
    for (auto& proxy : world.deployment.proxies()) world.deployment.kill(proxy);
    world.deployment.start_all();
    std::this_thread::sleep_for(Seconds(30));
}

void retire_the_source(Scenario& scenario) {
    succeed(scenario.world(), {"run", "--all", "--create"});
    succeed(scenario.world(), {"complete", "--all"});
    succeed(scenario.world(), {"cluster", "retire", "source"});
    scenario.set_links(Side::source, network::cut);
    std::this_thread::sleep_for(Seconds(5));
}

TEST(OwnLogin, ReachesNoOtherKeyspaceInAnyPhase) {
    for (Words features : {Words{}, Words{"fleet"}, Words{"renamed_keyspaces"}}) {
        features.insert(features.end(), {"logins", "open_source"});
        Scenario::play(features, [](Scenario& scenario) {
            auto& world = scenario.world();
            add_other_keyspaces(world.site(Side::target));
            for (const auto& words :
                 {Words{"status"}, Words{"run", "--all", "--create", "--until", "shadow_sync"},
                  Words{"run", "--all", "--wait"}, Words{"complete", "--all"}, Words{"cluster", "retire", "source"}}) {
                SCOPED_TRACE(words.front() + " " + words.back());
                succeed(world, words);
                expect_other_keyspaces_closed(world, Side::target);
                create_own_objects(world);
                use_and_drop_own_objects(world);
                scenario.write("acme");
                std::this_thread::sleep_for(Seconds(30));
            }
            scenario.set_links(Side::source, network::cut);
            create_own_objects(world);
            restart_proxies(world);
            expect_other_keyspaces_closed(world, Side::target);
            use_and_drop_own_objects(world);
        });
    }
}

TEST(OwnLogin, ReachesOnlyItsPartOfASharedKeyspace) {
    Scenario::play({"logins", "open_source"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& target = world.site(Side::target);
        const auto proxy = world.deployment.contact_points().front();
        target.execute("CREATE TYPE shop.grade (n int)");
        retire_the_source(scenario);
        target.execute(
            "CREATE FUNCTION shop.bonus (a int) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return a;'");
        for (const auto* text :
             {"CREATE TYPE shop.tag (n int)", "CREATE TABLE shop.mine (id int PRIMARY KEY, grade int)"})
            EXPECT_EQ(seen_at(proxy, {text}), "") << text;
        // Penumbra has not heard of this table when the next statement comes.
        target.execute("CREATE TABLE shop.wages (id int PRIMARY KEY, tag frozen<tag>)");
        const std::string own_write = "INSERT INTO shop.mine (id) VALUES (1)";
        const std::string other_write = "INSERT INTO shop.wages (id) VALUES (1)";
        for (const auto& text : Words{
                 "CREATE TABLE IF NOT EXISTS shop.wages (id int PRIMARY KEY)",
                 "DROP KEYSPACE shop",
                 std::string("ALTER KEYSPACE shop") + kOneReplica,
                 "ALTER TYPE shop.tag ADD m int",
                 "ALTER TABLE shop.mine ADD g frozen<grade>",
                 "SELECT bonus(id) FROM shop.mine",
                 "CREATE TRIGGER spy ON shop.mine USING 'Spy'",
                 "CREATE INDEX ON shop.wages (tag)",
                 fmt::format("BEGIN BATCH {}; {}; APPLY BATCH", own_write, other_write),
             })
            EXPECT_THAT(seen_at(proxy, {text}), HasSubstr(kNoLogin)) << text;
        EXPECT_THAT(seen_at(proxy, {.text = "a batch", .children = {{own_write}, {other_write}}}), HasSubstr(kNoLogin));
        EXPECT_EQ(seen_at(proxy, {"SELECT id FROM shop.mine"}), "");
        EXPECT_EQ(seen_at(proxy, {std::string("CREATE KEYSPACE IF NOT EXISTS shop") + kOneReplica}), "");
        EXPECT_THAT(seen_at(proxy, {"SELECT table_name FROM system_schema.tables WHERE keyspace_name = 'shop'"}),
                    AllOf(HasSubstr("'mine'"), Not(HasSubstr("'wages'"))));
        EXPECT_EQ(seen_at(proxy, {"SELECT type_name FROM system_schema.types WHERE keyspace_name = 'shop' LIMIT 1"}),
                  "('tag')");
    });
}

TEST(OwnLogin, ReachesNoSuccessorOfADroppedTable) {
    Scenario::play({"logins", "open_source"}, [](Scenario& scenario) {
        constexpr auto kCreate = "CREATE TABLE shop.wages (id int PRIMARY KEY)";
        auto& world = scenario.world();
        const auto proxy = world.deployment.contact_points().front();
        EXPECT_EQ(seen_at(proxy, {kCreate}), "");
        retire_the_source(scenario);
        EXPECT_EQ(seen_at(proxy, {"DROP TABLE shop.wages"}), "");
        world.site(Side::target).execute(kCreate);
        std::this_thread::sleep_for(Seconds(5));
        EXPECT_THAT(seen_at(proxy, {"SELECT * FROM shop.wages"}), HasSubstr(kNoLogin));
    });
}

TEST(OwnLogin, ReachesOnlyTheSystemTablesOfDrivers) {
    Scenario::play({"logins", "open_source"}, [](Scenario& scenario) {
        const auto proxy = scenario.deployment().contact_points().front();
        retire_the_source(scenario);
        for (const auto* text :
             {"SELECT salted_hash FROM system_auth.roles", "SELECT * FROM system_traces.sessions",
              "SELECT * FROM system.prepared_statements", "SELECT * FROM system.batches", "SELECT * FROM system.paxos",
              "SELECT * FROM system_views.clients", "TRUNCATE system_traces.events", "LIST ROLES",
              "GRANT SELECT ON ALL KEYSPACES TO reader", "SELECT JSON * FROM system_schema.tables",
              "SELECT toJson(max(table_name)) FROM system_schema.tables", "FROBNICATE hr.wages"})
            EXPECT_THAT(seen_at(proxy, {text}), AllOf(HasSubstr("unauthorized"), HasSubstr(kNoLogin))) << text;
        EXPECT_EQ(seen_at(proxy, {"SELECT key FROM system.local"}), "('local')");
        EXPECT_EQ(seen_at(proxy, {"SELECT count(*) FROM system_schema.keyspaces WHERE keyspace_name = 'shop'"}), "(1)");
    });
}

TEST(OwnLogin, ReachesNoOtherKeyspaceOfATargetThatStandsIn) {
    Scenario::play({"logins", "open_source"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        add_other_keyspaces(world.site(Side::target));
        succeed(world, {"run", "--all", "--create", "--purpose", "standby"});
        scenario.set_links(Side::source, network::cut);
        std::this_thread::sleep_for(Seconds(15));
        succeed(world, {"failover", "--all", "--to", "target"});
        create_own_objects(world);
        restart_proxies(world);
        expect_other_keyspaces_closed(world, Side::target);
        use_and_drop_own_objects(world);
    });
}

TEST(OwnLogin, LeavesNoChangeOfOthersPendingForATargetThatIsDown) {
    Scenario::play({"logins", "open_source"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        add_other_keyspaces(world.site(Side::target));
        succeed(world, {"run", "--all", "--create", "--purpose", "standby"});
        scenario.set_links(Side::target, network::cut);
        restart_proxies(world);
        expect_other_keyspaces_closed(world, Side::target);
        create_own_objects(world);
        scenario.set_links(Side::target, network::open);
        std::this_thread::sleep_for(Seconds(60));
        expect_other_keyspaces_closed(world, Side::target);
        use_and_drop_own_objects(world);
    });
}

TEST(OwnLogin, ReachesNoOtherKeyspaceOfTheSourceOnceAnOpenTargetHasTheLogins) {
    Scenario::play({"logins", "open_target"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& proxy = world.deployment.proxies().front();
        add_other_keyspaces(world.site(Side::source));
        succeed(world, {"migration", "create", "shop", "--table", "shop.*"});
        succeed(world, {"run", "shop", "--until", "shadow_sync"});
        ASSERT_TRUE(world.deployment.stop(proxy));
        world.deployment.launch(proxy, {"--phase", "target_only", "--force", "--reason", "a test"});
        std::this_thread::sleep_for(Seconds(10));
        expect_other_keyspaces_closed(world, Side::source);
        scenario.set_links(Side::target, network::cut);
        std::this_thread::sleep_for(Seconds(15));
        expect_other_keyspaces_closed(world, Side::source);
        const auto address = world.deployment.contact_points().front();
        EXPECT_THAT(seen_at(address, {"SELECT salted_hash FROM system_auth.roles"}), HasSubstr(kNoLogin));
        EXPECT_THAT(seen_at(address, {scenario.partition("acme").select()}), Not(StartsWith("error")));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
