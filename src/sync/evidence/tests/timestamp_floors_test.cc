#include "sync/evidence/timestamp_floors.h"

#include <gtest/gtest.h>

#include "base/tests/excess.h"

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

TEST_F(TimestampFloorsTest, ASwitchWaitsForASlowClockOnlyInTheFirstMinute) {
    using enum routing::Side;
    floors.add_stray(target, cql::Token(1), kNow - kSecond, kNow);
    floors.see(kNow - kSecond, kNow);
    EXPECT_EQ(floors.switch_delay(target, kNow, kNow), Seconds(0));
    floors.see(kNow - 15 * kSecond, kNow);
    EXPECT_EQ(floors.switch_delay(target, kNow, kNow), Seconds(14));
    EXPECT_EQ(floors.switch_delay(source, kNow, kNow), Seconds(0));
    EXPECT_EQ(floors.switch_delay(target, kNow - 55 * kSecond, kNow), Seconds(5));
    EXPECT_EQ(floors.switch_delay(target, kNow - 60 * kSecond, kNow), Seconds(0));
}

TEST_F(TimestampFloorsTest, OnlyRecentSkewCounts) {
    for (const auto seconds : {-7200, -30, -2, 1, 5, 7200}) floors.see(kNow + seconds * kSecond, kNow);
    EXPECT_EQ(floors.lead(kNow + 170 * kSecond), 5 * kSecond);
    EXPECT_EQ(floors.lead(kNow + 400 * kSecond), 0);
}

TEST_F(TimestampFloorsTest, TheNextProcessRecallsTheLeadAndTheStrays) {
    using routing::Side;
    const auto observations = std::make_shared<Observations>();
    const auto first = std::make_unique<TimestampFloors>(observations);
    first->see(kNow + kSecond / 2, kNow);
    EXPECT_EQ(observations->version(), 0U);
    for (std::int64_t i = 0; i < 100; ++i) {
        first->see(kNow + 20 * kSecond + i, kNow);
        first->add_stray(Side::target, cql::Token(i), kNow + i, kNow);
    }
    EXPECT_EQ(observations->version(), 1U);
    first->record_strays(1, kNow);
    const auto recorded = observations->version();
    first->add_stray(Side::target, cql::Token(100), kNow, kNow);
    first->record_strays(1, kNow);
    EXPECT_EQ(observations->version(), recorded);

    const auto next = std::make_unique<TimestampFloors>(observations);
    const auto now = kNow + 5 * kSecond;
    next->recall(now);
    EXPECT_EQ(next->lead(now), 21 * kSecond);
    EXPECT_TRUE(next->has_strays(Side::target, now));
    EXPECT_TRUE(next->is_below_stray(Side::target, cql::Token(99), kNow + 98, now));
    EXPECT_FALSE(next->is_below_stray(Side::target, cql::Token(99), kNow + 99, now));
    EXPECT_FALSE(next->is_below_stray(Side::target, cql::Token(500), kNow - kSecond, now));
    EXPECT_FALSE(next->has_strays(Side::source, now));

    const auto later = std::make_unique<TimestampFloors>(observations);
    later->recall(now + 600 * kSecond);
    EXPECT_EQ(later->lead(now + 600 * kSecond), 0);
    EXPECT_FALSE(later->has_strays(Side::target, now + 600 * kSecond));
}

TEST_F(TimestampFloorsTest, StraysThatAreNotRecordedCountForEveryPartition) {
    const Excess excess;
    using routing::Side;
    const auto observations = std::make_shared<Observations>();
    const auto first = std::make_unique<TimestampFloors>(observations);
    for (std::int64_t i = 0; i < 1000; ++i) first->add_stray(Side::target, cql::Token(i), kNow + i, kNow);
    first->record_strays(1, kNow);
    const auto next = std::make_unique<TimestampFloors>(observations);
    next->recall(kNow);
    for (std::int64_t i = 0; i < 1000; ++i)
        ASSERT_TRUE(next->is_below_stray(Side::target, cql::Token(i), kNow + i - 1, kNow)) << i;
    EXPECT_FALSE(next->is_below_stray(Side::target, cql::Token(5000), kNow + 800, kNow));
    EXPECT_EQ(excess.of(Capacity::recorded_strays), 744U);
}

}  // namespace
}  // namespace penumbra::sync
