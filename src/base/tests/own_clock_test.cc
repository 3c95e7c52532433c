#include "base/own_clock.h"

#include <gtest/gtest.h>

namespace penumbra {
namespace {

TEST(OwnClock, IgnoresAStepOfTheHostUntilItsOffsetIsSet) {
    ManualClock host;
    OwnClock own(host);
    const auto began = host.wall_micros();
    EXPECT_EQ(own.wall_micros(), began);
    host.set_wall(began + 5'000'000);
    host.advance(Seconds(1));
    EXPECT_EQ(own.wall_micros(), began + 1'000'000);
    EXPECT_EQ(own.host_micros(), began + 6'000'000);
    own.set_offset(host_offset(own));
    EXPECT_EQ(own.wall_micros(), host.wall_micros());
}

}  // namespace
}  // namespace penumbra
