// Pending writes outlive their leader. No test orders a repair.

#include <thread>

#include <gtest/gtest.h>

#include "cli/text/json_view.h"
#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

/// Replay, jobs and changes of primary wait this long after an unplanned change of leader.
constexpr Seconds kTakeoverWait{15};
/// A change of leader does not affect a migration whose last write is this old.
constexpr Seconds kQuiet{8};

/// Cuts the shadow off and sends every kind of write through a follower. Returns the leader.
Deployment::Proxy& leave_pending(Scenario& scenario, const std::string& tenant, Side shadow) {
    auto& leader = scenario.leader();
    scenario.set_links(shadow, network::cut);
    std::this_thread::sleep_for(Seconds(1));  // Every proxy notices the loss.
    scenario.avoid(leader);
    scenario.write(tenant);
    EXPECT_GT(scenario.migration(tenant).pending, 0);
    return leader;
}

boost::json::value verify_of(Scenario& scenario, const std::string& tenant) {
    return scenario.get("/v1/migrations/" + tenant).at("verify");
}

bool misses_journal(Scenario& scenario) {
    const auto fleet = scenario.get("/v1/fleet");
    return std::ranges::any_of(cli::list(fleet, "journals"),
                               [](const auto& journal) { return cli::text(journal, "state") == "missing"; });
}

TEST(LeaderLoss, AKillPutsOnlyWrittenMigrationsInDoubt) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        for (const char* tenant : {"acme", "birch", "cedar"}) scenario.begin(tenant, Phase::target_primary);
        scenario.write("cedar");
        const auto untouched = verify_of(scenario, "cedar");
        auto& former = leave_pending(scenario, "acme", Side::source);
        std::this_thread::sleep_for(kQuiet);  // From now on only its pending writes make acme affected.
        scenario.write("birch");
        const auto term = cli::count(scenario.get("/v1/fleet"), "term");
        const auto killed = elapsed();
        scenario.deployment().kill(former);

        EXPECT_NE(&scenario.leader(), &former);
        EXPECT_LT(elapsed() - killed, Seconds(2));
        EXPECT_EQ(scenario.migration("acme").sync, "unknown");
        EXPECT_EQ(scenario.migration("birch").sync, "unknown");
        EXPECT_NE(scenario.migration("cedar").sync, "unknown");
        const auto fleet = scenario.get("/v1/fleet");
        EXPECT_GT(cli::count(fleet, "term"), term);
        ASSERT_EQ(cli::list(fleet, "journals").size(), 1);
        const auto& journal = cli::list(fleet, "journals").front();
        EXPECT_EQ(cli::count(journal, "term"), term);
        EXPECT_EQ(cli::text(journal, "proxy"), former.host.address() + ":9042");
        EXPECT_EQ(cli::text(journal, "state"), "missing");
        EXPECT_EQ(cli::list(journal, "migrations"), (boost::json::array{"acme", "birch"}));
        EXPECT_EQ(scenario.metric("penumbra_fleet_journals_missing"), 1);
        Scenario::await("the former leader counts as lost", Seconds(10),
                        [&] { return scenario.metric("penumbra_fleet_members_lost") == 1; });

        const auto before = verify_of(scenario, "acme");
        scenario.deployment().start_all();
        Scenario::await("the journal is back", Seconds(30),
                        [&] { return scenario.migration("acme").sync == "behind"; });
        scenario.set_links(Side::source, network::open);
        Scenario::await("replay ends", Seconds(60), [&] { return scenario.migration("acme").pending == 0; });
        EXPECT_GT(elapsed() - killed, kTakeoverWait);
        scenario.change_primary("acme");
        scenario.expect_nothing_lost("acme");
        EXPECT_NE(verify_of(scenario, "acme").at("finished_at"), before.at("finished_at"));
        EXPECT_EQ(verify_of(scenario, "cedar"), untouched);
    });
}

TEST(LeaderLoss, ADeposedLeaderFollowsAndAnUnacknowledgedWriteIsRepaired) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        scenario.begin("acme", Phase::target_primary);
        auto& former = scenario.leader();
        scenario.write("acme");
        Scenario::await("nothing is pending", Seconds(30), [&] { return scenario.migration("acme").pending == 0; });
        const auto frozen = elapsed();
        scenario.world().disturbances.mark();
        former.process->freeze();
        // It stands for a write in flight that reached the primary alone.
        Dice dice(1);
        auto& orders = scenario.partition("acme");
        scenario.world().write_directly(Side::target, orders, insertion(orders.table(), kRows, dice));
        scenario.avoid(former);
        std::this_thread::sleep_for(Seconds(2));
        const auto& leader = scenario.leader();
        EXPECT_NE(&leader, &former);
        former.process->thaw();

        Scenario::await("the leader has every journal", Seconds(30), [&] { return !misses_journal(scenario); });
        Scenario::await("the journal ends the doubt", Seconds(30),
                        [&] { return scenario.migration("acme").sync == "in_step"; });
        scenario.change_primary("acme");
        EXPECT_GT(elapsed() - frozen, kTakeoverWait);
        scenario.use(former);
        EXPECT_EQ(cli::text(scenario.get("/v1/fleet"), "leader"), leader.host.address() + ":9042");
        EXPECT_EQ(scenario.metric("penumbra_fleet_leader"), 0);
        scenario.expect_nothing_lost("acme");
        scenario.write("acme");
        scenario.expect_nothing_lost("acme");
    });
}

TEST(LeaderLoss, AMissingJournalIsGivenUpAndBringsNothingBackLater) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        scenario.begin("acme", Phase::target_primary);
        auto& former = leave_pending(scenario, "acme", Side::source);
        Dice dice(1);
        auto& orders = scenario.partition("acme");
        EXPECT_TRUE(scenario.world().session.write(orders, insertion(orders.table(), kRows, dice), dice));
        scenario.deployment().kill(former);
        scenario.world().explain_differences();
        scenario.leader();
        EXPECT_EQ(scenario.migration("acme").sync, "unknown");
        // The source gets no tombstone of this row, so a replay of the old write would bring it back.
        scenario.world().write_directly(Side::target, orders, deletion(orders.table(), kRows));
        scenario.set_links(Side::source, network::open);
        scenario.change_primary("acme");
        scenario.expect_nothing_lost("acme");

        scenario.write("acme");
        scenario.deployment().start_all();
        Scenario::await("the former leader has handed its journal over", Seconds(60), [&] {
            const auto acme = scenario.migration("acme");
            return cli::list(scenario.get("/v1/fleet"), "journals").empty() && acme.pending == 0 &&
                   acme.sync == "in_step";
        });
        scenario.use(former);
        scenario.expect_nothing_lost("acme");
    });
}

TEST(LeaderLoss, ALostJournalOfRowsOutsideMigrationsIsReplacedByResyncs) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& deployment = scenario.deployment();
        for (auto& proxy : deployment.proxies()) ASSERT_TRUE(deployment.stop(proxy));
        for (auto& proxy : deployment.proxies()) deployment.launch(proxy, {"--phase", "shadow_async"});
        deployment.start_all();
        std::this_thread::sleep_for(kFleetStart);
        auto& former = scenario.leader();
        scenario.set_links(Side::target, network::cut);
        scenario.avoid(former);
        auto& orders = *world.application.tables.partitions().front();
        fill(world, orders);
        deployment.kill(former);
        EXPECT_FALSE(world.is_right_on(Side::target, orders));
        scenario.set_links(Side::target, network::open);
        Scenario::await("the target has the rows", Seconds(90),
                        [&] { return world.is_right_on(Side::target, orders); });
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
