#include "cluster/partition_pace.h"

#include <gtest/gtest.h>

namespace penumbra::cluster {
namespace {

TEST(PartitionPace, KeepsEachPartitionAtATenthOfTheLimit) {
    constexpr auto kNow = SteadyTime{} + Seconds(3600);
    cql::Table table;
    table.max_reads_per_second = 100;
    PartitionPace pace;
    const auto wait = [&](std::int64_t token, Nanos later = Nanos(0)) {
        return pace.reserve(table, cql::Token(token), kNow + later, Millis(250));
    };
    for (int i = 0; i <= 10; ++i) EXPECT_EQ(wait(1), Nanos(0));
    EXPECT_EQ(wait(1), Millis(100));
    EXPECT_EQ(wait(1), Millis(200));
    EXPECT_EQ(wait(1), std::nullopt);
    for (int other = 2; other < 1000; ++other) EXPECT_EQ(wait(other), Nanos(0));
    EXPECT_EQ(wait(1, Millis(200)), Millis(100));
    EXPECT_EQ(wait(1, Seconds(5)), Nanos(0));
}

}  // namespace
}  // namespace penumbra::cluster
