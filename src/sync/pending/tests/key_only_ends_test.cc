#include "sync/pending/key_only_ends.h"

#include <gtest/gtest.h>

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

using enum KeyOnlyEnds::Sure;

TEST_F(KeyOnlyEndsTest, TheLastWriteOfARowSaysItsEnd) {
    ends_.add(row(1, 1, 100), yes, 10);
    ends_.add(row(1, 1, 50), yes, 11);
    EXPECT_EQ(end_of(1, 1), 50);
    EXPECT_EQ(end_of(1, 2), 0);
    EXPECT_EQ(end_of(2, 1), 0);
}

TEST_F(KeyOnlyEndsTest, AWriteThatPerhapsWasNotDoneSaysItOfANewRowOnly) {
    ends_.add(row(1, 1, 100), yes, 10);
    ends_.add(row(1, 1, 50), no, 11);
    ends_.add(row(1, 2, 60), no, 11);
    EXPECT_EQ(end_of(1, 1), 100);
    EXPECT_EQ(end_of(1, 2), 60);
    ends_.add(row(1, 1, 900), no, 800);
    EXPECT_EQ(end_of(1, 1), 900) << "the one before is long over";
}

TEST_F(KeyOnlyEndsTest, RowsThatWereWrittenOtherwiseHaveNone) {
    const auto fill = [this] {
        for (const Byte clustering : {1, 2}) ends_.add(row(1, clustering, 100), yes, 10);
        ends_.add(row(2, 1, 100), yes, 10);
    };
    fill();
    ends_.forget(row(1, 1));
    EXPECT_EQ(end_of(1, 1), 0);
    EXPECT_EQ(end_of(1, 2), 100);
    fill();
    ends_.forget({"ks", "locks", {1}});
    EXPECT_EQ(end_of(1, 2), 0);
    EXPECT_EQ(end_of(2, 1), 100);
    ends_.forget({"ks", "other", {}});
    EXPECT_EQ(end_of(2, 1), 100);
    ends_.forget({"ks", "locks", {}});
    EXPECT_TRUE(ends_.is_empty());
}

TEST_F(KeyOnlyEndsTest, RowsThatEndedMakeRoom) {
    for (const Byte clustering : {1, 2, 3}) ends_.add(row(1, clustering, 100 * clustering), yes, 10);
    EXPECT_TRUE(ends_.add(row(1, 4, 0), yes, 20)) << "it has no TTL to lose";
    EXPECT_FALSE(ends_.add(row(1, 4, 500), yes, 20));
    EXPECT_EQ(end_of(1, 4), 0) << "full";
    ends_.add(row(1, 4, 500), yes, 180);
    EXPECT_EQ(end_of(1, 4), 500);
    EXPECT_EQ(end_of(1, 1), 0);
    EXPECT_EQ(end_of(1, 2), 200);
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
