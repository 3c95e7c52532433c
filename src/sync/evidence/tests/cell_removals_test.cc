#include "sync/evidence/cell_removals.h"

#include <gtest/gtest.h>

#include "base/tests/excess.h"
#include "cql/types/scalars.h"

namespace penumbra::sync {
namespace {

class CellRemovalsTest : public ::testing::Test {
  protected:
    static RowKey row(std::int32_t number) {
        RowKey key;
        key.partition = cql::encode_int(number);
        return key;
    }

    const routing::ScopeId scope{1};
    const CellRemovals::TableName table{"ks", "t"};
    CellRemovals removals{2};
};

TEST_F(CellRemovalsTest, ARowIsDueAtItsEarliestTime) {
    for (const auto due : {20, 10, 30}) removals.add_row(scope, table, row(1), due, due);
    removals.add_row(scope, table, row(2), 15, 15);
    EXPECT_EQ(removals.tables().at(0).row, 10);
    EXPECT_TRUE(removals.take_rows(scope, table, 9, 5).empty());
    EXPECT_EQ(removals.take_rows(scope, table, 100, 1), std::vector{row(1)});
    EXPECT_EQ(removals.take_rows(scope, table, 100, 5), std::vector{row(2)});
    EXPECT_TRUE(removals.tables().empty());
}

TEST_F(CellRemovalsTest, AScanIsDueWithTheFirstRowThatDoesNotFit) {
    const Excess excess;
    for (const auto number : {1, 2, 40, 30}) removals.add_row(scope, table, row(number), number, number);
    EXPECT_FALSE(removals.take_scan(table, 29));
    EXPECT_TRUE(removals.take_scan(table, 30));
    EXPECT_FALSE(removals.take_scan(table, 100));

    removals.forget_if([](auto, const auto&) { return true; });
    removals.add_row(scope, table, row(3), 1, 1);
    EXPECT_EQ(removals.tables().at(0).scan, std::nullopt) << "forgotten rows make room";
    EXPECT_GT(excess.of(Capacity::cell_removals), 0U);
}

TEST_F(CellRemovalsTest, RowsThatWaitForATtlLeaveRoomForTheOthers) {
    for (const auto number : {1, 2}) removals.add_row(scope, table, row(number), 3600, 0);
    removals.add_row(scope, table, row(3), 2, 0);
    EXPECT_EQ(removals.take_rows(scope, table, 2, 5), std::vector{row(3)});
    EXPECT_FALSE(removals.take_scan(table, 3599));
    EXPECT_TRUE(removals.take_scan(table, 3600));
}

}  // namespace
}  // namespace penumbra::sync
