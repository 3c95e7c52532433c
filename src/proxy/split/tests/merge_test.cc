#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cql/language/parser.h"
#include "cql/types/scalars.h"
#include "proxy/plan/mergeable.h"
#include "proxy/split/merge_cursor.h"
#include "proxy/split/merge_query.h"
#include "sync/tests/shapes.h"

namespace penumbra::proxy {

namespace {

class MergeQueryTest : public ::testing::Test {
  protected:
    MergeQuery query(std::string_view text) const { return MergeQuery::make(cql::parse(text), {}, table, "k").value(); }
    std::string_view obstacle(std::string_view text, std::string_view tenant = "k") const {
        return merge_obstacle(cql::parse(text), table, {}, tenant);
    }
    static MergeQuery::Key key(int k, std::string_view c) { return {cql::encode_int(k), cql::encode_text(c)}; }

    cql::Table table = sync::test::wide_table();
};

TEST_F(MergeQueryTest, SelectsTheKeyAndAppliesTheLimitItself) {
    const auto scan = query("SELECT v FROM t LIMIT 3");
    EXPECT_EQ(scan.text().text, "SELECT k, c, k, v FROM ks.t LIMIT 2147483647");
    EXPECT_EQ(scan.hidden_columns(), 3U);
    EXPECT_EQ(scan.limit(), 3U);
    EXPECT_EQ(query("SELECT count(*) FROM t LIMIT 3").limit(), UINT64_MAX);
}

TEST_F(MergeQueryTest, OrdersRowsAsOneClusterDoes) {
    const auto scan = query("SELECT * FROM t");
    EXPECT_TRUE(std::is_lt(scan.compare(key(5, "a"), key(1, "a")))) << "5 has the smaller token";
    EXPECT_TRUE(std::is_lt(scan.compare(key(1, "b"), key(1, "a")))) << "c is descending";
    EXPECT_TRUE(std::is_lt(query("SELECT * FROM t WHERE k IN (5, 1)").compare(key(1, "a"), key(5, "a"))));
    EXPECT_TRUE(std::is_lt(query("SELECT * FROM t WHERE k = 1 ORDER BY c ASC").compare(key(1, "a"), key(1, "b"))));
}

TEST_F(MergeQueryTest, NamesWhatCannotBeMerged) {
    EXPECT_EQ(obstacle("SELECT k, max(v) FROM t GROUP BY k"), "");
    EXPECT_EQ(obstacle("SELECT k, max(v) FROM t GROUP BY k", "c"), "GROUP BY");
    EXPECT_EQ(obstacle("SELECT max(v) FROM t"), "an aggregate other than count(*)");
    EXPECT_EQ(obstacle("SELECT count(*) FROM t PER PARTITION LIMIT 2"), "count(*) with PER PARTITION LIMIT");
    EXPECT_EQ(obstacle("SELECT * FROM t WHERE k IN (1, 2) ORDER BY c"), "ORDER BY over several partitions");
}

TEST(MergeCursor, RoundTripsAndRefusesEveryPrefix) {
    MergeCursor cursor;
    cursor.sides = {{{cql::encode_text("page"), false}, {{}, true}}};
    cursor.last_key = {{}, cql::encode_int(1)};
    cursor.rows = 12;
    cursor.epoch = 3;
    const auto state = cursor.encode();
    EXPECT_EQ(MergeCursor::decode(state).value(), cursor);
    for (std::size_t size = 0; size < state.size(); ++size)
        EXPECT_FALSE(MergeCursor::decode(BytesView(state).first(size))) << size;
}

}  // namespace

}  // namespace penumbra::proxy
