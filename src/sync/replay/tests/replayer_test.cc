// What the replayer decides without asking a cluster; live_test.cc has the rest.
#include "sync/replay/replayer.h"

#include <gtest/gtest.h>

#include "cql/types/scalars.h"
#include "sync/tests/replaying.h"

namespace penumbra::sync {
namespace {

using ReplayerTest = testing::Replaying;

/// A crash offers orders once more that were carried out before a switch: by now their cluster is the primary, and has
/// what the other one has not.
TEST_F(ReplayerTest, AnOrderOfAPhaseThatIsOverIsTurnedRound) {
    both_have(testing::schema_with({"v"}));
    enter(routing::Phase::target_primary);
    start();
    const OwedResync order{"app", "rows", cql::encode_int(3)};
    owe(order);
    ASSERT_TRUE(loop.until([this] { return paid(); }));
    const auto turned = journal->owed(0, 10);
    ASSERT_EQ(turned.size(), 1U);
    EXPECT_EQ(std::get<OwedResync>(decode_owed(journal->read(turned[0].id).value()).value()), order);
    EXPECT_TRUE(source.asked.empty() && target.asked.empty());
}

TEST_F(ReplayerTest, AReversedRangeStandsForNoLaterWrite) {
    both_have(testing::schema_with({"v"}));
    enter(routing::Phase::target_primary);
    start();
    for (const std::size_t reversed : {1, 2}) {
        bool is_durable = false;
        loop.on([&] {
            orders->order(1, routing::ScopeId(kScope), "app", "rows", std::nullopt,
                          [&is_durable](const Status& stored) { is_durable = stored.has_value(); });
        });
        ASSERT_TRUE(loop.until([&] { return is_durable && paid(); }));
        EXPECT_EQ(journal->owed_of(0, kScope).entries, reversed);
    }
}

}  // namespace
}  // namespace penumbra::sync
