#include "proxy/client/dropped_users.h"

#include <gtest/gtest.h>

#include "base/tests/excess.h"

namespace penumbra::proxy {
namespace {

TEST(DroppedUsers, OneThatAShardHasMissedIsCounted) {
    const Excess excess;
    DroppedUsers dropped;
    set_capacities({.dropped_users = 2});
    for (const auto* user : {"a", "b", "c"}) dropped.add(user);
    set_capacities({});
    std::uint64_t seen = 0;
    EXPECT_EQ(dropped.since(seen), (std::set<std::string>{"b", "c"}));
    EXPECT_EQ(seen, 3U);
    EXPECT_EQ(dropped.changed().version(), 3U);
    EXPECT_EQ(excess.of(Capacity::dropped_users), 1U);
}

}  // namespace
}  // namespace penumbra::proxy
