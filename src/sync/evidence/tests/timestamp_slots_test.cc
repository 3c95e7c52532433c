#include "sync/evidence/timestamp_slots.h"

#include <memory>

#include <gtest/gtest.h>

#include "base/tests/excess.h"

namespace penumbra::sync {
namespace {

TEST(TimestampSlots, ATimestampCountsForANeighbourOnlyOnceItIsDisplaced) {
    constexpr std::int64_t kNow = 1'800'000'000'000'000;
    constexpr auto kSlots = static_cast<std::int64_t>(TimestampSlots::kSlots);
    const cql::Token first(5 - kSlots);
    const cql::Token second(5 + kSlots);
    const cql::Token third(5 + 2 * kSlots);
    const auto slots = std::make_unique<TimestampSlots>();
    const auto latest_is = [&](cql::Token token, std::int64_t timestamp) {
        return slots->of(token, kNow) == timestamp && slots->reaches(token, timestamp, kNow) &&
               !slots->reaches(token, timestamp + 1, kNow);
    };
    const Excess excess;
    slots->lift(first, kNow, kNow);
    slots->lift(first, kNow - 1, kNow);
    EXPECT_TRUE(latest_is(first, kNow));
    EXPECT_FALSE(slots->reaches(second, 0, kNow));
    EXPECT_EQ(excess.of(Capacity::timestamp_slots), 0U);

    slots->lift(second, kNow + 7, kNow);
    EXPECT_TRUE(latest_is(first, kNow));
    EXPECT_TRUE(latest_is(second, kNow + 7));
    EXPECT_TRUE(latest_is(third, kNow));
    EXPECT_EQ(slots->of_slot(5, kNow), kNow + 7);
    EXPECT_EQ(excess.of(Capacity::timestamp_slots), 2U) << "the answers for the first and the third";

    slots->lift(third, kNow - 100, kNow);
    EXPECT_TRUE(latest_is(second, kNow + 7)) << "an older timestamp has displaced it";
}

}  // namespace
}  // namespace penumbra::sync
