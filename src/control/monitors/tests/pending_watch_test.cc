#include "control/monitors/pending_watch.h"

#include <gtest/gtest.h>

namespace penumbra::control {
namespace {

constexpr std::int64_t kSecond = 1'000'000;

TEST(PendingWatch, TellsTheEndAsClearlyAsTheBeginning) {
    PendingWatch::Lag lag;
    const auto look = [&](std::uint64_t entries, std::uint64_t rejected, std::int64_t second) {
        const journal::Owed owed{entries, rejected, 100 * kSecond, entries > rejected ? 100 * kSecond : 0};
        return PendingWatch::judge(lag, routing::Side::target, owed, second * kSecond);
    };
    EXPECT_EQ(look(0, 0, 99), "");
    EXPECT_EQ(look(5, 0, 101), "") << "a shadow may be a little slower";
    EXPECT_EQ(look(700, 0, 106), "target is behind: 700 writes are pending and will be replayed");
    EXPECT_EQ(look(11204, 0, 200), "") << "once";
    EXPECT_EQ(look(4000, 1, 229), "");
    EXPECT_EQ(look(1, 1, 230), "target caught up after 2 min 10 s, 11204 writes");
    EXPECT_EQ(look(0, 0, 231), "");
}

TEST(PendingWatch, ALagEndsWhileWritesArePending) {
    PendingWatch::Lag lag;
    const auto look = [&](std::uint64_t entries, std::int64_t oldest, std::int64_t second) {
        const journal::Owed owed{entries, 0, oldest * kSecond, oldest * kSecond};
        return PendingWatch::judge(lag, routing::Side::target, owed, second * kSecond);
    };
    EXPECT_EQ(look(30, 90, 91), "");
    EXPECT_EQ(look(10, 100, 101), "");
    EXPECT_EQ(look(700, 100, 106), "target is behind: 700 writes are pending and will be replayed");
    EXPECT_EQ(look(300, 106, 110), "");
    EXPECT_EQ(look(20, 110, 112), "target caught up after 12 s, 680 writes");
    EXPECT_EQ(look(20, 112, 113), "");
    EXPECT_EQ(look(900, 200, 206), "target is behind: 900 writes are pending and will be replayed");
}

TEST(PendingWatch, AShortLagIsNotWorthALine) {
    PendingWatch::Lag lag;
    EXPECT_EQ(PendingWatch::judge(lag, routing::Side::source, {3, 0, kSecond, kSecond}, 2 * kSecond), "");
    EXPECT_EQ(PendingWatch::judge(lag, routing::Side::source, {}, 3 * kSecond), "");
    EXPECT_EQ(lag.since, 0);
}

TEST(PendingWatch, OneWriteIsNotSeveral) {
    PendingWatch::Lag lag;
    EXPECT_EQ(PendingWatch::judge(lag, routing::Side::source, {1, 0, kSecond, kSecond}, 7 * kSecond),
              "source is behind: 1 write is pending and will be replayed");
    EXPECT_EQ(PendingWatch::judge(lag, routing::Side::source, {}, 8 * kSecond), "source caught up after 7 s, 1 write");
}

TEST(PendingWatch, Durations) {
    EXPECT_EQ(how_long(Millis(12'400)), "12 s");
    EXPECT_EQ(how_long(Seconds(130)), "2 min 10 s");
    EXPECT_EQ(how_long(Seconds(11'100)), "3 h 5 min");
}

}  // namespace
}  // namespace penumbra::control
