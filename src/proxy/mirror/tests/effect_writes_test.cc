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
        const sync::Effect whole{.writes = effect_writes({&piece, 1}, 1)};
        return share_of(whole, {&piece, 1}, {kAcme, routing::kDefaultScope}, scope);
    }
};

TEST_F(EffectShares, EachScopeGetsTheStatementsOfItsTenants) {
    const auto batch = fmt::format(
        "BEGIN UNLOGGED BATCH {}; UPDATE app.rows SET v = 'x' WHERE tenant = 'zeta' AND id = 1; "
        "DELETE FROM app.rows WHERE tenant IN ('acme', 'zeta'); APPLY BATCH",
        kAcmeAppend);
    EXPECT_THAT(share(batch, kAcme).positions, ::testing::ElementsAre(0U, 2U));
    EXPECT_EQ(share(batch, kAcme).effect.state, State::unsent);
    EXPECT_THAT(share(batch, routing::kDefaultScope).positions, ::testing::ElementsAre(1U, 3U));
}

TEST_F(EffectShares, OnlyTheFirstScopeAppliesAnAppendOfSeveral) {
    const std::string append = "UPDATE app.rows SET tags = tags + ['t'] WHERE tenant = unknown('x') AND id = 1";
    EXPECT_EQ(share(append, kAcme).effect.state, State::approximate);
    EXPECT_EQ(share(append, routing::kDefaultScope).effect.state, State::in_doubt);
}

TEST_F(EffectShares, EachListedPartitionHasAStatementOfItsOwn) {
    const auto own =
        share("UPDATE app.rows SET tags = tags + ['t'] WHERE tenant IN ('zeta', 'acme', 'acme') AND id = 1", kAcme);
    EXPECT_EQ(own.effect.state, State::unsent);
    ASSERT_EQ(own.effect.writes.size(), 1U);
    const auto& write = own.effect.writes.front();
    EXPECT_EQ(text_of(write.row.partition_key), "acme");
    const std::string frame(text_of(write.frame));
    EXPECT_THAT(frame, ::testing::AllOf(::testing::HasSubstr("acme"), ::testing::Not(::testing::HasSubstr("zeta"))));
}

TEST_F(EffectShares, AListedCounterIsAddedOnceAndOnlyInItsScope) {
    const auto own = share("UPDATE app.hits SET n = n + 1 WHERE tenant IN ('zeta', 'acme', 'acme')", kAcme);
    EXPECT_EQ(own.effect.state, State::unsent);
    ASSERT_EQ(own.effect.writes.size(), 1U);
    const auto& write = own.effect.writes.front();
    EXPECT_EQ(write.kind, sync::EffectWrite::Kind::counter);
    EXPECT_EQ(text_of(write.row.partition_key), "acme");
    EXPECT_THAT(std::string(text_of(write.frame)), ::testing::Not(::testing::HasSubstr("zeta")));
}

}  // namespace
}  // namespace penumbra::proxy::testing
