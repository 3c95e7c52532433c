// The other proxies and the workers of a fleet copy and verify for its leader.

#include <thread>

#include <gmock/gmock.h>

#include "cli/text/json_view.h"
#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;

constexpr const char* kLeasedRows = "penumbra_leased_rows_total";

TEST(Leases, TheFollowersCopyAndVerify) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        const auto& leader = scenario.leader();
        scenario.begin("acme", Phase::target_primary);
        scenario.expect_nothing_lost("acme");
        for (const auto& proxy : scenario.deployment().proxies()) {
            scenario.use(proxy);
            EXPECT_EQ(scenario.metric(kLeasedRows) > 0, &proxy != &leader) << proxy.host.name();
        }
    });
}

TEST(Leases, AWorkerIsNoMemberAndItsLossDelaysNoMove) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        auto& deployment = scenario.deployment();
        scenario.leader();
        deployment.launch(deployment.worker());
        const auto workers = [&] { return cli::list(scenario.get("/v1/fleet"), "workers").size(); };
        Scenario::await("the worker is listed", Seconds(10), [&] { return workers() == 1; });
        Scenario::await("it takes leases", Seconds(10), [&] { return scenario.metric("penumbra_lease_members") == 3; });
        EXPECT_EQ(cli::list(scenario.get("/v1/fleet"), "proxies").size(), 3U);
        deployment.kill(deployment.worker());
        scenario.begin("acme", Phase::target_primary);
        scenario.expect_nothing_lost("acme");
        Scenario::await("the worker is forgotten", Seconds(10), [&] { return workers() == 0; });
    });
}

TEST(Leases, ACopyEndsAlthoughItsMembersAreLost) {
    for (const bool is_frozen : {false, true}) {
        Scenario::play({"fleet"}, [is_frozen](Scenario& scenario) {
            auto& world = scenario.world();
            const auto& leader = scenario.leader();
            ASSERT_TRUE(world.command({"migration", "create", "acme", "--tenant", "acme"}).succeeded());
            ASSERT_TRUE(world.command({"switch", "acme", "--to", "shadow_async"}).succeeded());
            // The members' writes stay in the network, so each has a lease when it is lost.
            auto& followers = scenario.deployment().proxies();
            const auto hold_writes = [&](void (*change)(Host, Host)) {
                for (const auto& proxy : followers) {
                    for (const auto node : world.site(routing::Side::target).hosts()) {
                        if (&proxy != &leader) change(proxy.host, node);
                    }
                }
            };
            hold_writes(network::blackhole);
            ASSERT_TRUE(world.command({"copy", "acme", "--detach"}).succeeded());
            std::this_thread::sleep_for(Millis(300));
            for (auto& proxy : followers) {
                if (&proxy == &leader) continue;
                if (is_frozen) proxy.process->freeze();
                if (!is_frozen) network::blackhole(proxy.host, leader.host);
            }
            std::this_thread::sleep_for(Seconds(6));
            scenario.write("acme");
            hold_writes(network::open);
            for (auto& proxy : followers) {
                if (&proxy == &leader) continue;
                if (is_frozen) proxy.process->thaw();
                network::open(proxy.host, leader.host);
            }
            EXPECT_TRUE(world.command({"run", "acme", "--wait"}, Seconds(120)).succeeded());
            scenario.expect_nothing_lost("acme");
        });
    }
}

}  // namespace
}  // namespace penumbra::sim::rounds
