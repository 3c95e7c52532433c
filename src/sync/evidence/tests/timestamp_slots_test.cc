#include "sync/evidence/timestamp_slots.h"

#include <memory>

#include <gtest/gtest.h>

namespace penumbra::sync {
namespace {

TEST(TimestampSlots, ATimestampCountsForANeighbourOnlyOnceItIsDisplaced) {
    constexpr std::int64_t kNow = 1'800'000'000'000'000;
    constexpr auto kSlots = static_cast<std::int64_t>(TimestampSlots::kSlots);
    const cql::Token first(5 - kSlots);
    const cql::Token second(5 + kSlots);
    const cql::Token third(5 + 2 * kSlots);
    const auto slots = std::make_unique<TimestampSlots>();
    slots->lift(first, kNow, kNow);
    slots->lift(first, kNow - 1, kNow);
    EXPECT_EQ(slots->of(first, kNow), kNow);
    EXPECT_EQ(slots->of(second, kNow), 0);

    slots->lift(second, kNow + 7, kNow);
    EXPECT_EQ(slots->of(first, kNow), kNow);
    EXPECT_EQ(slots->of(second, kNow), kNow + 7);
    EXPECT_EQ(slots->of(third, kNow), kNow);
    EXPECT_EQ(slots->of_slot(5, kNow), kNow + 7);

    slots->lift(third, kNow - 100, kNow);
    EXPECT_EQ(slots->of(second, kNow), kNow + 7) << "an older timestamp has displaced it";
}

}  // namespace
}  // namespace penumbra::sync
