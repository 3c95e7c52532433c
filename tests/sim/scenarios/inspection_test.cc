// The operator's commands that only read. What they report is compared with the clusters and the journal.

#include <algorithm>
#include <thread>

#include <gmock/gmock.h>

#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

std::string told_by(World& world, const Words& words) {
    const auto result = world.command(words);
    return result.output + result.errors;
}

TEST(Inspection, TheFilesOfTheJournalShowEachPendingWrite) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        world.disturbances.mark_for_good();
        scenario.set_links(Side::target, network::cut);
        fill(world, scenario.partition("acme"));
        const auto state = Deployment::directory_of(scenario.deployment().proxies().front());
        EXPECT_TRUE(world.command({"journal", "verify", "--state", state}).succeeded());
        EXPECT_THAT(told_by(world, {"journal", "status", "--state", state}), HasSubstr("target"));
        const auto dump = world.command({"journal", "dump", "--state", state}).output;
        EXPECT_EQ(std::ranges::count(dump, '\n'), kRows) << dump;
    });
}

TEST(Inspection, DiscoveryAndFinishNameTheTenantsThatHaveNotMoved) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (auto* partition : world.application.tables.partitions()) {
            if (partition->table().columns == Columns::plain) fill(world, *partition);
        }
        scenario.begin("acme", Phase::target_primary);
        succeed(world, {"complete", "acme"});
        EXPECT_THAT(told_by(world, {"tenant", "discover"}), AllOf(HasSubstr("birch"), HasSubstr("target_only")));
        const auto finish = world.command({"finish"});
        EXPECT_FALSE(finish.succeeded());
        EXPECT_THAT(finish.output + finish.errors, HasSubstr("birch"));
    });
}

TEST(Inspection, TheSourceGetsAColumnThatWasAddedOnThePrimaryOfAllRows) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::source).execute("CREATE TABLE shop.coupons (code text PRIMARY KEY, cents int)");
        succeed(world, {"schema", "copy"});
        succeed(world, {"run", "--all", "--create", "--until", "target_primary"});
        world.site(Side::target).execute("ALTER TABLE shop.coupons ADD campaign text");
        std::this_thread::sleep_for(Seconds(5));
        EXPECT_THAT(told_by(world, {"schema", "diff"}), HasSubstr("campaign"));
        succeed(world, {"schema", "copy"});
        EXPECT_TRUE(world.site(Side::source).cluster().read("SELECT campaign FROM shop.coupons"));
        succeed(world, {"schema", "diff"});
    });
}

TEST(Inspection, TheSourceGetsTheFunctionsOfATargetThatItShadows) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        const auto functions = [&] { return world.site(Side::source).cluster().catalog().keyspace("shop")->functions; };
        scenario.begin("acme", Phase::target_primary);
        for (const auto* statement :
             {"CREATE FUNCTION shop.last (a int, b int) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return b;'",
              "CREATE AGGREGATE shop.latest (int) SFUNC last STYPE int", "CREATE TYPE shop.spot (x int)",
              "CREATE FUNCTION shop.x_of (a spot) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return 1;'",
              "CREATE KEYSPACE theirs WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
              "CREATE FUNCTION theirs.own (a int) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return a;'"})
            world.site(Side::target).execute(statement);
        EXPECT_THAT(told_by(world, {"schema", "diff"}), AllOf(HasSubstr("shop.latest(int)"), Not(HasSubstr("theirs"))));
        succeed(world, {"schema", "copy", "--dry-run"});
        EXPECT_TRUE(functions().empty());
        succeed(world, {"schema", "copy"});
        EXPECT_EQ(functions().size(), 3U);
        succeed(world, {"schema", "diff"});
        scenario.change_primary("acme");
    });
}

TEST(Inspection, ADryRunOfASchemaCopyFailsIfTheCopyLosesAMask) {
    Scenario::play({"from_5_0"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::source).execute("CREATE TABLE shop.cards (id int PRIMARY KEY, n int)");
        succeed(world, {"schema", "copy", "--dry-run"});
        world.site(Side::source).execute("ALTER TABLE shop.cards ALTER n MASKED WITH DEFAULT");
        for (const auto& words : {Words{"schema", "copy", "--dry-run"}, Words{"schema", "copy"}}) {
            const auto result = world.command(words);
            EXPECT_FALSE(result.succeeded());
            EXPECT_THAT(result.output, HasSubstr("shop.cards=masks"));
        }
    });
}

TEST(Inspection, TheDifferencesOfRolesAndSchemasEndWithTheirCopy) {
    Scenario::play({"logins", "replicas", "views"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::source).execute("CREATE TABLE shop.coupons (code text PRIMARY KEY, cents int)");
        world.site(Side::source).execute("CREATE ROLE billing WITH LOGIN = true AND PASSWORD = 'secret'");
        world.site(Side::source).execute("GRANT SELECT ON shop.coupons TO billing");
        std::this_thread::sleep_for(Seconds(5));
        EXPECT_THAT(told_by(world, {"schema", "diff"}), HasSubstr("coupons"));
        EXPECT_THAT(told_by(world, {"roles", "diff"}), HasSubstr("billing"));
        succeed(world, {"schema", "copy"});
        succeed(world, {"roles", "copy"});
        EXPECT_THAT(told_by(world, {"schema", "diff"}), Not(HasSubstr("coupons")));
        EXPECT_THAT(told_by(world, {"roles", "diff"}), Not(HasSubstr("billing")));
        succeed(world, {"check"});
    });
}

TEST(Inspection, CheckNamesARightThatPenumbrasUserLacks) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"roles", "copy"});
        succeed(world, {"migration", "create", "shop", "--table", "shop.*"});
        auto& target = world.site(Side::target);
        target.execute("GRANT SELECT ON ALL KEYSPACES TO " + kOwnUser);
        target.execute("ALTER ROLE " + kOwnUser + " WITH SUPERUSER = false");
        EXPECT_THAT(told_by(world, {"check"}), HasSubstr("GRANT CREATE ON ALL KEYSPACES"));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
