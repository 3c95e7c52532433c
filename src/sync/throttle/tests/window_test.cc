#include "sync/throttle/window.h"

#include <algorithm>

#include <gtest/gtest.h>

namespace penumbra::sync {
namespace {

using namespace std::chrono_literals;

/// A cluster behind a link. It serves `capacity` requests a second, and queues the rest.
struct Cluster {
    Nanos round_trip{0};
    double capacity = 20'000;
    Nanos service = 2ms;
    Nanos application_extra{0};
    std::uint64_t application_requests = 500;
    Window window = {};

    double in_flight() const { return static_cast<double>(window.load()) * window.stretch(); }
    Nanos latency() const {
        return std::max(round_trip + service, Nanos(static_cast<Nanos::rep>(1e9 * in_flight() / capacity)));
    }
    double rate() const { return in_flight() / std::chrono::duration<double>(latency()).count(); }
    void run(int updates) {
        for (int i = 0; i < updates; ++i)
            window.update({round_trip, application_requests, latency() + application_extra, 100, latency()}, {});
    }
};

TEST(Window, DistanceCostsNoThroughput) {
    for (const Nanos round_trip : {0ms, 80ms, 150ms}) {
        Cluster cluster{.round_trip = round_trip};
        cluster.run(12);
        EXPECT_GT(cluster.rate(), 0.8 * cluster.capacity) << round_trip.count();
        EXPECT_EQ(cluster.window.why(), "");
    }
}

TEST(Window, GivesWayToApplicationsAtAnyDistance) {
    for (const Nanos round_trip : {0ms, 80ms, 150ms}) {
        Cluster cluster{.round_trip = round_trip};
        cluster.run(12);
        cluster.capacity = 1000;
        cluster.application_extra = 10ms;
        for (int i = 0; i < 2 && cluster.window.load() == Window::kMaxLoad; ++i) cluster.run(1);
        EXPECT_EQ(cluster.window.load(), Window::kMaxLoad / 2);
        EXPECT_TRUE(cluster.window.why().starts_with("p99 is ")) << cluster.window.why();
        cluster.run(20);
        EXPECT_LT(cluster.latency(), round_trip * 9 / 8 + 60ms);
        cluster.capacity = 20'000;
        cluster.run(60);
        EXPECT_EQ(cluster.window.load(), Window::kMaxLoad);
    }
}

TEST(Window, SinglePausesOfTheClusterDoNotShrinkIt) {
    Cluster cluster;
    cluster.run(4);
    for (int pause = 0; pause < 10; ++pause) {
        cluster.window.update({0ms, 500, 200ms, 100, 20ms}, {});
        cluster.run(1);
    }
    EXPECT_EQ(cluster.window.load(), Window::kMaxLoad);
}

TEST(Window, ItsOwnLatencyLimitsItWithoutApplications) {
    Cluster cluster{.capacity = 100, .application_requests = 0};
    cluster.run(40);
    EXPECT_LE(cluster.window.load(), 16U);
    EXPECT_EQ(cluster.window.why(), "");
}

TEST(Window, SlowApplicationsBesideQuickBackgroundRequestsDoNotLimitIt) {
    Cluster cluster{.application_extra = 200ms};
    cluster.run(4);
    EXPECT_EQ(cluster.window.load(), Window::kMaxLoad);
}

TEST(Window, AClusterThatIsSlowByItselfDoesNotStopTheWork) {
    Cluster cluster{.service = 300ms};
    cluster.run(4);
    EXPECT_EQ(cluster.window.load(), 1U);
    cluster.run(60);
    EXPECT_GT(cluster.window.load(), 16U);
}

TEST(Window, UrgentWorkIgnoresApplicationsButNotASlowCluster) {
    Cluster cluster{.service = 50ms};
    cluster.run(4);
    EXPECT_EQ(cluster.window.load(), 1U);
    EXPECT_EQ(cluster.window.load(32), 32U);
    cluster.service = 300ms;
    cluster.run(1);
    EXPECT_EQ(cluster.window.load(32), 1U);
}

TEST(Window, StartsWithOneRequestAfterAnOutage) {
    Cluster cluster{.round_trip = 80ms};
    cluster.run(12);
    cluster.window.restart();
    EXPECT_EQ(cluster.in_flight(), 1);
    EXPECT_EQ(cluster.window.load(32), 1U);
    cluster.run(8);
    EXPECT_GT(cluster.rate(), 0.8 * cluster.capacity);
}

}  // namespace
}  // namespace penumbra::sync
