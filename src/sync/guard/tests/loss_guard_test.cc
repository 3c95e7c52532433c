#include "sync/guard/loss_guard.h"

#include <gtest/gtest.h>

namespace penumbra::sync {
namespace {

TEST(LossGuard, ARangeWithoutAQuorumHoldsBackOnlyItself) {
    constexpr auto kSource = routing::Side::source;
    const auto at = [](std::int64_t token) { return TokenRange::of(cql::Token(token)); };
    std::uint64_t changes = 0;
    LossGuard guard([&changes](routing::Side) { return changes; });
    guard.end_check(kSource, guard.begin_check(kSource), {{"one", TokenSet({cql::Token(0), cql::Token(100)})}});
    EXPECT_FALSE(guard.is_checked(kSource));
    EXPECT_FALSE(guard.is_checked(kSource, "one", at(50)));
    EXPECT_FALSE(guard.is_checked(kSource, "one", TokenRange()));
    EXPECT_TRUE(guard.is_checked(kSource, "one", at(101)));
    EXPECT_TRUE(guard.is_checked(kSource, "three", at(50)));
    ++changes;
    EXPECT_FALSE(guard.is_checked(kSource, "three", at(50))) << "a node has returned";
}

}  // namespace
}  // namespace penumbra::sync
