// Rows come in order and all of them, whatever their size and whatever was deleted between them.
#include "sync/io/row_stream.h"

#include <gtest/gtest.h>

#include "sync/tests/on_fake_table.h"

namespace penumbra::sync {
namespace {

/// A node's response from system_views.max_partition_size.
Bytes largest_partition(std::int64_t mebibytes) {
    cql::RowsBuilder rows("system_views", "max_partition_size");
    rows.add_column("mebibytes", cql::scalar(cql::TypeKind::bigint));
    rows.add(cql::encode_bigint(mebibytes));
    Bytes frame;
    cql::encode_rows(frame, {}, rows.view());
    return frame;
}

class RowStreamTest : public testing::OnFakeTable {
  protected:
    using Key = std::pair<int, int>;

    static Task<Status> read_all(RowStream* stream, std::vector<RowItem>* rows) {
        for (;;) {
            auto filled = co_await stream->fill();
            CO_TRY(const bool more, std::move(filled));
            if (!more) co_return ok();
            while (stream->has_row()) rows->push_back(stream->take());
        }
    }
    /// All keys, which have to come in the order of the table and once each.
    std::set<Key> read(std::optional<int> partition = {}) {
        const auto shape = testing::FakeTable::shape();
        auto from = requester();
        std::vector<RowItem> rows;
        const auto done = loop.run<Status>([&] {
            stream.emplace(partition ? RowStream::over_partition(shape, from, cql::encode_int(*partition), 500)
                                     : RowStream::over_range(shape, from, {}, 500));
            return read_all(&*stream, &rows);
        });
        EXPECT_TRUE(done) << done.error().what;
        std::set<Key> keys;
        for (std::size_t i = 0; i < rows.size(); ++i) {
            EXPECT_TRUE(i == 0 || std::is_lt(shape->compare(rows[i - 1].key, rows[i].key))) << "row " << i;
            keys.emplace(cql::decode_int(rows[i].key.partition).value(),
                         cql::decode_int(rows[i].key.clustering[0]).value());
        }
        return keys;
    }

    std::optional<RowStream> stream;
};

TEST_F(RowStreamTest, LargeRowsAmongSmallOnesDoNotMakeALargePage) {
    constexpr std::size_t kLarge = 64 << 10;
    for (int k = 0; k < 500; ++k) table.row(k, 0);
    for (int c = 0; c < 400; ++c) table.row(77, c).size = kLarge;
    EXPECT_EQ(read().size(), 899U);
    EXPECT_LE(table.largest_page, 65 * kLarge) << "of 400 large rows";
    EXPECT_LT(session.asked.size(), 300U);
    table.largest_page = 0;
    EXPECT_EQ(read(77).size(), 400U);
    EXPECT_LE(table.largest_page, 16 * kLarge);
}

TEST_F(RowStreamTest, ManySmallRowsAreReadByTheHundred) {
    for (int k = 0; k < 20; ++k) {
        for (int c = 0; c < 50 * k; ++c) table.row(k, c);
    }
    EXPECT_EQ(read().size(), 9500U);
    EXPECT_LT(session.asked.size(), 100U);
}

TEST_F(RowStreamTest, SmallPartitionsAreReadOnceAndWithoutALimitForEach) {
    for (int k = 0; k < 2000; ++k) table.row(k, 0);
    EXPECT_EQ(read().size(), 2000U);
    EXPECT_LT(session.asked.size(), 40U);
    for (const auto& asked : session.asked) EXPECT_TRUE(asked.text.ends_with(" FROM ks.t")) << asked.text;
}

TEST_F(RowStreamTest, PagesAreWholeOnlyWhereAReplicaShowsSmallPartitions) {
    for (int k = 0; k < 4000; ++k) table.row(k, 0);
    session.replicas.nodes = {session.nodes[0], session.nodes[1]};
    const auto largest_request = [&](Bytes statistics) {
        session.reply = std::move(statistics);
        session.asked.clear();
        EXPECT_EQ(read().size(), 4000U);
        return std::ranges::max(session.asked, {}, &testing::FakeSession::Asked::page_size).page_size;
    };
    EXPECT_EQ(largest_request(largest_partition(8)), 500);
    EXPECT_EQ(session.sent_at.size(), 1U) << "questions";
    EXPECT_EQ(largest_request(largest_partition(9)), 64);
    EXPECT_EQ(largest_request(largest_partition(0)), 64) << "the table has no file";
    EXPECT_EQ(largest_request({}), 64) << "the node does not tell";
    session.replicas.nodes.clear();
    EXPECT_EQ(largest_request(largest_partition(1)), 64) << "the ring is not known";
}

TEST_F(RowStreamTest, RowsBehindALongRunOfDeletedOnesAreRead) {
    for (int k = 0; k < 100; ++k) table.row(k, 1);
    for (int c = 0; c < 1200; ++c) table.row(7, c).deleted = true;
    for (int c = 1200; c < 1220; ++c) table.row(7, c);
    table.row(7, 500).deleted = false;
    table.row(8, -3);
    const auto keys = read();
    EXPECT_EQ(keys.size(), 99U + 21 + 1);
    EXPECT_TRUE(keys.contains({7, 500}) && keys.contains({7, 1219}) && keys.contains({8, -3}));
    EXPECT_TRUE(stream->holes().empty());
    EXPECT_EQ(read(7).size(), 21U);
}

TEST_F(RowStreamTest, WhatCannotBeReadIsNamedAndPassedOver) {
    for (int k = 0; k < 100; ++k) table.row(k, 1);
    for (int c = 2; c < 10; ++c) table.row(7, c);
    table.row(7, 5).broken = true;
    const auto keys = read();
    EXPECT_EQ(keys.size(), 107U);
    ASSERT_EQ(stream->holes().size(), 1U);
    const auto& hole = stream->holes()[0];
    EXPECT_EQ(hole.partition, cql::encode_int(7));
    EXPECT_EQ(hole.why.what, "as the test said");
    EXPECT_TRUE(stream->has_hole_at(cql::murmur3_token(cql::encode_int(7))));
    EXPECT_FALSE(stream->has_hole_at(cql::murmur3_token(cql::encode_int(8))));
}

}  // namespace
}  // namespace penumbra::sync
