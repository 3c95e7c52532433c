#include "sync/pending/key_only_ends.h"

#include <gtest/gtest.h>

#include "base/tests/excess.h"

namespace penumbra::sync {
namespace {

class KeyOnlyEndsTest : public ::testing::Test {
  protected:
    static OwedResync row(Byte partition, Byte clustering, std::int64_t expires = 0) {
        OwedResync order{"ks", "locks", {partition}};
        order.clustering = {{clustering}};
        order.expires = expires;
        return order;
    }
    std::int64_t end_of(Byte partition, Byte clustering) const {
        RowKey key;
        key.partition = {partition};
        key.clustering = {{clustering}};
        return ends_.of("ks", "locks", key);
    }
    KeyOnlyEnds ends_{3};
};

constexpr std::optional<std::int64_t> kApplied = 7;
constexpr std::optional<std::int64_t> kUnknown;

TEST_F(KeyOnlyEndsTest, TheLastWriteOfARowSaysItsEnd) {
    ends_.add(row(1, 1, 100), kApplied, 10);
    ends_.add(row(1, 1, 50), kApplied, 11);
    EXPECT_EQ(end_of(1, 1), 50);
    EXPECT_EQ(end_of(1, 2), 0);
    EXPECT_EQ(end_of(2, 1), 0);
}

TEST_F(KeyOnlyEndsTest, AWriteThatPerhapsWasNotDoneSaysItOfANewRowOnly) {
    ends_.add(row(1, 1, 100), kApplied, 10);
    ends_.add(row(1, 1, 50), kUnknown, 11);
    ends_.add(row(1, 2, 60), kUnknown, 11);
    EXPECT_EQ(end_of(1, 1), 100);
    EXPECT_EQ(end_of(1, 2), 60);
    ends_.add(row(1, 1, 900), kUnknown, 800);
    EXPECT_EQ(end_of(1, 1), 900) << "the one before is long over";
}

TEST_F(KeyOnlyEndsTest, RowsThatWereWrittenOtherwiseHaveNone) {
    const auto fill = [this] {
        for (const Byte clustering : {1, 2}) ends_.add(row(1, clustering, 100), kApplied, 10);
        ends_.add(row(2, 1, 100), kApplied, 10);
    };
    fill();
    ends_.forget(row(1, 1));
    EXPECT_EQ(end_of(1, 1), 0);
    EXPECT_EQ(end_of(1, 2), 100);
    fill();
    ends_.forget({"ks", "locks", {1}});
    ends_.forget({"ks", "locks", {}});
    EXPECT_EQ(end_of(1, 2), 100) << "a statement about several rows may have spared it";
}

TEST_F(KeyOnlyEndsTest, RowsThatEndedMakeRoom) {
    const Excess excess;
    for (const Byte clustering : {1, 2, 3}) ends_.add(row(1, clustering, 100 * clustering), kApplied, 10);
    EXPECT_TRUE(ends_.add(row(1, 4, 0), kApplied, 20)) << "it has no TTL to lose";
    EXPECT_FALSE(ends_.add(row(1, 4, 500), kApplied, 20));
    EXPECT_EQ(end_of(1, 4), 0) << "full";
    ends_.add(row(1, 4, 500), kApplied, 180);
    EXPECT_EQ(end_of(1, 4), 500);
    EXPECT_EQ(end_of(1, 1), 0);
    EXPECT_EQ(end_of(1, 2), 200);
    EXPECT_EQ(excess.of(Capacity::row_marker_expiries), 2U);
}

TEST_F(KeyOnlyEndsTest, AnAppliedInsertIsUnsentUntilItsLatestFormIsSent) {
    const OwedResync table{"ks", "locks", {}};
    ends_.add(row(1, 1, 0), 7, 10);
    ends_.add(row(1, 2, 100), 8, 10);
    ends_.add(row(1, 3, 100), kUnknown, 10);
    const auto first = ends_.unsent(table);
    ASSERT_EQ(first.size(), 2U);
    ends_.add(row(1, 2, 200), 9, 11);
    ends_.mark_sent(table, first);
    const auto second = ends_.unsent(table);
    ASSERT_EQ(second.size(), 1U);
    EXPECT_EQ(second.front().expires, 200);
    EXPECT_TRUE(ends_.unsent({"ks", "other", {}}).empty());
    EXPECT_TRUE(ends_.has_unsent_ttls(199));
    EXPECT_FALSE(ends_.has_unsent_ttls(200));
    ends_.mark_sent(table, second);
    EXPECT_FALSE(ends_.has_unsent_ttls(11));
}

TEST_F(KeyOnlyEndsTest, LostTtlsCountForTheirScope) {
    const routing::ScopeId scope(1);
    ends_.lose(scope);
    ends_.lose(scope);
    EXPECT_EQ(ends_.lost(scope), 2U);
    EXPECT_EQ(ends_.lost(routing::ScopeId(2)), 0U);
    ends_.forget_losses(scope);
    EXPECT_EQ(ends_.lost(scope), 0U);
}

}  // namespace
}  // namespace penumbra::sync
