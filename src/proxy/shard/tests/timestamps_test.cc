#include "proxy/shard/timestamps.h"

#include <memory>

#include <gtest/gtest.h>

#include "proxy/shard/latest_timestamps.h"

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

TEST(Timestamps, ABallotIsLaterFromTheNextTickOfTheSlowestNode) {
    ManualClock clock;
    clock.set_wall(5'000'300);
    Timestamps timestamps(clock);
    timestamps.set_lead({Millis(0), Millis(-2)});
    EXPECT_EQ(timestamps.until_passed(5'000'000, Millis(1)), Micros(2700));
    EXPECT_EQ(timestamps.until_passed(5'000'000, Micros(1)), Micros(1701));
    EXPECT_LT(timestamps.until_passed(4'990'000, Millis(1)), Micros(0));
}

TEST(LatestTimestamps, AWriteCountsForItsPartitionAndPrimaryUnlessTheClockWasSetBack) {
    using routing::Side;
    constexpr std::int64_t kNow = 1'000'000'000;
    const auto latest = std::make_unique<LatestTimestamps>();
    latest->raise(Side::source, cql::Token(1), kNow);
    latest->raise(Side::source, cql::Token(1), kNow - 1);
    EXPECT_EQ(latest->of(Side::source, cql::Token(1), kNow), kNow);
    EXPECT_EQ(latest->of(Side::source, cql::Token(2), kNow), 0);
    EXPECT_EQ(latest->of(Side::target, cql::Token(1), kNow), 0);
    EXPECT_EQ(latest->of(Side::source, cql::Token(1), kNow - Timestamps::kMostAhead - 1), 0);
    latest->raise(Side::source, std::nullopt, kNow + 1);
    EXPECT_EQ(latest->of(Side::source, cql::Token(2), kNow), kNow + 1) << "that write may be of any partition";
}

}  // namespace
}  // namespace penumbra::proxy::testing
