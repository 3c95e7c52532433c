#include "proxy/shard/shadow_grace.h"

#include <gtest/gtest.h>

namespace penumbra::proxy {
namespace {

constexpr SteadyTime kNow{Seconds(1000)};

/// Writes that go to the journal while the shadow responds.
void race(ShadowGrace& grace, int writes, Nanos disk, Nanos shadow) {
    for (int i = 0; i < writes; ++i) {
        grace.appended(kNow - disk, kNow, disk < shadow);
        grace.shadow_responded(shadow);
    }
}

TEST(ShadowGraceTest, WritesWaitOnlyForAShadowThatIsFasterThanTheDisk) {
    ShadowGrace grace;
    EXPECT_EQ(grace.at(kNow), Nanos(0));
    race(grace, 200, Micros(500), Micros(100));
    EXPECT_EQ(std::chrono::round<Micros>(grace.at(kNow)), Micros(500));
    race(grace, 200, Micros(50), Micros(100));
    EXPECT_EQ(grace.at(kNow), Nanos(0));
}

TEST(ShadowGraceTest, AShadowThatStopsRespondingEndsTheWaitAfterAFewWrites) {
    ShadowGrace grace;
    race(grace, 200, Micros(500), Micros(100));
    for (int i = 0; i < 5; ++i) grace.appended(kNow - Micros(500), kNow, true);
    EXPECT_EQ(grace.at(kNow), Nanos(0));
}

TEST(ShadowGraceTest, AStalledDiskRaisesTheWaitToItsLimitUntilTheNextMeasurement) {
    ShadowGrace grace;
    race(grace, 200, Seconds(10), Micros(100));
    EXPECT_EQ(std::chrono::round<Micros>(grace.at(kNow)), ShadowGrace::kLongest);
    EXPECT_EQ(grace.at(kNow + ShadowGrace::kMeasureEvery), Nanos(0));
}

}  // namespace
}  // namespace penumbra::proxy
