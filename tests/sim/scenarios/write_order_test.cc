// A client leaves timestamps to the server, and mixes plain and conditional writes.

#include <deque>
#include <string>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "cql/types/scalars.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

/// Writes one row of acme, through each contact point in turn.
class JobQueue {
  public:
    explicit JobQueue(const std::vector<Endpoint>& contact_points) {
        for (const auto& one : contact_points) clients_.emplace_back(std::vector{one});
    }
    static void create(Scenario& scenario) {
        for (const auto side : routing::kSides) {
            scenario.world().site(side).execute(
                "CREATE TABLE shop.jobs (tenant_id text PRIMARY KEY, state int, steps list<int>)");
        }
        std::this_thread::sleep_for(Seconds(4));
    }

    Result<ResultSet> send(std::string text) {
        Request request{std::move(text)};
        if (has_timestamps) request.timestamp = Clock::system().wall_micros();
        return clients_[turn_++ % clients_.size()].execute(request);
    }
    void set(std::string_view condition = {}) {
        const auto sent =
            send(fmt::format("UPDATE shop.jobs SET state = {} WHERE tenant_id = 'acme'{}", ++state_, condition));
        ASSERT_TRUE(sent) << sent.error().what;
        EXPECT_TRUE(condition.empty() || sent->applied());
    }
    bool shows_last_write() {
        const auto read = send("SELECT state FROM shop.jobs WHERE tenant_id = 'acme'").value();
        return int_of(read, read.rows.at(0), "state") == state_;
    }
    /// How many acknowledged writes had no effect.
    int count_lost() {
        int lost = 0;
        for (int race = 0; race < 40; ++race) {
            set(race % 2 == 0 ? "" : " IF EXISTS");
            set(race % 4 < 2 ? " IF EXISTS" : "");
            lost += shows_last_write() ? 0 : 1;
        }
        return lost;
    }
    Nanos time_of_condition_after_plain_write() {
        set();
        const auto began = elapsed();
        set(" IF EXISTS");
        return elapsed() - began;
    }

    bool has_timestamps = false;

  private:
    std::deque<Client> clients_;
    std::size_t turn_ = 0;
    int state_ = 0;
};

/// Returns when Penumbra has measured the clocks.
void set_cluster_clocks(Scenario& scenario, Nanos source, Nanos target) {
    for (const auto side : routing::kSides) {
        for (const auto& host : scenario.world().site(side).hosts())
            host.set_clock_offset(side == Side::source ? source : target);
    }
    std::this_thread::sleep_for(Seconds(12));
}

TEST(WriteOrder, TheSimulatedClusterLosesWritesOnlyOfAClientThatDatesThem) {
    Scenario::play({"server_timestamps"}, [](Scenario& scenario) {
        JobQueue::create(scenario);
        JobQueue jobs({scenario.world().site(Side::source).cluster().options().nodes.front()});
        EXPECT_EQ(jobs.count_lost(), 0);
        jobs.has_timestamps = true;
        EXPECT_GT(jobs.count_lost(), 0);
    });
}

TEST(WriteOrder, NothingIsLostWithEqualClocks) {
    Scenario::play({"server_timestamps"}, [](Scenario& scenario) {
        JobQueue::create(scenario);
        JobQueue jobs(scenario.deployment().contact_points());
        EXPECT_EQ(jobs.count_lost(), 0);
        EXPECT_LT(jobs.time_of_condition_after_plain_write(), Millis(5));
    });
}

TEST(WriteOrder, TimestampsFollowThePrimaryAndNotAnIdleCluster) {
    Scenario::play({"server_timestamps"}, [](Scenario& scenario) {
        JobQueue::create(scenario);
        JobQueue jobs(scenario.deployment().contact_points());
        for (const Millis source : {Millis(-100), Millis(0), Millis(300), Millis(-3000)}) {
            set_cluster_clocks(scenario, source, Millis(400));
            EXPECT_EQ(jobs.count_lost(), 0) << source.count();
            EXPECT_LT(jobs.time_of_condition_after_plain_write(), Millis(5)) << source.count();
        }
    });
}

TEST(WriteOrder, AClientWithTimestampsDoesNotWait) {
    Scenario::play({"server_timestamps", "replicas"}, [](Scenario& scenario) {
        JobQueue::create(scenario);
        JobQueue jobs(scenario.deployment().contact_points());
        set_cluster_clocks(scenario, Millis(-300), {});
        jobs.has_timestamps = true;
        jobs.time_of_condition_after_plain_write();
        EXPECT_LT(jobs.time_of_condition_after_plain_write(), Millis(1));
    });
}

TEST(WriteOrder, AConditionWaitsForTheSlowestNode) {
    Scenario::play({"server_timestamps", "replicas"}, [](Scenario& scenario) {
        JobQueue::create(scenario);
        JobQueue jobs(scenario.deployment().contact_points());
        EXPECT_EQ(jobs.count_lost(), 0);
        const auto& hosts = scenario.world().site(Side::source).hosts();
        hosts.at(0).set_clock_offset(Millis(-150));
        hosts.at(2).set_clock_offset(Millis(100));
        std::this_thread::sleep_for(Seconds(12));
        EXPECT_EQ(jobs.count_lost(), 0);
    });
}

/// The last write before each change of the primary must lose to the first one after it, whatever their kinds.
void expect_order_across_switches(Scenario& scenario) {
    JobQueue::create(scenario);
    JobQueue jobs(scenario.deployment().contact_points());
    set_cluster_clocks(scenario, Millis(450), Millis(-450));
    for (const auto phase : {Phase::shadow_async, Phase::shadow_sync}) {
        if (phase == Phase::shadow_async) scenario.begin("acme", phase);
        succeed(scenario.world(), {"run", "acme", "--until", std::string(to_string(phase))});
        EXPECT_EQ(jobs.count_lost(), 0) << to_string(phase);
    }
    for (int change = 0; change < 8; ++change) {
        std::this_thread::sleep_for(Seconds(2));
        jobs.set((change & 2) != 0 ? " IF EXISTS" : "");
        scenario.change_primary("acme");
        jobs.set((change & 4) != 0 ? " IF EXISTS" : "");
        EXPECT_TRUE(jobs.shows_last_write()) << change;
        EXPECT_EQ(jobs.count_lost(), 0) << change;
    }
    succeed(scenario.world(), {"verify", "acme"});
}

TEST(WriteOrder, ItHoldsAcrossSwitchesBetweenSkewedClusters) {
    Scenario::play({"server_timestamps"}, expect_order_across_switches);
}

TEST(WriteOrder, ItHoldsAcrossTheProxiesOfAFleet) {
    Scenario::play({"server_timestamps", "fleet"}, [](Scenario& scenario) {
        scenario.deployment().proxies().back().host.set_clock_offset(Millis(40));
        scenario.leader();
        expect_order_across_switches(scenario);
    });
}

/// The source is the primary. One of the clusters is a Cassandra 4.1, which shows no timestamps of elements.
TEST(WriteOrder, TheShadowGetsListElementsAtTheirBallot) {
    for (const auto& features : {Words{"server_timestamps"}, Words{"server_timestamps", "from_5_0"}}) {
        Scenario::play(features, [](Scenario& scenario) {
            JobQueue::create(scenario);
            JobQueue jobs(scenario.deployment().contact_points());
            jobs.set();
            scenario.begin("acme", Phase::shadow_sync);
            auto& world = scenario.world();
            world.set_distance(Side::source, Millis(6));
            const bool is_shown = world.features.has(Feature::from_5_0);
            const auto read = [&world](Side side, std::string_view selector) {
                const auto text = fmt::format("SELECT {} FROM shop.jobs", selector);
                return cql::decode_bigint(*world.site(side).cluster().read(text).value().rows.at(0).at(0)).value();
            };
            for (int step = 0; step < 5; ++step) {
                ASSERT_TRUE(jobs.send(fmt::format(
                    "UPDATE shop.jobs SET state = {0}, steps = steps + [{0}] WHERE tenant_id = 'acme' IF EXISTS",
                    step)));
                EXPECT_EQ(read(Side::target, is_shown ? "WRITETIME(state)" : "MAXWRITETIME(steps)"),
                          read(Side::source, is_shown ? "MAXWRITETIME(steps)" : "WRITETIME(state)"));
            }
        });
    }
}

TEST(WriteOrder, AFailoverToAFarSlowerClockRefusesOnlyConditions) {
    Scenario::play({"server_timestamps"}, [](Scenario& scenario) {
        JobQueue::create(scenario);
        JobQueue jobs(scenario.deployment().contact_points());
        scenario.begin("acme", Phase::shadow_sync);
        set_cluster_clocks(scenario, Seconds(50), {});
        jobs.set();
        scenario.set_links(Side::source, network::cut);
        succeed(scenario.world(), {"failover", "acme", "--to", "target", "--force"});
        jobs.set();
        EXPECT_TRUE(jobs.shows_last_write());
        const auto refused = jobs.send("DELETE FROM shop.jobs WHERE tenant_id = 'acme' IF EXISTS");
        ASSERT_FALSE(refused);
        EXPECT_THAT(refused.error().what, testing::HasSubstr("clock is behind"));
        std::this_thread::sleep_for(Seconds(50));
        EXPECT_EQ(jobs.count_lost(), 0);
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
