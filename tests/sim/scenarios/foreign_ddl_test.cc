// Another team creates and drops tables in its own keyspace, several times a second.

#include <stop_token>
#include <string>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

constexpr auto kSchemaLoad = "system_schema.columns";

/// The other team works until the thread ends. It uses the proxy, or else both clusters directly.
std::jthread keep_changing_schema(World& world, bool uses_proxy) {
    return std::jthread([&world, uses_proxy](const std::stop_token& stop) {
        Client client(world.deployment.contact_points());
        const auto send = [&](const std::string& text) {
            if (uses_proxy) {
                const auto result = client.execute({text});
                EXPECT_TRUE(result) << text << ": " << result.error().what;
            } else {
                for (const auto side : routing::kSides) world.site(side).execute(text);
            }
            std::this_thread::sleep_for(Millis(100));
        };
        send("CREATE KEYSPACE reports WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
        for (int day = 0; !stop.stop_requested(); ++day) {
            send(fmt::format("CREATE TABLE reports.day{} (id int PRIMARY KEY, total int)", day));
            if (day > 0) send(fmt::format("DROP TABLE reports.day{}", day - 1));
        }
    });
}

struct OtherTeam {
    std::string name;
    Words features;
    bool uses_proxy = false;
    Nanos load_time{0};  ///< longer than the pause between two changes, if it is not 0
    Nanos node_lag{0};
};

class ForeignDdl : public testing::TestWithParam<OtherTeam> {};

TEST_P(ForeignDdl, DelaysNoStepOfAMove) {
    Scenario::play(GetParam().features, [](Scenario& scenario) {
        auto& world = scenario.world();
        const auto& team = GetParam();
        for (const auto side : routing::kSides) {
            auto& cluster = world.site(side).cluster();
            cluster.delay_reads_with(kSchemaLoad, team.load_time);
            for (std::size_t node = 1; node < cluster.size(); ++node) cluster.delay_schema(node, team.node_lag);
        }
        const auto time_steps = [&](const std::string& tenant) {
            std::vector<std::pair<std::string, Nanos>> times;
            for (const auto& words : {Words{"migration", "create", tenant, "--tenant", tenant},
                                      Words{"switch", tenant, "--to", "shadow_async"}, Words{"copy", tenant},
                                      Words{"switch", tenant, "--to", "shadow_sync"}, Words{"verify", tenant},
                                      Words{"switch", tenant, "--to", "target_primary"}, Words{"reverse", tenant}}) {
                const auto began = elapsed();
                succeed(world, words);
                times.emplace_back(fmt::to_string(fmt::join(words, " ")), elapsed() - began);
            }
            return times;
        };
        const auto undisturbed = time_steps("birch");
        const auto changes = keep_changing_schema(world, team.uses_proxy);
        std::this_thread::sleep_for(Seconds(3));
        const auto disturbed = time_steps("acme");
        // A step reads each schema that has changed, after the load that is under way. The start of shadowing also
        // waits for the statement that the proxy is running.
        const auto allowed = Millis(500) + 6 * team.load_time + (team.uses_proxy ? team.node_lag * 2 : Nanos(0));
        for (std::size_t i = 0; i < disturbed.size(); ++i)
            EXPECT_LE((disturbed[i].second - undisturbed[i].second) / Millis(1), allowed / Millis(1))
                << disturbed[i].first;
        scenario.write("acme");
        scenario.expect_nothing_lost("acme");
    });
}

INSTANTIATE_TEST_SUITE_P(
    Each, ForeignDdl,
    testing::Values(OtherTeam{"directly", {}, false, Millis(150)},
                    OtherTeam{"through_the_proxy", {}, true, Millis(150)},
                    OtherTeam{"with_nodes_that_lag", {"replicas"}, false, {}, Seconds(1)},
                    OtherTeam{"through_the_proxy_with_nodes_that_lag", {"replicas"}, true, {}, Seconds(1)},
                    OtherTeam{"in_a_fleet", {"fleet"}, false, Millis(150)}),
    [](const auto& one) { return one.param.name; });

TEST(ForeignDdlOnASlowCluster, CausesFewLoadsAndHidesNoChangeOfOurs) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& source = world.site(Side::source);
        scenario.begin("acme", Phase::shadow_sync);
        source.cluster().delay_reads_with(kSchemaLoad, Seconds(2));
        const auto changes = keep_changing_schema(world, false);
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_LE(source.cluster().delayed_reads(), 15) << "the loads take at most half of the time";

        source.execute("ALTER TABLE shop.orders ADD remark text");
        Scenario::await("the proxy knows the new column", Seconds(40), [&] {
            std::this_thread::sleep_for(Seconds(1));
            return world.command({"status"}).output.contains("remark");
        });
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
