// A consumer dates its writes with the times of its events. The copy has no tombstones that could hide them.

#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::HasSubstr;

constexpr Micros kTimeOfEvents = kEpoch - std::chrono::hours(2);

/// Contact 1 of each tenant was erased before the move.
void create_contacts(World& world) {
    for (const auto side : routing::kSides) {
        world.site(side).execute(
            "CREATE TABLE shop.contacts (tenant_id text, id int, email text, PRIMARY KEY (tenant_id, id)) "
            "WITH gc_grace_seconds = 3600");
    }
    world.site(Side::source).execute("DELETE FROM shop.contacts WHERE tenant_id IN ('acme', 'birch') AND id = 1");
    std::this_thread::sleep_for(Seconds(4));
}

/// The error, or an empty text.
std::string consume_event(Scenario& scenario, std::string_view tenant) {
    Client client(scenario.deployment().contact_points());
    const auto written = client.execute(
        {fmt::format("INSERT INTO shop.contacts (tenant_id, id, email) VALUES ('{}', 1, 'x') USING TIMESTAMP {}",
                     tenant, kTimeOfEvents.count())});
    return written ? "" : written.error().what;
}

std::size_t contacts_on(World& world, Side side) {
    return world.site(side).cluster().read("SELECT id FROM shop.contacts").value().rows.size();
}

TEST(OldWrites, AreRefusedUntilTheSourceMayHavePurgedItsTombstones) {
    for (const auto& features : {Words{}, Words{"fleet"}}) {
        Scenario::play(features, [](Scenario& scenario) {
            auto& world = scenario.world();
            create_contacts(world);
            scenario.begin("acme", Phase::target_primary);
            EXPECT_THAT(consume_event(scenario, "acme"), HasSubstr("could bring a deleted row back"));
            EXPECT_EQ(consume_event(scenario, "birch"), "");
            succeed(world, {"complete", "acme"});
            ASSERT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
            scenario.deployment().start_all();
            EXPECT_THAT(consume_event(scenario, "acme"), HasSubstr("add shop.contacts=tombstones"));
            EXPECT_EQ(contacts_on(world, Side::source) + contacts_on(world, Side::target), 0U);

            Client client(scenario.deployment().contact_points());
            EXPECT_TRUE(client.execute(
                {fmt::format("DELETE FROM shop.contacts USING TIMESTAMP {} WHERE tenant_id = 'acme' AND id = 2",
                             kTimeOfEvents.count())}));
            if (scenario.deployment().is_fleet()) return;
            std::this_thread::sleep_for(std::chrono::hours(1));
            EXPECT_EQ(consume_event(scenario, "acme"), "");
        });
    }
}

TEST(OldWrites, CloseAGateUntilTheOperatorAcceptsThem) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        create_contacts(world);
        EXPECT_EQ(consume_event(scenario, "acme"), "");
        scenario.begin("acme", Phase::shadow_sync);
        EXPECT_THAT(world.command({"switch", "acme", "--to", "target_primary", "--dry-run"}).output,
                    HasSubstr("applications write shop.contacts with timestamps from before the copy"));
        std::this_thread::sleep_for(Seconds(10));
        EXPECT_THAT(world.command({"failover", "acme", "--to", "target", "--dry-run", "-o", "json"}).output,
                    HasSubstr("applications write shop.contacts"));

        auto& proxy = scenario.deployment().proxies().front();
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        scenario.deployment().launch(proxy, {"--accept-schema-loss", "shop.contacts=tombstones"});
        Scenario::await("the proxy serves", Seconds(30), [&] { return world.command({"status"}).succeeded(); });
        succeed(world, {"run", "acme", "--until", "target_primary"});
        EXPECT_EQ(consume_event(scenario, "acme"), "");
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
