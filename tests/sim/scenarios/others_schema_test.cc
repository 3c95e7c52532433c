// An equal name does not make an object of the target's schema Penumbra's.

#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

const std::string kReadings = "CREATE TABLE app.readings (id int PRIMARY KEY, n int)";
const std::string kBills = "CREATE TABLE app.bills (tenant_id text, id int, n int, PRIMARY KEY (tenant_id, id))";
const Words kPreparedRun{"run", "--all", "--create", "--prepare"};

/// A product whose keyspace has a fixed name.
Words product() {
    return {kReadings,
            "CREATE INDEX by_n ON app.readings (n)",
            ("CREATE MATERIALIZED VIEW app.sorted AS SELECT * FROM app.readings WHERE n IS NOT NULL AND id IS NOT NULL "
             "PRIMARY KEY (n, id)"),
            "CREATE TYPE app.spot (x int)",
            "CREATE TYPE app.spare (x int)",
            "CREATE TABLE app.places (id int PRIMARY KEY, spot frozen<spot>)",
            "CREATE FUNCTION app.same (a int) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return a;'"};
}

std::string reading(int id, int value) {
    return fmt::format("INSERT INTO app.readings (id, n) VALUES ({}, {})", id, value);
}

void execute_on(World& world, Side side, const Words& statements) {
    for (const auto& statement : statements) world.site(side).execute(statement);
    std::this_thread::sleep_for(Seconds(3));  // The proxy loads the schema.
}

void install(World& world, Side side, Words statements) {
    statements.insert(statements.begin(), world.application.tables.keyspace_definition("app"));
    execute_on(world, side, statements);
}

std::string schema_on(World& world, Side side) {
    std::string all;
    for (const auto* table : {"keyspaces", "tables", "columns", "indexes", "views", "types", "functions"})
        all += world.site(side).cluster().read(fmt::format("SELECT * FROM system_schema.{}", table)).value().print();
    return all;
}

/// Empty if the statement succeeds.
std::string error_of(World& world, const std::string& text) {
    const auto result = Client(world.deployment.contact_points()).execute({text});
    return result ? std::string() : result.error().what;
}

std::string refusal_of(World& world, const Words& words) {
    const auto result = world.command(words);
    EXPECT_FALSE(result.succeeded()) << result.output;
    return result.output + result.errors;
}

bool target_has(World& world, const std::string& table, const std::string& column = "id") {
    return world.site(Side::target).cluster().read(fmt::format("SELECT {} FROM app.{}", column, table)).has_value();
}

TEST(OthersSchema, APreparedRunStopsBeforeItChangesAnything) {
    const std::vector<std::pair<Words, std::string>> installations{
        {{"CREATE TABLE app.readings (id int PRIMARY KEY)", "INSERT INTO app.readings (id) VALUES (7)"}, "differs"},
        {{kReadings + " WITH default_time_to_live = 9"}, "differs"},
        {{kReadings, reading(7, 7)}, "did not come from this source"},
        {{kReadings, reading(1, 7)}, "did not come from this source"},
        {{"CREATE TYPE app.spot (x int)"}, "type app.spot"},
    };
    for (const auto& [theirs, finding] : installations) {
        Scenario::play({}, [&](Scenario& scenario) {
            auto& world = scenario.world();
            install(world, Side::source,
                    {kReadings, reading(1, 1), kBills, "CREATE TYPE app.spot (x int, y int)",
                     "CREATE TABLE shop.later (id int PRIMARY KEY)"});
            install(world, Side::target, theirs);
            const auto before = schema_on(world, Side::target);
            EXPECT_THAT(refusal_of(world, kPreparedRun),
                        AllOf(HasSubstr(finding), HasSubstr("--map-keyspace"), HasSubstr("nothing was changed")));
            EXPECT_EQ(schema_on(world, Side::target), before) << theirs.back();
            EXPECT_TRUE(scenario.get("/v1/migrations").at("migrations").as_array().empty());
        });
    }
}

TEST(OthersSchema, APreparedRunNamesAllFindingsAtOnce) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        install(world, Side::source, {kReadings, kBills, "CREATE TABLE shop.later (id int PRIMARY KEY)"});
        install(world, Side::target,
                {kReadings, reading(7, 7), kBills, "INSERT INTO app.bills (tenant_id, id) VALUES ('zinc', 1)"});
        execute_on(world, Side::target, {"ALTER TABLE shop.orders ADD surplus int"});
        const auto before = schema_on(world, Side::target);
        EXPECT_THAT(refusal_of(world, kPreparedRun),
                    AllOf(HasSubstr("app.readings"), HasSubstr("zinc"), HasSubstr("surplus")));
        EXPECT_THAT(refusal_of(world, {"run", "misspelt", "--prepare"}), HasSubstr("misspelt"));
        EXPECT_EQ(schema_on(world, Side::target), before);
    });
}

TEST(OthersSchema, TheOperatorSaysThatATableIsHers) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        install(world, Side::source, {kReadings, kBills});
        install(world, Side::target, {"CREATE TABLE app.readings (id int PRIMARY KEY)"});
        const auto before = schema_on(world, Side::target);
        succeed(world, {"schema", "copy", "--table", "app.readings", "--dry-run"});
        EXPECT_THAT(refusal_of(world, {"schema", "copy"}), HasSubstr("`penumbra schema copy --table app.readings`"));
        EXPECT_EQ(schema_on(world, Side::target), before);
        succeed(world, {"schema", "copy", "--table", "app.readings"});
        EXPECT_TRUE(target_has(world, "readings", "n") && target_has(world, "bills"));

        // The statement outlives the process, but not the table.
        ASSERT_TRUE(world.deployment.stop(world.deployment.proxies().front()));
        execute_on(world, Side::source, {"ALTER TABLE app.readings ADD unit text"});
        world.deployment.start_all();
        succeed(world, {"schema", "copy"});
        execute_on(world, Side::target, {"DROP TABLE app.readings", kReadings});
        EXPECT_THAT(refusal_of(world, {"schema", "copy"}), HasSubstr("did not create it"));
    });
}

TEST(OthersSchema, LoadedRowsOfATableMadeByHandRequireTheFlag) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        install(world, Side::target, {kReadings, reading(1, 1), reading(2, 2)});
        install(world, Side::source, {kReadings, reading(1, 1)});
        EXPECT_THAT(refusal_of(world, {"run", "--all", "--create"}), HasSubstr("--preloaded"));
        succeed(world, {"run", "--all", "--prepare", "--preloaded", "--discard-newer"});
        EXPECT_EQ(world.site(Side::target).cluster().read("SELECT id FROM app.readings").value().print(), "(1)");
    });
}

Words changes_of_product() {
    return {"ALTER TABLE app.readings ADD unit text",
            "ALTER TABLE app.places WITH default_time_to_live = 60",
            "DROP INDEX app.by_n",
            "CREATE INDEX by_unit ON app.readings (unit)",
            "DROP MATERIALIZED VIEW app.sorted",
            "ALTER TYPE app.spot ADD y int",
            "DROP TYPE app.spare",
            "DROP FUNCTION app.same",
            "ALTER KEYSPACE app WITH durable_writes = false",
            kBills,
            "DROP TABLE app.places"};
}

/// The target hears of the changes only after a restart of the proxy, if `is_target_down`.
void change_the_product(Scenario& scenario, bool is_target_down) {
    auto& world = scenario.world();
    if (is_target_down) {
        scenario.set_links(Side::target, network::cut);
        std::this_thread::sleep_for(Seconds(15));
    }
    for (const auto& text : changes_of_product()) EXPECT_EQ(error_of(world, text), "") << text;
    if (!is_target_down) return;
    ASSERT_TRUE(world.deployment.stop(world.deployment.proxies().front()));
    scenario.set_links(Side::target, network::open);
    world.deployment.start_all();
    std::this_thread::sleep_for(Seconds(60));
}

TEST(OthersSchema, AClientsChangesSpareAnotherInstallation) {
    for (const bool is_target_down : {false, true}) {
        Scenario::play({}, [=](Scenario& scenario) {
            auto& world = scenario.world();
            for (const auto side : routing::kSides) install(world, side, product());
            execute_on(world, Side::target, {reading(7, 7)});
            // A migration of tenants reaches the keyspace, and takes none of its tables.
            if (!is_target_down) succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
            const auto before = schema_on(world, Side::target);
            change_the_product(scenario, is_target_down);
            EXPECT_EQ(schema_on(world, Side::target), before);
            EXPECT_THAT(schema_on(world, Side::source), HasSubstr("by_unit"));
            EXPECT_THAT(refusal_of(world, {"schema", "report"}), HasSubstr("did not come from this source"));
        });
    }
}

TEST(OthersSchema, ASchemaMadeByHandFollowsWithoutAStep) {
    for (const bool is_target_down : {false, true}) {
        Scenario::play({}, [=](Scenario& scenario) {
            auto& world = scenario.world();
            for (const auto side : routing::kSides) {
                install(world, side, product());
                execute_on(world, side, {reading(1, 1)});
            }
            change_the_product(scenario, is_target_down);
            succeed(world, {"schema", "diff"});
            EXPECT_THAT(schema_on(world, Side::target), AllOf(Not(HasSubstr("sorted")), Not(HasSubstr("places"))));
            EXPECT_EQ(error_of(world, "DROP KEYSPACE app"), "");
            EXPECT_FALSE(target_has(world, "readings"));
        });
    }
}

TEST(OthersSchema, AnIndexOrViewOfAnotherTableIsAnotherObject) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        install(world, Side::target, product());
        install(world, Side::source, {});
        for (const auto& text :
             Words{kBills, "CREATE INDEX by_n ON app.bills (n)",
                   "CREATE MATERIALIZED VIEW app.sorted AS SELECT * FROM app.bills WHERE n IS NOT NULL AND id IS NOT "
                   "NULL AND tenant_id IS NOT NULL PRIMARY KEY (n, tenant_id, id)"})
            EXPECT_EQ(error_of(world, text), "") << text;
        ASSERT_TRUE(target_has(world, "bills"));
        const auto before = schema_on(world, Side::target);
        EXPECT_THAT(refusal_of(world, {"schema", "copy"}),
                    AllOf(HasSubstr("belongs to the table readings"), HasSubstr("is a view of readings")));
        for (const auto* text : {"DROP INDEX app.by_n", "DROP MATERIALIZED VIEW app.sorted"})
            EXPECT_EQ(error_of(world, text), "") << text;
        scenario.begin("acme", Phase::shadow_sync);
        EXPECT_EQ(error_of(world, "DROP INDEX IF EXISTS app.by_n"), "");
        for (const auto* text :
             {"CREATE INDEX by_n ON app.bills (n)", "ALTER KEYSPACE app WITH durable_writes = false"})
            EXPECT_THAT(error_of(world, text), HasSubstr("was not executed")) << text;
        EXPECT_EQ(schema_on(world, Side::target), before);
    });
}

TEST(OthersSchema, ATableWithOtherTenantsKeepsItsSchemaThroughAMove) {
    Scenario::play({"deferred_indexes"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (const auto side : routing::kSides) install(world, side, {kBills, "CREATE INDEX by_n ON app.bills (n)"});
        execute_on(world, Side::target, {"INSERT INTO app.bills (tenant_id, id) VALUES ('zinc', 1)"});
        const auto before = schema_on(world, Side::target);
        scenario.begin("acme", Phase::shadow_async);
        std::this_thread::sleep_for(Seconds(5));
        const Words harmful{"ALTER TABLE app.bills WITH default_time_to_live = 60", "DROP INDEX app.by_n"};
        const std::string addition = "ALTER TABLE app.bills ADD note text";
        for (const auto& text : {harmful[0], harmful[1], addition})
            EXPECT_THAT(error_of(world, text), HasSubstr("did not come from this source")) << text;
        EXPECT_EQ(schema_on(world, Side::target), before);

        succeed(world, {"schema", "copy", "--table", "app.bills"});
        for (const auto& text : harmful) EXPECT_THAT(error_of(world, text), HasSubstr("would affect them")) << text;
        EXPECT_EQ(error_of(world, addition), "");
        EXPECT_TRUE(target_has(world, "bills", "note"));
        succeed(world, {"run", "acme"});
    });
}

TEST(OthersSchema, ADroppedKeyspaceTakesNothingOfAnotherTeam) {
    for (const auto* theirs : {"CREATE TABLE app.wages (id int PRIMARY KEY)", "CREATE TYPE app.wage (n int)"}) {
        Scenario::play({}, [=](Scenario& scenario) {
            auto& world = scenario.world();
            for (const auto& text : {world.application.tables.keyspace_definition("app"), kReadings})
                ASSERT_EQ(error_of(world, text), "");
            scenario.set_links(Side::target, network::cut);
            execute_on(world, Side::target, {theirs});
            const auto before = schema_on(world, Side::target);
            EXPECT_EQ(error_of(world, "DROP KEYSPACE app"), "");
            scenario.set_links(Side::target, network::open);
            std::this_thread::sleep_for(Seconds(60));
            EXPECT_EQ(schema_on(world, Side::target), before);
        });
    }
}

TEST(OthersSchema, ACompleteKeyspaceKeepsAnotherTeamsTable) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        install(world, Side::target, {"CREATE TABLE app.wages (id int PRIMARY KEY)"});
        install(world, Side::source, {kReadings});
        succeed(world, kPreparedRun);
        succeed(world, {"complete", "--all"});
        EXPECT_THAT(error_of(world, "DROP KEYSPACE app"), HasSubstr("app.wages"));
        EXPECT_TRUE(target_has(world, "wages"));
    });
}

TEST(OthersSchema, ALaterTableOfTheSourceDoesNotTakeAnEmptyOneThatDiffers) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        install(world, Side::target, {"CREATE TABLE app.readings (id int PRIMARY KEY)"});
        succeed(world, {"run", "--all", "--create", "--until", "shadow_sync"});
        install(world, Side::source, {kReadings});
        std::this_thread::sleep_for(Seconds(10));
        EXPECT_THAT(refusal_of(world, {"schema", "copy"}), HasSubstr("neither from the source"));
        EXPECT_FALSE(target_has(world, "readings", "n"));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
