#include "proxy/shard/timestamps.h"

#include <gtest/gtest.h>

namespace penumbra::proxy::testing {
namespace {

TEST(ShardTimestamps, IncreaseWhileTheClockStandsOrGoesBack) {
    ManualClock clock;
    Timestamps timestamps(clock);
    const auto first = timestamps.next();
    EXPECT_EQ(first, clock.wall_micros());
    EXPECT_EQ(timestamps.next(), first + 1);
    clock.set_wall(first - 1000);
    EXPECT_EQ(timestamps.next(), first + 2);
    timestamps.set_lead({Millis(5), Millis(4)});
    EXPECT_EQ(timestamps.next(), first + 4000);
}

TEST(ShardTimestamps, FollowAClockThatIsSetBackByMoreThanAMinute) {
    ManualClock clock;
    Timestamps timestamps(clock);
    const auto first = timestamps.next();
    clock.set_wall(first - 59'000'000);
    EXPECT_EQ(timestamps.next(), first + 1);
    clock.set_wall(first - 61'000'000);
    EXPECT_EQ(timestamps.next(), clock.wall_micros());
    EXPECT_EQ(timestamps.next(), clock.wall_micros() + 1);
}

}  // namespace
}  // namespace penumbra::proxy::testing
