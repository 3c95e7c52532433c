#include "fleet/record.h"

#include <gtest/gtest.h>

namespace penumbra::fleet {
namespace {

constexpr ScopeId kOne{1};
constexpr ScopeId kOther{2};

/// Both scopes are shadowed.
Record moving() {
    Record record;
    record.take_over(MemberId(7), false, {});
    for (const auto id : {kOne, kOther}) {
        record.forward(id);
        record.move(id, Phase::shadow_async);
    }
    return record;
}

TEST(RecordTest, ScopesAreTheSameWhileOnlyShadowedOnesMove) {
    const auto before = moving();
    auto now = before;
    EXPECT_TRUE(now.has_same_scopes_as(before));
    now.move(kOne, Phase::shadow_sync);
    now.move(kOther, Phase::source_only);
    EXPECT_TRUE(now.has_same_scopes_as(before));
}

TEST(RecordTest, AScopeThatBeginsToMoveMayHaveBeenEdited) {
    auto before = moving();
    before.move(kOne, Phase::source_only);
    auto now = before;
    now.forward(kOne);
    EXPECT_FALSE(now.has_same_scopes_as(before));
    before = now;
    now.move(kOne, Phase::shadow_async);
    EXPECT_FALSE(now.has_same_scopes_as(before));
}

TEST(RecordTest, AScopeThatWentBackUnseenMayHaveBeenEdited) {
    const auto before = moving();
    auto now = before;
    now.move(kOne, Phase::source_only);
    now.forward(kOne);
    now.move(kOne, Phase::shadow_async);
    EXPECT_FALSE(now.has_same_scopes_as(before));
    now.move(kOne, Phase::shadow_sync);
    now.move(kOne, Phase::target_primary);
    now.move(kOne, Phase::target_only);
    EXPECT_FALSE(now.has_same_scopes_as(before));
}

TEST(RecordTest, AnotherLeaderMayHaveEditedAll) {
    const auto before = moving();
    auto now = before;
    now.take_over(MemberId(8), true, {});
    EXPECT_FALSE(now.has_same_scopes_as(before));
}

TEST(RecordTest, OnlyAScopeThatHasNotMovedIsReleased) {
    auto record = moving();
    record.release(kOne);
    EXPECT_TRUE(record.scope(kOne).forwarded);
    record.move(kOther, Phase::source_only);
    record.forward(kOther);
    record.release(kOther);
    EXPECT_FALSE(record.scope(kOther).forwarded);
}

TEST(RecordTest, AwaitsOnlyTheScopesThatWereBeingWritten) {
    auto record = moving();
    record.take_over(MemberId(8), false, Scopes{kOne});
    EXPECT_TRUE(record.awaits(kOne, MemberId(7)));
    EXPECT_FALSE(record.awaits(kOther));
    record.take_over(MemberId(9), false, std::nullopt);
    EXPECT_TRUE(record.awaits(kOther, MemberId(8)));
}

TEST(RecordTest, AForkOffARestoredStoreIsNoSuccessorHoweverFarItGets) {
    auto snapshot = moving();
    snapshot.stamp(100);
    auto latest = snapshot;
    latest.move(kOne, Phase::target_only);
    latest.stamp(101);
    EXPECT_TRUE(latest.descends_from(snapshot));
    EXPECT_FALSE(snapshot.descends_from(latest));
    EXPECT_FALSE(Record().descends_from(latest));
    auto fork = snapshot;
    fork.take_over(MemberId(8), false, {});
    for (const auto phase : {Phase::shadow_sync, Phase::target_primary}) fork.move(kOther, phase);
    fork.stamp(500);
    EXPECT_TRUE(fork.descends_from(snapshot));
    EXPECT_FALSE(fork.descends_from(latest));
    ++fork.generation;
    EXPECT_TRUE(fork.descends_from(latest));
}

}  // namespace
}  // namespace penumbra::fleet
