#include <thread>

#include <gtest/gtest.h>

#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

/// The parameter is the cluster that is lost.
class AutomaticFailover : public testing::TestWithParam<Side> {
  protected:
    static Side lost() { return GetParam(); }
    static Side survivor() { return other(lost()); }
    static Phase phase_on(Side side) { return side == Side::source ? Phase::shadow_sync : Phase::target_primary; }

    static void await_state(Scenario& scenario, std::string_view state) {
        Scenario::await(std::string(state), Seconds(10),
                        [&] { return scenario.world().refresh() && scenario.world().view.state_of(lost()) == state; });
    }
    static void await_failover(Scenario& scenario) {
        Scenario::await("the tenant fails over", Seconds(30),
                        [&] { return scenario.migration("acme").phase == phase_on(survivor()); });
    }
};

TEST_P(AutomaticFailover, IsOffByDefault) {
    Scenario::play({}, [](Scenario& scenario) {
        scenario.begin("acme", phase_on(lost()));
        scenario.set_links(lost(), network::cut);
        std::this_thread::sleep_for(std::chrono::minutes(10));
        EXPECT_EQ(scenario.migration("acme").phase, phase_on(lost()));
    });
}

TEST_P(AutomaticFailover, MovesOnlyWhatIsSafeAndOnlyOnce) {
    Scenario::play({"automatic_failover"}, [](Scenario& scenario) {
        for (const char* tenant : {"acme", "birch"}) scenario.begin(tenant, phase_on(lost()));
        scenario.set_links(lost(), network::blackhole);
        await_state(scenario, "down");
        scenario.set_links(lost(), network::open);
        await_state(scenario, "up");
        EXPECT_EQ(scenario.migration("acme").phase, phase_on(lost())) << "a short pause caused a failover";

        // This puts a write at risk, which only an operator may accept.
        scenario.set_links(survivor(), network::blackhole_one_way);
        Dice dice(1);
        auto& counters = scenario.partition("birch", Columns::counters);
        EXPECT_TRUE(scenario.world().session.write(counters, insertion(counters.table(), 0, dice), dice));
        const auto began = elapsed();
        scenario.set_links(lost(), network::cut);
        scenario.set_links(survivor(), network::reset);
        scenario.set_links(survivor(), network::open);
        await_failover(scenario);
        EXPECT_GE(elapsed() - began, kFailoverAfter) << "the earlier pause was counted";
        scenario.write("acme");
        scenario.expect_nothing_lost("acme");
        EXPECT_EQ(scenario.migration("birch").phase, phase_on(lost()));

        scenario.set_links(lost(), network::open);
        Scenario::await("acme is in step", Seconds(60), [&] { return scenario.migration("acme").sync == "in_step"; });
        std::this_thread::sleep_for(10 * kFailoverAfter);
        EXPECT_EQ(scenario.migration("acme").phase, phase_on(survivor()));
        EXPECT_EQ(scenario.metric(R"(penumbra_failovers_total{trigger="automatic"})"), 1);
    });
}

TEST_P(AutomaticFailover, ALeaderThatAloneIsCutOffYieldsAndDoesNotFailOver) {
    Scenario::play({"automatic_failover", "fleet"}, [](Scenario& scenario) {
        scenario.begin("acme", phase_on(lost()));
        const auto& former = scenario.leader();
        scenario.world().disturbances.mark();
        for (const auto node : scenario.world().site(lost()).hosts()) network::cut(former.host, node);
        Scenario::await("the leader yields", Seconds(15), [&] { return &scenario.leader() != &former; });
        std::this_thread::sleep_for(4 * kFailoverAfter);
        EXPECT_EQ(scenario.migration("acme").phase, phase_on(lost()));
        scenario.write("acme");
        Scenario::await("nothing is pending", Seconds(30), [&] { return scenario.migration("acme").pending == 0; });

        scenario.set_links(lost(), network::cut);
        await_failover(scenario);
        scenario.write("acme");
        scenario.expect_nothing_lost("acme");
    });
}

INSTANTIATE_TEST_SUITE_P(Lost, AutomaticFailover, testing::ValuesIn(routing::kSides),
                         [](const auto& side) { return std::string(to_string(side.param)); });

}  // namespace
}  // namespace penumbra::sim::rounds
