// The read at SERIAL that precedes the resync of a conditional write.
#include <gtest/gtest.h>

#include "sync/reconcile/resync.h"
#include "sync/tests/on_fake_table.h"

namespace penumbra::sync {
namespace {

class FinishConditional : public testing::OnFakeTable {
  protected:
    FinishConditional() { options.attempts = 1; }
    Status finish(std::vector<Bytes> clustering) {
        OwedResync rows{"ks", "t", cql::encode_int(1), cql::Consistency::serial};
        rows.clustering = std::move(clustering);
        NoTraffic traffic;
        RangeLock range_lock;
        Resync resync(Pair{session, session, traffic, range_lock}, options);
        return loop.run<Status>([&] { return resync.finish_conditional(testing::FakeTable::shape(), rows, *stop); });
    }
};

TEST_F(FinishConditional, OneRowStandsForAPartitionWithTooManyTombstones) {
    for (int c = 0; c < 200; ++c) table.row(1, c).deleted = true;
    for (const auto& clustering : {std::vector<Bytes>(), std::vector<Bytes>{cql::encode_int(7)}}) {
        session.asked.clear();
        const auto finished = finish(clustering);
        ASSERT_TRUE(finished) << finished.error().what;
        EXPECT_EQ(session.asked.back().consistency, cql::Consistency::serial);
        EXPECT_EQ(session.asked.back().values.size(), 2U);
    }
}

TEST_F(FinishConditional, ItFailsIfThatRowCannotBeReadEither) {
    table.row(1, 7).broken = true;
    EXPECT_FALSE(finish({cql::encode_int(7)}));
}

}  // namespace
}  // namespace penumbra::sync
