// ScyllaDB's table options decide when a tombstone goes and when a row expires. Penumbra leaves them to their owner.

#include <string>
#include <thread>

#include <gmock/gmock.h>

#include "control/store/state_store.h"
#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::HasSubstr;

const std::string kAlterOrders = "ALTER TABLE shop.orders WITH ";

void alter_both(World& world, const std::string& options) {
    for (const auto side : routing::kSides) world.site(side).execute(kAlterOrders + options);
    std::this_thread::sleep_for(Seconds(5));  // Penumbra reads both schemas
}

TablePtr orders_on(World& world, Side side) {
    return world.site(side).cluster().catalog().table("shop", "orders");
}

/// The target gets the DELETE of a row while its INSERT is pending, and purges the tombstone.
void expect_no_restored_row(Scenario& scenario, const std::string& tombstone_gc) {
    auto& world = scenario.world();
    alter_both(world, "tombstone_gc = " + tombstone_gc);
    const auto before = orders_on(world, Side::target)->options;
    scenario.begin("acme", Phase::shadow_sync);
    auto& partition = scenario.partition("acme");
    auto& target = world.site(Side::target).cluster();
    Dice dice(1);
    world.disturbances.mark();
    target.time_out_writes_with("INSERT", std::nullopt);
    EXPECT_TRUE(world.session.write(partition, insertion(partition.table(), 0, dice), dice));
    EXPECT_TRUE(world.session.write(partition, deletion(partition.table(), 0), dice));
    std::this_thread::sleep_for(Seconds(5));
    scenario.set_links(Side::target, network::cut);
    target.time_out_writes_with("", std::nullopt);
    std::this_thread::sleep_for(Seconds(40));
    target.purge();
    scenario.set_links(Side::target, network::open);
    Scenario::await("the replay", Seconds(60), [&] { return scenario.migration("acme").pending == 0; });
    EXPECT_FALSE(world.rows_on(Side::target, partition).contains(0));
    for (const auto side : routing::kSides) EXPECT_EQ(orders_on(world, side)->options, before);
}

std::string refusal_of_run(World& world) {
    succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
    const auto run = world.command({"run", "acme"});
    EXPECT_FALSE(run.succeeded());
    return run.output + run.errors;
}

TEST(ScyllaOptions, APendingWriteRestoresNoRowAfterTheDelayOfTheModeRepair) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        expect_no_restored_row(scenario, "{'mode': 'repair', 'propagation_delay_in_seconds': '30'}");
    });
}

TEST(ScyllaOptions, APendingWriteRestoresNoRowInTheModeImmediate) {
    Scenario::play({}, [](Scenario& scenario) { expect_no_restored_row(scenario, "{'mode': 'immediate'}"); });
}

TEST(ScyllaOptions, AGraceThatOnlyTheTargetObeysClosesTheGate) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::source).execute(kAlterOrders + "tombstone_gc = {'mode': 'repair'}");
        alter_both(world, "gc_grace_seconds = 0");
        EXPECT_THAT(refusal_of_run(world), HasSubstr("target: gc_grace_seconds = 0"));
    });
}

TEST(ScyllaOptions, APerRowTtlClosesTheGate) {
    Scenario::play({}, [](Scenario& scenario) {
        alter_both(scenario.world(), "scylla_tags = {'system:ttl_attribute': 'ends'}");
        EXPECT_THAT(refusal_of_run(scenario.world()), HasSubstr("shop.orders has a per-row TTL"));
    });
}

TEST(ScyllaOptions, AnAlterWinsOverTheSuspensionOfCdc) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& target = world.site(Side::target);
        target.execute(kAlterOrders + "cdc = {'enabled': 'true'}");
        std::this_thread::sleep_for(Seconds(5));
        const auto enabled = orders_on(world, Side::target)->options;
        succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
        succeed(world, {"switch", "acme", "--to", "shadow_async"});
        ASSERT_NE(orders_on(world, Side::target)->options, enabled);
        target.execute(kAlterOrders + "cdc = {'enabled': 'false'}");
        const auto chosen = orders_on(world, Side::target)->options;
        succeed(world, {"run", "acme"});
        EXPECT_EQ(orders_on(world, Side::target)->options, chosen);
    });
}

TEST(ScyllaOptions, AModeThatAnEarlierReleaseChangedIsRestored) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        alter_both(world, "tombstone_gc = {'mode': 'timeout'}");
        scenario.begin("acme", Phase::target_primary);
        auto& proxy = scenario.deployment().proxies().front();
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        for (const auto side : routing::kSides) {
            auto state = control::StateStore::open(Deployment::directory_of(proxy));
            ASSERT_TRUE(state);
            ASSERT_TRUE(state.value().put_adjustment({.side = side,
                                                      .keyspace = "shop",
                                                      .table = "orders",
                                                      .kind = control::Adjustment::Kind::tombstone_gc,
                                                      .restore = kAlterOrders + "tombstone_gc = {'mode': 'repair'}"}));
        }
        scenario.deployment().start_all();
        for (const auto side : routing::kSides)
            Scenario::await("the mode", Seconds(30), [&] { return orders_on(world, side)->tombstone_gc == "repair"; });
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
