#include "proxy/shard/partition_order.h"

#include <memory>

#include <gtest/gtest.h>

namespace penumbra::proxy::testing {
namespace {

TEST(PartitionFloor, FallsOnlyWhenTheClockWasSetFarBack) {
    constexpr std::int64_t kHour = 3'600'000'000;
    ManualClock clock;
    Shard shard("proxy", clock);
    const auto order = std::make_unique<PartitionOrder>();
    const cql::Token token(7);
    const auto now = clock.wall_micros();
    shard.run([&] {
        EXPECT_EQ(order->raise(token, now), now);
        EXPECT_EQ(order->raise(token, now - kHour), now + 1) << "an old ballot says nothing about the clock";
        clock.set_wall(now - 30'000'000);
        EXPECT_EQ(order->raise(token, clock.wall_micros()), now + 2);
        clock.set_wall(now - kHour);
        EXPECT_EQ(order->raise(token, now - 2 * kHour), now - kHour);
        EXPECT_EQ(order->floor(token), now - kHour);
        return true;
    });
}

}  // namespace
}  // namespace penumbra::proxy::testing
