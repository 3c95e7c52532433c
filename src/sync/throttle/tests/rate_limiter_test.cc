#include "sync/throttle/rate_limiter.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "runtime/gate.h"

namespace penumbra::sync {
namespace {

class RateLimiterTest : public ::testing::Test {
  protected:
    static Task<void> acquire(RateLimiterTest* self, std::uint64_t amount) {
        co_await self->limiter.acquire(amount, &self->stop);
        ++self->acquired;
    }
    void start(std::uint64_t amount) {
        loop.on([&] { gate.spawn(acquire(this, amount)); });
        loop.turn();
    }

    cluster::testing::Loop loop;
    Gate gate;
    RateLimiter limiter;
    StopSignal stop;
    int acquired = 0;
};

TEST_F(RateLimiterTest, APausedJobWaitsUntilItIsResumed) {
    limiter.set_paused(true);
    start(1);
    EXPECT_EQ(acquired, 0);
    limiter.set_paused(false);
    EXPECT_TRUE(loop.until([this] { return acquired == 1; }));
}

TEST_F(RateLimiterTest, ANewRateARefundAndAStopWakeThoseThatWait) {
    limiter.set_rate(1);
    start(100'000);  // more than a day
    start(100'000);
    EXPECT_EQ(acquired, 1);
    loop.on([this] { limiter.refund(100'000); });
    EXPECT_TRUE(loop.until([this] { return acquired == 2; }));
    start(1);
    loop.on([this] { stop.request(); });
    EXPECT_TRUE(loop.until([this] { return acquired == 3; }));
    stop = {};
    start(1);
    EXPECT_EQ(acquired, 3);
    limiter.set_rate(0);
    EXPECT_TRUE(loop.until([this] { return acquired == 4; }));
}

}  // namespace
}  // namespace penumbra::sync
