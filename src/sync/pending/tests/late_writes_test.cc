#include "sync/pending/late_writes.h"

#include <algorithm>

#include <gtest/gtest.h>

#include "cql/types/scalars.h"
#include "sync/rows/ring_slice.h"

namespace penumbra::sync {
namespace {

using namespace std::chrono_literals;

constexpr routing::ScopeId kScope(7), kOther(8);
constexpr SteadyTime kStart{Seconds(1000)};

LateWrites::Look look_at(std::int32_t key, routing::ScopeId scope = kScope, std::uint8_t stream = 1) {
    return {stream, scope, OwedResync{"app", "rows", cql::encode_int(key)}};
}
using enum LateWrites::Answered;

TEST(LateWrites, AreLookedAtOnceMoreAfterTheWindow) {
    LateWrites late(30s);
    EXPECT_EQ(late.uncertain_for(kScope, kStart), std::nullopt);
    late.expect(look_at(1), kStart);
    late.expect(look_at(2), kStart + 10s);
    EXPECT_EQ(late.uncertain_for(kScope, kStart + 10s), Nanos(30s));
    EXPECT_EQ(late.uncertain_for(kOther, kStart + 10s), std::nullopt);
    EXPECT_TRUE(late.due(1, kStart + 29s).empty());
    EXPECT_TRUE(late.due(0, kStart + 30s).empty()) << "of the other cluster";
    EXPECT_EQ(late.due(1, kStart + 30s), std::vector{look_at(1)});
    EXPECT_TRUE(late.due(1, kStart + 30s).empty()) << "it is owed by now";
    late.looked(look_at(1), all, kStart + 31s);
    EXPECT_EQ(late.uncertain_for(kScope, kStart + 31s), Nanos(9s));
    EXPECT_EQ(late.due(1, kStart + 40s), std::vector{look_at(2)});
    EXPECT_EQ(late.uncertain_for(kScope, kStart + 50s), Nanos(0)) << "a switch waits for the resync";
    EXPECT_EQ(late.uncertain_for(kScope, kStart + 70s), std::nullopt) << "for one window at most";
    late.looked(look_at(2), all, kStart + 50s);
    EXPECT_EQ(late.uncertain_for(kScope, kStart + 50s), std::nullopt);
}

TEST(LateWrites, AnEarlierOrderOfTheSameRowIsNotThatLook) {
    LateWrites late(30s);
    late.expect(look_at(1), kStart);
    late.looked(look_at(1), all, kStart + 1s);
    EXPECT_EQ(late.due(1, kStart + 30s), std::vector{look_at(1)});
    late.expect(look_at(1), kStart + 31s);
    late.looked(look_at(1), all, kStart + 32s);
    EXPECT_EQ(late.uncertain_for(kScope, kStart + 32s), Nanos(29s)) << "another write since";
}

TEST(LateWrites, AReplicaThatIsAwayIsWaitedForButNotForEver) {
    LateWrites late(30s);
    late.expect(look_at(1), kStart);
    auto now = kStart;
    int looks = 0;
    while (!late.due(1, now += 30s).empty()) {
        late.looked(look_at(1), not_all, now);
        ++looks;
    }
    EXPECT_EQ(looks, LateWrites::kPatience / Nanos(30s));
}

TEST(LateWrites, AnOrderThatNobodySpeaksOfAgainIsGivenUp) {
    LateWrites late(30s);
    late.expect(look_at(1), kStart);
    EXPECT_EQ(late.due(1, kStart + 30s).size(), 1U);
    late.due(1, kStart + LateWrites::kPatience + 30s);
    EXPECT_EQ(late.uncertain_for(kScope, kStart), std::nullopt);
}

TEST(LateWrites, PastTheirNumberSlicesStandForRows) {
    LateWrites late(30s);
    constexpr std::int32_t kMany = 2 * LateWrites::kMostRows;
    for (std::int32_t key = 0; key < kMany; ++key) late.expect(look_at(key), kStart);
    const auto due = late.due(1, kStart + 30s);
    EXPECT_LE(due.size(), LateWrites::kMostRows + kRingSlices);
    const auto ranges = std::ranges::count_if(due, [](const auto& one) { return one.order.range.has_value(); });
    EXPECT_EQ(static_cast<std::size_t>(ranges), due.size() - LateWrites::kMostRows);
    EXPECT_GT(ranges, 0);
}

TEST(LateWrites, AreForgottenWithTheirScope) {
    LateWrites late(30s);
    late.expect(look_at(1), kStart);
    late.expect(look_at(1, kOther), kStart);
    late.forget(kScope);
    EXPECT_EQ(late.uncertain_for(kScope, kStart), std::nullopt);
    EXPECT_EQ(late.uncertain_for(kOther, kStart), Nanos(30s));
}

}  // namespace
}  // namespace penumbra::sync
