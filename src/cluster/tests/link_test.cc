#include "cluster/link.h"

#include <gtest/gtest.h>

namespace penumbra::cluster {
namespace {

using namespace std::chrono_literals;

constexpr SteadyTime kStart = SteadyTime{} + 1h;

TEST(Link, ASlowAnswerIsNoDistance) {
    Link link;
    link.measured(kStart, 1ms);
    link.measured(kStart + 500ms, 400ms);
    EXPECT_EQ(link.round_trip(), 1ms);
    EXPECT_FALSE(link.is_far());
}

TEST(Link, ALongerRouteShowsWithinThreeSeconds) {
    Link link;
    link.measured(kStart, 1ms);
    for (auto at = 500ms; at <= 3s; at += 500ms) link.measured(kStart + at, 80ms);
    EXPECT_EQ(link.round_trip(), 80ms);
    EXPECT_TRUE(link.is_far());
}

/// Probes twice a second for a minute. Returns the number of greetings.
int probe_for_a_minute(Link& link, Nanos probe, Nanos greeting) {
    int greetings = 0;
    for (auto at = kStart + 500ms; at <= kStart + 60s; at += 500ms) {
        link.measured(at, probe);
        if (!link.take_greeting_turn(at)) continue;
        link.greeted(at, greeting);
        ++greetings;
    }
    return greetings;
}

TEST(Link, AStandingQueueIsNoDistance) {
    Link link;
    link.greeted(kStart, 1ms);
    EXPECT_EQ(probe_for_a_minute(link, 400ms, 1ms), 60);
    EXPECT_EQ(link.round_trip(), 1ms);
}

TEST(Link, GreetingsEndWhenTheyAgreeWithTheProbes) {
    Link link;
    link.greeted(kStart, 1ms);
    EXPECT_LE(probe_for_a_minute(link, 80ms, 80ms), 4);
    EXPECT_EQ(link.round_trip(), 80ms);
}

TEST(WireRatio, FollowsTheRecentFrames) {
    WireRatio ratio;
    EXPECT_EQ(ratio.on_wire(1000), 1000U);
    for (int i = 0; i < 100; ++i) ratio.count(1 << 20, 1 << 18);
    EXPECT_EQ(ratio.on_wire(1000), 250U);
    for (int i = 0; i < 100; ++i) ratio.count(1 << 20, 1 << 20);
    EXPECT_EQ(ratio.on_wire(1000), 1000U);
}

}  // namespace
}  // namespace penumbra::cluster
