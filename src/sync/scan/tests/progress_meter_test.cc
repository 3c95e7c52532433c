#include "sync/scan/progress_meter.h"

#include <gtest/gtest.h>

namespace penumbra::sync {
namespace {

TableProgress table_with(std::string name, std::uint64_t rows, std::optional<double> rows_left) {
    TableProgress table;
    table.table = std::move(name);
    table.rows = rows;
    table.rows_left = rows_left;
    return table;
}

TEST(ProgressMeter, TablesWeighByTheirRowsAndEachNeedsAnEstimate) {
    const SteadyTime start{Seconds(1000)};
    ProgressMeter meter;
    meter.update(start, false, {table_with("orders", 0, {}), table_with("notes", 0, 0)}, {});
    EXPECT_FALSE(meter.snapshot().share || meter.snapshot().seconds_left || meter.snapshot().rows_expected);
    meter.update(start + Seconds(10), false, {table_with("orders", 2000, 8000), table_with("notes", 0, 0)}, {});
    EXPECT_EQ(meter.snapshot().rows_expected, 10'000U);
    EXPECT_EQ(meter.snapshot().share, 0.2);
    EXPECT_EQ(meter.snapshot().seconds_left, 40);
}

TEST(ProgressMeter, SpeedFollowsTheLatestPace) {
    SteadyTime now{Seconds(1000)};
    ProgressMeter meter;
    std::uint64_t rows = 0;
    const auto run = [&](std::uint64_t per_second, bool is_paused) {
        for (int i = 0; i < 60; ++i, now += Seconds(1)) {
            rows += per_second;
            meter.update(now, is_paused, {table_with("orders", rows, 1e6)}, {{rows, 0}, {10 * rows, 0}});
        }
        return meter.snapshot();
    };
    EXPECT_NEAR(run(1000, false).bytes_per_second, 10'000, 10);
    EXPECT_NEAR(run(0, true).rows_per_second, 1000, 1) << "a pause is not slowness";
    EXPECT_NEAR(run(100, false).tables[0].rows_per_second, 100, 10);
}

}  // namespace
}  // namespace penumbra::sync
