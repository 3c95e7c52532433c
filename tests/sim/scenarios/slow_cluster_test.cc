// A cluster is slow, or one of its nodes is. Each login would cost it a password hash, so Penumbra sends none.

#include <functional>
#include <thread>

#include <gmock/gmock.h>

#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Side;

/// An application that is connected to a source of three nodes with passwords.
class SlowSource {
  public:
    static void play(const std::function<void(SlowSource&)>& story) {
        Scenario::play({"logins", "replicas"}, [&story](Scenario& scenario) {
            SlowSource source(scenario);
            story(source);
        });
    }

    Scenario& scenario() { return scenario_; }
    Site& site() { return scenario_.world().site(Side::source); }
    void queue_on_all_nodes(Nanos delay) {
        for (const auto node : site().members()) site().cluster().queue_requests(node, delay);
    }
    /// Returns the number of errors.
    int read_for(Nanos duration) {
        int errors = 0;
        for (const auto end = elapsed() + duration; elapsed() < end; std::this_thread::sleep_for(Millis(100)))
            errors += client_.execute({scenario_.partition("acme").select()}) ? 0 : 1;
        return errors;
    }
    std::size_t new_logins() { return site().cluster().logins() - earlier_logins_; }

  private:
    explicit SlowSource(Scenario& played)
        : scenario_(played),
          client_(played.deployment().contact_points(), played.world().application.login_of(kReader)) {
        EXPECT_EQ(read_for(Seconds(10)), 0);
        earlier_logins_ = site().cluster().logins();
    }

    Scenario& scenario_;
    Client client_;
    std::size_t earlier_logins_ = 0;
};

TEST(SlowCluster, ALongQueueCausesNoLogin) {
    for (const auto delay : {Millis(2500), Millis(3800), Millis(8000)}) {
        SlowSource::play([delay](SlowSource& source) {
            source.queue_on_all_nodes(delay);
            source.read_for(Seconds(10));  // Until the first late answer, the cluster might be lost.
            EXPECT_EQ(source.read_for(Seconds(40)) > 0, delay > kRequestTimeout);
            source.queue_on_all_nodes(Nanos(0));
            EXPECT_EQ(source.read_for(Seconds(20)), 0);
            EXPECT_EQ(source.new_logins(), 0U);
        });
    }
}

TEST(SlowCluster, TheChecksOfAStandbyLogInToNoSlowCluster) {
    for (const auto side : routing::kSides) {
        SlowSource::play([side](SlowSource& source) {
            succeed(source.scenario().world(), {"roles", "copy"});
            source.scenario().begin("acme", routing::Phase::shadow_sync);
            source.read_for(Seconds(30));
            auto& slow = source.scenario().world().site(side);
            for (const auto node : slow.members()) slow.cluster().queue_requests(node, Seconds(6));
            source.read_for(Seconds(10));
            const auto before = slow.cluster().logins();
            source.read_for(Seconds(90));
            EXPECT_EQ(slow.cluster().logins(), before);
        });
    }
}

TEST(SlowCluster, ShedRequestsCloseNoConnection) {
    SlowSource::play([](SlowSource& source) {
        source.queue_on_all_nodes(Seconds(13));
        EXPECT_GT(source.read_for(Seconds(60)), 0);
        source.queue_on_all_nodes(Nanos(0));
        std::this_thread::sleep_for(Seconds(15));
        EXPECT_EQ(source.read_for(Seconds(40)), 0);
        EXPECT_EQ(source.new_logins(), 0U);
    });
}

TEST(SlowCluster, OneSlowOrPausedNodeKeepsItsConnections) {
    for (const bool is_paused : {false, true}) {
        for (std::size_t node = 0; node < 3; ++node) {
            SlowSource::play([=](SlowSource& source) {
                if (is_paused) source.site().freeze(node);
                source.site().cluster().queue_requests(node, Seconds(is_paused ? 0 : 6));
                EXPECT_EQ(source.read_for(Seconds(25)), 0);
                source.site().start();
                source.site().cluster().queue_requests(node, Nanos(0));
                EXPECT_EQ(source.read_for(Seconds(20)), 0);
                EXPECT_LE(source.new_logins(), 1U) << "the control connection may move to another node";
                EXPECT_EQ(source.scenario().metric(R"(penumbra_cluster_nodes_up{cluster="source"})"), 3);
            });
        }
    }
}

TEST(SlowCluster, ForgottenConnectionsAreReplacedAndTheMetricCountsTheirLogins) {
    SlowSource::play([](SlowSource& source) {
        const auto counted = [&] {
            return source.scenario().metric(R"(penumbra_cluster_logins_total{cluster="source"})").value();
        };
        const auto before = counted();
        source.scenario().set_links(Side::source, network::forget);
        source.read_for(Seconds(8));
        EXPECT_EQ(source.read_for(Seconds(20)), 0);
        EXPECT_GE(source.new_logins(), 3U);
        EXPECT_EQ(counted() - before, source.new_logins());
    });
}

TEST(SlowCluster, ASlowPasswordCheckIsAwaited) {
    SlowSource::play([](SlowSource& source) {
        source.site().cluster().set_login_time(Seconds(30));
        source.scenario().set_links(Side::source, network::reset);
        std::this_thread::sleep_for(Seconds(10));
        const auto first_attempts = source.new_logins();
        std::this_thread::sleep_for(Seconds(19));
        EXPECT_EQ(source.new_logins(), first_attempts);
        std::this_thread::sleep_for(Seconds(6));
        EXPECT_EQ(source.read_for(Seconds(10)), 0);
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
