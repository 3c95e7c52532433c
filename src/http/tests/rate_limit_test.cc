#include "http/rate_limit.h"

#include <gtest/gtest.h>

namespace penumbra::http {
namespace {

using namespace std::chrono_literals;

int taken(RateLimit& limit, const std::string& address, SteadyTime now, int asked) {
    int taken = 0;
    for (int i = 0; i < asked; ++i) taken += limit.take(address, now) ? 1 : 0;
    return taken;
}

TEST(RateLimit, EachAddressHasItsOwn) {
    RateLimit limit(10);
    const SteadyTime now(1h);
    EXPECT_EQ(taken(limit, "10.0.0.1", now, 100), 20);
    EXPECT_EQ(taken(limit, "10.0.0.2", now, 5), 5);
    EXPECT_EQ(taken(limit, "10.0.0.1", now + 500ms, 100), 5);
    EXPECT_EQ(taken(limit, "10.0.0.1", now + 1h, 100), 20) << "no more than two seconds' worth is saved";
}

TEST(RateLimit, StrangersDoNotTakeTheMemory) {
    RateLimit limit(10);
    const SteadyTime now(1h);
    int known = 0;
    for (int i = 0; i < 5000; ++i) known += limit.take(std::to_string(i), now) ? 1 : 0;
    EXPECT_EQ(known, 1024);
    EXPECT_TRUE(limit.take("7", now)) << "who was there goes on";
    EXPECT_TRUE(limit.take("new", now + 1s)) << "and the quiet ones are forgotten";
}

}  // namespace
}  // namespace penumbra::http
