// A cluster's clock is slow, or the clock of a proxy's machine has stood still.

#include <string>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "base/capacities.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::HasSubstr;

void create_bills(Scenario& scenario) {
    for (const auto side : routing::kSides)
        scenario.world().site(side).execute("CREATE TABLE shop.bills (tenant_id text PRIMARY KEY, state text)");
    std::this_thread::sleep_for(Seconds(4));
}

Result<ResultSet> send_through(Scenario& scenario, const Deployment::Proxy& proxy, const std::string& text) {
    auto& deployment = scenario.deployment();
    const auto index = static_cast<std::size_t>(&proxy - deployment.proxies().data());
    return Client({deployment.contact_points().at(index)}).execute({text});
}

/// The client sends no timestamp.
void set_bill(Scenario& scenario, const Deployment::Proxy& proxy, const std::string& tenant, const std::string& state) {
    const auto text = fmt::format("UPDATE shop.bills SET state = '{}' WHERE tenant_id = '{}'", state, tenant);
    const auto sent = send_through(scenario, proxy, text);
    EXPECT_TRUE(sent) << sent.error().what;
}

std::string bills_on_source(Scenario& scenario) {
    return scenario.world().site(Side::source).cluster().read("SELECT state FROM shop.bills").value().print();
}

/// The source is then the only cluster that responds, and its clock is 20 s behind.
void leave_slow_source(Scenario& scenario) {
    scenario.set_links(Side::target, network::cut);
    for (const auto& host : scenario.world().site(Side::source).hosts()) host.set_clock_offset(Seconds(-20));
}

Deployment::Proxy& a_follower(Scenario& scenario) {
    const auto& leader = scenario.leader();
    auto& proxies = scenario.deployment().proxies();
    return &proxies.front() == &leader ? proxies.back() : proxies.front();
}

TEST(SlowCluster, AnOverwriteWinsBehindSpilledWrites) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& deployment = scenario.deployment();
        auto& proxy = deployment.proxies().front();
        ASSERT_TRUE(deployment.stop(proxy));
        set_capacities({.pending_window = 2});
        deployment.start_all();
        create_bills(scenario);
        scenario.begin("acme", Phase::shadow_sync);
        scenario.set_links(Side::target, network::cut);
        for (int write = 0; write < 5; ++write) set_bill(scenario, proxy, "acme", "new");
        std::this_thread::sleep_for(Seconds(60));
        leave_slow_source(scenario);
        set_bill(scenario, proxy, "acme", "open");
        ASSERT_TRUE(deployment.stop(proxy));
        deployment.start_all();
        set_bill(scenario, proxy, "acme", "paid");
        EXPECT_THAT(bills_on_source(scenario), HasSubstr("paid"));
    });
}

TEST(SlowCluster, AnOverwriteWinsAfterAPowerLossWithNothingPending) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& proxy = scenario.deployment().proxies().front();
        create_bills(scenario);
        scenario.begin("acme", Phase::shadow_sync);
        std::this_thread::sleep_for(Seconds(60));
        set_bill(scenario, proxy, "birch", "open");
        proxy.host.power_loss(Unsynced::all_lost);
        leave_slow_source(scenario);
        scenario.deployment().start_all();
        set_bill(scenario, proxy, "birch", "paid");
        EXPECT_THAT(bills_on_source(scenario), HasSubstr("paid"));
    });
}

TEST(SlowCluster, AProxyWithANewDiskKeepsTheTimeOfItsFleet) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        create_bills(scenario);
        scenario.begin("acme", Phase::shadow_sync);
        auto& replaced = a_follower(scenario);
        replaced.host.lose_disk();
        scenario.set_links(Side::target, network::cut);
        // A proxy's timestamps follow those of the others only for a minute.
        for (const auto& host : scenario.world().site(Side::source).hosts()) host.set_clock_offset(Seconds(-600));
        set_bill(scenario, scenario.leader(), "birch", "open");
        scenario.deployment().start_all();
        set_bill(scenario, replaced, "birch", "paid");
        EXPECT_THAT(bills_on_source(scenario), HasSubstr("paid"));
    });
}

/// The tenant moves while the proxy's machine is paused. The proxy then reaches the clusters, but not its fleet.
void expect_no_stale_read_after_pause(Scenario& scenario, Deployment::Proxy& paused) {
    auto& world = scenario.world();
    set_bill(scenario, paused, "acme", "open");
    std::this_thread::sleep_for(Seconds(10));
    scenario.avoid(paused);
    world.disturbances.mark();
    paused.process->freeze();
    const auto paused_at = elapsed();
    network::cut(paused.host, scenario.deployment().etcd().host());
    for (const auto& other : scenario.deployment().proxies()) {
        if (&other != &paused) network::cut(paused.host, other.host);
    }
    std::this_thread::sleep_for(Seconds(120));
    succeed(world, {"run", "acme", "--until", "target_primary"});
    succeed(world, {"complete", "acme"});
    set_bill(scenario, scenario.leader(), "acme", "paid");
    ASSERT_THAT(bills_on_source(scenario), HasSubstr("open"));

    paused.host.lose_boot_time(elapsed() - paused_at);
    paused.process->thaw();
    for (int attempt = 0; attempt < 5; ++attempt) {
        const auto read = send_through(scenario, paused, "SELECT state FROM shop.bills WHERE tenant_id = 'acme'");
        EXPECT_FALSE(read) << read.value().print();
        std::this_thread::sleep_for(Millis(200));
    }
}

TEST(PausedMachine, AFollowerServesNoTenantThatHasMoved) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        create_bills(scenario);
        succeed(scenario.world(), {"migration", "create", "acme", "--tenant", "acme"});
        expect_no_stale_read_after_pause(scenario, a_follower(scenario));
    });
}

TEST(PausedMachine, AFormerLeaderServesNoTenantThatHasMoved) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        create_bills(scenario);
        scenario.begin("acme", Phase::shadow_sync);
        expect_no_stale_read_after_pause(scenario, scenario.leader());
    });
}

TEST(PausedMachine, AMereStepOfTheClockCostsNoTerm) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        create_bills(scenario);
        scenario.begin("acme", Phase::shadow_sync);
        const auto term = scenario.get("/v1/fleet").at("term");
        for (const Seconds offset : {Seconds(3600), Seconds(0), Seconds(20), Seconds(0)}) {
            for (const auto& proxy : scenario.deployment().proxies()) proxy.host.set_clock_offset(offset);
            std::this_thread::sleep_for(Seconds(1));
            for (const auto& proxy : scenario.deployment().proxies()) {
                for (const auto* tenant : {"acme", "birch"}) set_bill(scenario, proxy, tenant, "open");
            }
        }
        EXPECT_EQ(scenario.get("/v1/fleet").at("term"), term);
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
