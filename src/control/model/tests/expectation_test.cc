#include "control/model/expectation.h"

#include <gmock/gmock.h>

namespace penumbra::control {
namespace {

using routing::Phase;
using ::testing::HasSubstr;

/// Empty if the confirmation holds.
std::string conflict_between(const Situation& shown, const Situation& present) {
    const auto holds = check_expectation(Situations{{"acme", shown}}, "acme", present);
    return holds ? "" : holds.error().what;
}

TEST(Expectation, AScriptWithoutOneHasNoCondition) {
    EXPECT_TRUE(check_expectation(std::nullopt, "acme", {Phase::target_primary, FailoverVerdict::unknown}));
    EXPECT_EQ(conflict_between({}, {Phase::target_primary, FailoverVerdict::unknown, {{"copied"}}, 3}), "");
}

TEST(Expectation, DoesNotCoverAMigrationThatWasNotShown) {
    EXPECT_FALSE(check_expectation(Situations(), "acme", {}));
}

TEST(Expectation, HoldsForOnePhase) {
    EXPECT_EQ(conflict_between({Phase::shadow_async}, {Phase::shadow_async}), "");
    EXPECT_THAT(conflict_between({Phase::shadow_async}, {Phase::target_primary}),
                HasSubstr("it was in shadow_async, and is now in target_primary"));
}

TEST(Expectation, HoldsForAVerdictThatLosesNoMore) {
    using enum FailoverVerdict;
    EXPECT_EQ(conflict_between({.verdict = safe}, {.verdict = pending}), "");
    EXPECT_EQ(conflict_between({.verdict = unknown}, {.verdict = at_risk}), "");
    EXPECT_THAT(conflict_between({.verdict = pending}, {.verdict = at_risk}), HasSubstr("is now at_risk"));
    EXPECT_THAT(conflict_between({.verdict = at_risk}, {.verdict = unknown}), HasSubstr("is now unknown"));
}

TEST(Expectation, HoldsUntilAnotherGateClosesOrMoreWritesWouldBeDropped) {
    using Gates = std::set<std::string>;
    const Situation shown{.closed_gates = Gates{"copied", "verified"}, .writes = 2};
    EXPECT_EQ(conflict_between(shown, {.closed_gates = Gates{"copied"}, .writes = 1}), "");
    EXPECT_THAT(conflict_between(shown, {.closed_gates = Gates{"in_step"}}), HasSubstr("has closed: in_step"));
    EXPECT_THAT(conflict_between(shown, {.writes = 3}), HasSubstr("now has 3"));
}

}  // namespace
}  // namespace penumbra::control
