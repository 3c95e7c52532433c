#include "control/store/observation_rows.h"

#include <gtest/gtest.h>

namespace penumbra::control {
namespace {

TEST(ObservationRows, ManyFitIntoSmallRowsAndOneMoreChangesOneRow) {
    sync::Observations::Seen seen;
    const auto see = [&](std::uint32_t scope) {
        seen[{sync::Observation::Kind::unknown_ttl_on_target, "shop", "carts", {}, routing::ScopeId(scope)}] = 7;
    };
    Rows rows;
    for (std::uint32_t scope = 1; scope <= 8000; ++scope) see(scope);
    apply_changes(observation_changes(rows, seen), rows);
    for (const auto& [key, text] : rows) EXPECT_LT(text.size(), 512U << 10) << key;
    EXPECT_TRUE(observations_in(rows).value() == seen);
    see(8001);
    EXPECT_EQ(observation_changes(rows, seen).size(), 1U);
    seen.clear();
    see(1);
    apply_changes(observation_changes(rows, seen), rows);
    EXPECT_EQ(rows.size(), 1U);
    EXPECT_TRUE(observations_in(rows).value() == seen);
}

}  // namespace
}  // namespace penumbra::control
