#include "proxy/mirror/effect_writes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "proxy/tests/support/planned_request.h"

namespace penumbra::proxy::testing {
namespace {

class EffectShares : public PlannedRequest {
  protected:
    using State = sync::Effect::State;

    /// The share of `scope` in a write for which both scopes get entries.
    EffectShare share(const std::string& text, ScopeId scope) {
        const auto& piece = plan(text).pieces.front();
        sync::Effect whole;
        append_effect_writes(piece, 1, whole.writes);
        return share_of(whole, {&piece, 1}, {kAcme, routing::kDefaultScope}, scope);
    }
};

TEST_F(EffectShares, EachScopeGetsTheStatementsOfItsTenants) {
    const auto batch = fmt::format(
        "BEGIN UNLOGGED BATCH {}; UPDATE app.rows SET v = 'x' WHERE tenant = 'zeta' AND id = 1; "
        "DELETE FROM app.rows WHERE tenant IN ('acme', 'zeta'); APPLY BATCH",
        kAcmeAppend);
    EXPECT_THAT(share(batch, kAcme).parts, ::testing::ElementsAre(0U, 2U));
    EXPECT_EQ(share(batch, kAcme).effect.state, State::unsent);
    EXPECT_THAT(share(batch, routing::kDefaultScope).parts, ::testing::ElementsAre(1U, 2U));
}

TEST_F(EffectShares, OnlyTheFirstScopeAppliesAnAppendOfSeveral) {
    for (const auto* tenants : {"IN ('acme', 'zeta')", "= unknown('x')"}) {
        const auto append = fmt::format("UPDATE app.rows SET tags = tags + ['t'] WHERE tenant {} AND id = 1", tenants);
        EXPECT_EQ(share(append, kAcme).effect.state, State::approximate) << tenants;
        EXPECT_EQ(share(append, routing::kDefaultScope).effect.state, State::in_doubt) << tenants;
    }
}

}  // namespace
}  // namespace penumbra::proxy::testing
