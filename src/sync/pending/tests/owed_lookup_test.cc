#include "sync/pending/owed_lookup.h"

#include <gtest/gtest.h>

#include "cql/types/scalars.h"
#include "cql/types/token.h"
#include "sync/tests/accepted.h"
#include "sync/tests/replaying.h"

namespace penumbra::sync {
namespace {

TEST(OwedLookup, WhichOrdersHaveRowsInCommon) {
    const auto key = cql::encode_int(7);
    const OwedResync partition{"ks", "t", key}, other_partition{"ks", "t", cql::encode_int(8)}, table{"ks", "t", {}},
        other_table{"ks", "u", {}};
    OwedResync row = partition, other_row = partition, serial = partition, around = table, elsewhere = table;
    row.clustering = {cql::encode_int(1)};
    other_row.clustering = {cql::encode_int(2)};
    serial.first_read = cql::Consistency::serial;
    around.range = TokenRange::of(cql::murmur3_token(key));
    elsewhere.range = TokenRange::of(cql::murmur3_token(other_partition.partition_key));
    for (const auto& one : {partition, row, other_row, serial, table, around}) {
        EXPECT_TRUE(have_common_rows(one, row));
        EXPECT_TRUE(have_common_rows(row, one));
    }
    for (const auto& one : {other_partition, other_table, elsewhere}) {
        EXPECT_FALSE(have_common_rows(one, row));
        EXPECT_FALSE(have_common_rows(row, one));
    }
    EXPECT_TRUE(have_common_rows(around, table));
    EXPECT_FALSE(have_common_rows(around, elsewhere));
}

class OwedLookupTest : public testing::Replaying {
  protected:
    bool owes_resync_of(int key) {
        return OwedLookup(*journal, 1).resync(routing::ScopeId(kScope), {"app", "rows", cql::encode_int(key)});
    }
    void owe_statement(AddsToLists adds_to_lists, int key) {
        Bytes payload;
        encode_owed_statement(testing::kAccepted, "app", {}, {{"app", "rows", cql::encode_int(key)}},
                              cql::encode_int(0), payload, adds_to_lists);
        loop.on([&] { journal->append(1, kScope, payload, [this](auto id) { journal->release(id.value()); }); });
    }
};

TEST_F(OwedLookupTest, RowsThatWillBeCompared) {
    EXPECT_FALSE(owes_resync_of(7));
    owe({"app", "rows", cql::encode_int(7)});
    owe_statement(AddsToLists::yes, 8);
    owe_statement(AddsToLists::no, 9);
    ASSERT_TRUE(loop.until([this] { return journal->owed(1, 10).size() == 3; }));
    EXPECT_TRUE(owes_resync_of(7));
    EXPECT_TRUE(owes_resync_of(8));
    EXPECT_FALSE(owes_resync_of(9)) << "a statement mends its own cells alone";
    EXPECT_FALSE(owes_resync_of(10));
}

}  // namespace
}  // namespace penumbra::sync
