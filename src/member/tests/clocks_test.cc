#include "member/clocks.h"

#include <gtest/gtest.h>

namespace penumbra::member {
namespace {

constexpr fleet::MemberId kOne{1}, kOther{2};

constexpr SteadyTime kStart{Seconds(1000)};

SteadyTime at(int seconds) {
    return kStart + Seconds(seconds);
}
/// What a wall clock shows at that time.
Micros wall(int seconds, Millis ahead = Millis(0)) {
    return Seconds(1'700'000'000 + seconds) + ahead;
}

TEST(Clocks, TheFurthestCountsByItsQuickestMessage) {
    Clocks clocks;
    EXPECT_EQ(clocks.ahead(wall(0), at(0)), Nanos(0));
    clocks.heard(kOne, wall(0, Millis(-5)), at(0));
    EXPECT_EQ(clocks.ahead(wall(0), at(0)), Nanos(0));
    clocks.heard(kOther, wall(0, Millis(300)), at(0));
    clocks.heard(kOther, wall(1, Millis(120)), at(1));
    EXPECT_EQ(clocks.ahead(wall(1), at(1)), Millis(300));
}

TEST(Clocks, OneThatWasSetOrIsGoneIsForgotten) {
    Clocks clocks;
    clocks.heard(kOne, wall(0, Millis(300)), at(0));
    clocks.heard(kOne, wall(10, Millis(10)), at(10));
    EXPECT_EQ(clocks.ahead(wall(10), at(10)), Millis(10));
    EXPECT_EQ(clocks.ahead(wall(31), at(31)), Nanos(0));
}

TEST(Clocks, AStepThatAnotherProxyMadeFirstCountsOnce) {
    constexpr Millis kStep{2000};
    Clocks clocks;
    clocks.heard(kOne, wall(0, kStep), at(0));
    EXPECT_EQ(clocks.ahead(wall(0), at(0)), kStep);
    EXPECT_EQ(clocks.ahead(wall(1, kStep), at(1)), Nanos(0));
}

}  // namespace
}  // namespace penumbra::member
