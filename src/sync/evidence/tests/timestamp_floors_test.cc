#include "sync/evidence/timestamp_floors.h"

#include <gtest/gtest.h>

namespace penumbra::sync {
namespace {

class TimestampFloorsTest : public ::testing::Test {
  protected:
    static constexpr std::int64_t kSecond = 1'000'000, kNow = 1'800'000'000 * kSecond;

    bool is_below(std::int64_t token, std::int64_t timestamp, std::int64_t now = kNow) const {
        return floors.is_below(cql::Token(token), timestamp, kNow - 100 * kSecond, now);
    }

    TimestampFloors floors;
};

TEST_F(TimestampFloorsTest, AFloorIsOfItsPartitionAndNeverFalls) {
    floors.raise(cql::Token(1), kNow, kNow);
    floors.raise(cql::Token(1), kNow - kSecond, kNow);
    EXPECT_TRUE(is_below(1, kNow));
    EXPECT_FALSE(is_below(1, kNow + 1));
    EXPECT_FALSE(is_below(2, kNow));
    floors.raise(std::nullopt, kNow, kNow);
    EXPECT_TRUE(is_below(2, kNow));
}

TEST_F(TimestampFloorsTest, AFloorOfAClockThatWasSetBackDoesNotCount) {
    floors.raise(cql::Token(1), kNow + 3600 * kSecond, kNow + 3600 * kSecond);
    EXPECT_FALSE(is_below(1, kNow));
    floors.raise(cql::Token(1), kNow, kNow);
    EXPECT_TRUE(is_below(1, kNow));
}

TEST_F(TimestampFloorsTest, UnknownFloorsReachAsFarAsTheFastestClient) {
    floors.begin(kNow);
    EXPECT_TRUE(is_below(1, kNow - 1));
    EXPECT_FALSE(is_below(1, kNow + 19 * kSecond));
    floors.see(kNow + 20 * kSecond, kNow);
    EXPECT_TRUE(is_below(1, kNow + 19 * kSecond));
}

TEST_F(TimestampFloorsTest, AStrayTimestampStopsOnlyWrongClocksOnItsCluster) {
    using enum routing::Side;
    floors.add_stray(target, cql::Token(1), kNow, kNow);
    floors.add_stray(target, cql::Token(2), kNow + 3600 * kSecond, kNow);
    EXPECT_TRUE(floors.is_below_stray(target, cql::Token(1), kNow - 1, kNow));
    EXPECT_FALSE(floors.is_below_stray(target, cql::Token(1), kNow, kNow));
    EXPECT_FALSE(floors.is_below_stray(target, cql::Token(1), kNow - 3600 * kSecond, kNow));
    EXPECT_FALSE(floors.is_below_stray(target, cql::Token(2), kNow - 1, kNow));
    EXPECT_FALSE(floors.is_below_stray(source, cql::Token(1), kNow - 1, kNow));
    EXPECT_TRUE(floors.has_strays(target, kNow + 59 * kSecond));
    EXPECT_FALSE(floors.has_strays(target, kNow + 61 * kSecond));
}

TEST_F(TimestampFloorsTest, OnlyRecentSkewCounts) {
    for (const auto seconds : {-7200, -30, -2, 1, 5, 7200}) floors.see(kNow + seconds * kSecond, kNow);
    EXPECT_EQ(floors.lead(kNow + 170 * kSecond), 5 * kSecond);
    EXPECT_EQ(floors.lead(kNow + 400 * kSecond), 0);
}

}  // namespace
}  // namespace penumbra::sync
