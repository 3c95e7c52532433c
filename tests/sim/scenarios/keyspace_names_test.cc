// A keyspace has another name on the target, which also has a keyspace of its own with the source's name.

#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::HasSubstr;
using testing::Not;

/// The rows or the error.
std::string outcome_at(std::vector<Endpoint> nodes, const std::string& text) {
    const auto result = Client(std::move(nodes)).execute({text});
    return result ? result.value().print() : "error: " + result.error().what;
}

/// Starts the proxy with another value of the setting, or without it.
void launch_with_map(World& world, Deployment::Proxy& proxy, const std::optional<std::string>& map) {
    if (proxy.is_running()) {
        EXPECT_TRUE(world.deployment.stop(proxy));
    }
    world.deployment.launch(proxy, map ? Words{"--map-keyspace", *map} : Words{});
    proxy.is_wanted = false;
    std::this_thread::sleep_for(kFleetStart);
}

TEST(KeyspaceNames, ApplicationsSeeOnlyTheirOwnNames) {
    Scenario::play({"renamed_keyspaces", "shared_tables"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        const auto ask = [&](const std::string& text) { return outcome_at(world.deployment.contact_points(), text); };
        EXPECT_EQ(ask("CREATE TABLE shop.notes (id int PRIMARY KEY)"), "");
        EXPECT_EQ(ask("ALTER TABLE shop.orders WITH comment = 'ours'"), "");
        succeed(world, {"run", "--all", "--create"});
        scenario.migration("everyone");
        scenario.write("everyone");
        succeed(world, {"complete", "--all"});
        EXPECT_THAT(world.command({"finish"}).output, testing::ContainsRegex("keyspace ref +reference_data"));
        const Words reads{"SELECT table_name FROM system_schema.tables WHERE keyspace_name = 'shop'",
                          "SELECT keyspace_name, table_name FROM system_schema.tables WHERE keyspace_name IN ('ref')",
                          "SELECT * FROM system_schema.tables WHERE keyspace_name = 'reference_data'"};
        succeed(world, {"cluster", "retire", "source"});
        for (const auto& text : reads)
            EXPECT_EQ(ask(text), outcome_at(world.site(Side::source).responsive_nodes(), text));
        const auto tables = ask("SELECT keyspace_name, table_name FROM system_schema.tables");
        EXPECT_THAT(tables, Not(HasSubstr("reference_data")));
        EXPECT_NE(tables.find("orders"), std::string::npos);
        EXPECT_EQ(tables.find("orders"), tables.rfind("orders"));
        EXPECT_THAT(ask("SELECT * FROM reference_data.countries"), HasSubstr("does not exist"));
        scenario.write("everyone");
        scenario.expect_nothing_lost("everyone");
    });
}

TEST(KeyspaceNames, ARestartKeepsTheMapAndCannotChangeIt) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& proxy = world.deployment.proxies().front();
        const auto ask = [&](const std::string& text) { return outcome_at(world.deployment.contact_points(), text); };
        launch_with_map(world, proxy, "shop=store");
        launch_with_map(world, proxy, std::nullopt);
        succeed(world, {"schema", "copy"});
        ASSERT_TRUE(world.site(Side::target).cluster().catalog().table("store", "orders"));
        succeed(world, {"migration", "create", "shop", "--table", "shop.*"});
        succeed(world, {"switch", "shop", "--to", "shadow_async"});
        for (const auto* map : {"shop=market", "", "shop=ref,ref=shop"}) {
            launch_with_map(world, proxy, map);
            EXPECT_FALSE(proxy.is_running()) << map;
            EXPECT_THAT(proxy.process->errors(), HasSubstr("has begun to move with the map 'shop=store'"));
        }
        launch_with_map(world, proxy, "ref=lists,shop=store");
        EXPECT_THAT(ask("SELECT * FROM shop.orders WHERE tenant_id = 'acme'"), Not(HasSubstr("error")));
    });
}

TEST(KeyspaceNames, AMemberWithAnotherMapLeavesBeforeRowsMove) {
    Scenario::play({"fleet", "renamed_keyspaces"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& proxies = world.deployment.proxies();
        auto& odd = &scenario.leader() == &proxies[0] ? proxies[1] : proxies[0];
        launch_with_map(world, odd, "ref=reference_data");
        ASSERT_TRUE(odd.is_running());
        scenario.avoid(odd);
        scenario.begin("acme", Phase::target_primary);
        Scenario::await("the proxy exits", Seconds(20), [&odd] { return !odd.is_running(); });
        EXPECT_THAT(odd.process->errors(), HasSubstr("has begun to move"));
        scenario.write("acme");
        scenario.expect_nothing_lost("acme");
    });
}

TEST(KeyspaceNames, TheReportOfARefusedChangeHasTheTargetsName) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        launch_with_map(world, world.deployment.proxies().front(), "shop=store");
        succeed(world, {"schema", "copy"});
        succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
        succeed(world, {"switch", "acme", "--to", "shadow_async"});
        world.site(Side::target).cluster().refuse_statements_with("coupon");
        outcome_at(world.deployment.contact_points(), "ALTER TABLE shop.orders ADD coupon text");
        const auto report = world.command({"schema", "report"}).output;
        EXPECT_THAT(report, HasSubstr("ALTER TABLE store.orders ADD coupon text"));
        EXPECT_THAT(report, Not(HasSubstr("TABLE shop.")));
        EXPECT_THAT(world.command({"switch", "acme", "--to", "shadow_sync", "-o", "json"}).output,
                    HasSubstr("refused `ALTER TABLE store.orders"));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
