#include "control/checks/distance.h"

#include <gmock/gmock.h>

namespace penumbra::control {
namespace {

using ::testing::HasSubstr;

TEST(Distance, NearClustersCostNothing) {
    const Distance near{Micros(200), Micros(1500)};
    EXPECT_FALSE(near.is_far());
    EXPECT_THAT(near.describe(), HasSubstr("source 0.2 ms, target 1.5 ms; no phase"));
}

TEST(Distance, AFarTargetCostsFromShadowSyncOn) {
    const auto text = Distance{Millis(1), Millis(80)}.describe();
    EXPECT_THAT(text, HasSubstr("source_only and shadow_async: a request 1.0 ms"));
    EXPECT_THAT(text, HasSubstr("shadow_sync: a read 1.0 ms, a write 80 ms, a list or counter change 81 ms, a "
                                "conditional write up to 82 ms"));
    EXPECT_THAT(text, HasSubstr("target_primary: a read 80 ms, a write 80 ms, a list or counter change 81 ms, a "
                                "conditional write up to 161 ms"));
}

}  // namespace
}  // namespace penumbra::control
