// A copy reads the TTLs that a SELECT hides. What it cannot read closes a gate.

#include <chrono>
#include <set>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

void create_members(World& world, std::string_view options = "") {
    for (const auto side : routing::kSides) {
        world.site(side).execute(fmt::format(
            "CREATE TABLE shop.crew (tenant_id text, team int, name int, muted boolean, roles set<text>, "
            "notes list<int>, quota map<text, int>, badges set<int> static, PRIMARY KEY (tenant_id, team, name)) "
            "WITH CLUSTERING ORDER BY (team DESC, name ASC){}",
            options));
    }
    std::this_thread::sleep_for(Seconds(4));
}

std::string joins(int name, int ttl) {
    return fmt::format("INSERT INTO shop.crew (tenant_id, team, name) VALUES ('acme', {}, {}) USING TTL {}", name % 3,
                       name, ttl);
}

std::string gets(int name, std::string_view change, int ttl) {
    return fmt::format("UPDATE shop.crew USING TTL {} SET {} WHERE tenant_id = 'acme' AND team = {} AND name = {}", ttl,
                       change, name % 3, name);
}

/// Every TTL is a multiple of 100 s.
std::vector<std::string> history_of_members() {
    return {joins(1, 0),
            joins(2, 200),
            joins(3, 0),
            gets(3, "muted = true", 100),
            joins(4, 300),
            gets(4, "muted = true", 100),
            gets(5, "muted = true", 200),
            gets(6, "roles = roles + {'user'}, quota['disk'] = 1", 0),
            gets(6, "roles = roles + {'admin'}, quota['cpu'] = 2", 100),
            joins(7, 400),
            gets(7, "notes = notes + [1]", 300),
            gets(7, "notes = notes + [2]", 100),
            gets(7, "notes = notes + [1]", 200),
            gets(8, "notes = notes + [5], badges = badges + {1}", 0),
            gets(8, "notes = notes + [5, 6], badges = badges + {2}", 300)};
}

std::string members_on(World& world, Side side) {
    return world.site(side).cluster().read("SELECT * FROM shop.crew").value().print();
}

/// Compares the clusters between the expiries of history_of_members(), while no proxy runs.
void expect_same_members(Scenario& scenario, Nanos written_at) {
    ASSERT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
    ASSERT_LT(elapsed(), written_at + Seconds(95));
    std::set<std::string> states;
    for (const auto after : {95, 105, 195, 205, 295, 305, 395, 405}) {
        std::this_thread::sleep_for(written_at + Seconds(after) - elapsed());
        states.insert(members_on(scenario.world(), Side::source));
        EXPECT_EQ(members_on(scenario.world(), Side::target), members_on(scenario.world(), Side::source)) << after;
    }
    EXPECT_EQ(states.size(), 5U);
}

Nanos write_members(World& world) {
    for (const auto& statement : history_of_members()) world.site(Side::source).execute(statement);
    return elapsed();
}

std::string switch_of_members(World& world) {
    return world.command({"switch", "acme", "--to", "target_primary", "--dry-run"}).output;
}

TEST(HiddenExpiries, AMovedRowExpiresAsItsOriginalDoes) {
    for (const auto& features : {Words{"probes"}, Words{"probes", "from_5_0"}, Words{"probes", "replicas"}}) {
        Scenario::play(features, [](Scenario& scenario) {
            create_members(scenario.world());
            const auto written_at = write_members(scenario.world());
            scenario.begin("acme", Phase::target_primary);
            succeed(scenario.world(), {"complete", "acme"});
            expect_same_members(scenario, written_at);
        });
    }
}

TEST(HiddenExpiries, ARepairedRowExpiresAsItsOriginalDoes) {
    Scenario::play({"probes"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        create_members(world);
        scenario.begin("acme", Phase::shadow_sync);
        world.explain_differences();
        const auto written_at = write_members(world);
        world.command({"verify", "acme", "--repair"});
        succeed(world, {"verify", "acme"});
        succeed(world, {"run", "acme"});
        expect_same_members(scenario, written_at);
    });
}

TEST(HiddenExpiries, AStaleReplicaMakesNothingExpireAndGetsNoTombstone) {
    for (const auto* options : {"", " AND read_repair = 'NONE'"}) {
        Scenario::play({"probes", "replicas"}, [options](Scenario& scenario) {
            auto& world = scenario.world();
            auto& source = world.site(Side::source).cluster();
            create_members(world, options);
            source.set_hint_delay(std::nullopt);
            source.miss_writes(0, Seconds(1));
            for (const auto& statement : history_of_members())
                ASSERT_TRUE(source.request(1, statement, cql::Consistency::quorum));
            const auto written_at = elapsed();
            const auto before = members_on(world, Side::source);
            std::this_thread::sleep_for(Seconds(2));
            scenario.begin("acme", Phase::shadow_sync);
            EXPECT_EQ(members_on(world, Side::source), before);
            expect_same_members(scenario, written_at);
        });
    }
}

TEST(HiddenExpiries, ARefusedProbeClosesTheGateUntilACopyHasReadTheTtls) {
    Scenario::play({"probes"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        create_members(world);
        world.site(Side::source).execute(gets(6, "roles = roles + {'admin'}", 1000));
        world.site(Side::source).cluster().refuse_statements_with("(team, name) >=");
        scenario.begin("acme", Phase::shadow_sync);
        EXPECT_THAT(switch_of_members(world), testing::HasSubstr("elements of shop.crew may have a TTL"));
        world.site(Side::source).cluster().refuse_statements_with("");
        succeed(world, {"copy", "acme"});
        succeed(world, {"run", "acme"});
        EXPECT_NE(world.site(Side::target).cluster().read("SELECT ttl(roles) FROM shop.crew").value().print(),
                  "([null])");
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
