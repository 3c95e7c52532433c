#include "sync/throttle/loaded_rows.h"

#include <gtest/gtest.h>

namespace penumbra::sync {
namespace {

/// The limit after ten pages of rows that each take `per_row` to load.
double settled_limit(Nanos per_row, Nanos distance) {
    LoadedRows loaded;
    for (int page = 0; page < 10; ++page)
        loaded.measure(loaded.next_page(), distance + static_cast<int>(loaded.next_page()) * per_row);
    return static_cast<double>(loaded.limit());
}

TEST(LoadedRows, TheLimitIsWhatTheClusterLoadsInATenthOfASecond) {
    for (const Nanos distance : {Millis(0), Millis(80), Millis(300)}) {
        EXPECT_NEAR(settled_limit(Micros(20), distance), 5000, 50);
        EXPECT_NEAR(settled_limit(Millis(4), distance), 25, 1);
        EXPECT_EQ(settled_limit(Millis(50), distance), LoadedRows::kLeast);
    }
}

TEST(LoadedRows, AFewFastRowsAllowOnlySixteenTimesAsMany) {
    LoadedRows loaded;
    loaded.measure(16, Nanos(0));
    EXPECT_EQ(loaded.next_page(), 256U);
}

TEST(LoadedRows, ReadsThatDelayEachOtherAreNoDistance) {
    LoadedRows loaded;
    for (std::size_t beside = 1; beside < 16; ++beside) loaded.measure(1, Millis(200), beside);
    EXPECT_EQ(loaded.limit(), LoadedRows::kLeast);
}

TEST(LoadedRows, OnlyASlowReadLowersTheLimit) {
    LoadedRows loaded;
    loaded.measure(1, Nanos(0), 15);
    loaded.measure(2, Millis(50));
    EXPECT_EQ(loaded.limit(), 256U);
    loaded.measure(1, Millis(400), 255);
    EXPECT_EQ(loaded.limit(), 64U);
}

}  // namespace
}  // namespace penumbra::sync
