// An orderly restart keeps the proof, although requests are in flight and a write has just timed out.

#include <thread>

#include <gtest/gtest.h>

#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

TEST(BusyRestart, KeepsTheProof) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& source = world.site(routing::Side::source).cluster();
        auto& target = world.site(routing::Side::target).cluster();
        source
            .execute("CREATE TABLE shop.feeds (events list<int>, tenant_id text, id int, PRIMARY KEY (tenant_id, id))")
            .value();
        succeed(world, {"schema", "copy"});
        scenario.begin("acme", routing::Phase::shadow_sync);
        succeed(world, {"verify", "acme"});

        const auto succeeds = [&world](const std::string& text) {
            return Client(world.deployment.contact_points()).execute({text}).has_value();
        };
        source.delay_reads_with(" AS report ", Millis(3500));
        source.time_out_writes(1, Seconds(3));
        {
            const std::jthread reader(
                [&] { EXPECT_TRUE(succeeds("SELECT id AS report FROM shop.feeds WHERE tenant_id = 'acme'")); });
            const std::jthread writer([&] {
                EXPECT_FALSE(
                    succeeds("UPDATE shop.feeds SET events = events + [1] WHERE tenant_id = 'acme' AND id = 1"));
            });
            std::this_thread::sleep_for(Millis(200));
            EXPECT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
        }
        scenario.deployment().start_all();

        // After a crash, the gate in_step would be closed until a verify has run.
        succeed(world, {"switch", "acme", "--to", "target_primary"});
        std::this_thread::sleep_for(4 * kLateWrites);
        const std::string all_rows = "SELECT * FROM shop.feeds";
        EXPECT_EQ(source.read(all_rows).value().print(), target.read(all_rows).value().print());
    });
}

TEST(IdleStop, DoesNotWaitForTheTickOfTheSignalThread) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& proxy = scenario.deployment().proxies().front();
        const auto began = elapsed();
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        EXPECT_LT(elapsed() - began, Millis(200));
        EXPECT_EQ(proxy.process->exit_status()->code, 0);
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
