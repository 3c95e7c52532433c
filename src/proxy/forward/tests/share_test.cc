#include "proxy/forward/share.h"

#include <gtest/gtest.h>

#include "base/tests/excess.h"

namespace penumbra::proxy {
namespace {

TEST(ShardShare, OnlyANewStatementPastTheCapacityMakesItForget) {
    const Excess excess;
    const SteadyTime now;
    ShardShare share;
    set_capacities({.shown_statements = 2});
    for (const std::uint64_t key : {1U, 2U, 2U}) share.note_shown(key, now);
    EXPECT_TRUE(share.was_shown(1, now));
    share.note_shown(3, now);
    set_capacities({});
    EXPECT_FALSE(share.was_shown(1, now));
    EXPECT_EQ(excess.of(Capacity::shown_statements), 1U);
}

}  // namespace
}  // namespace penumbra::proxy
