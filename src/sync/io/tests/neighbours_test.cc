// Rows that stand beside one another are read by one request, and each is what a read of it alone would show.
#include "sync/io/neighbours.h"

#include <gtest/gtest.h>

#include "sync/tests/on_fake_table.h"

namespace penumbra::sync {
namespace {

class NeighboursTest : public testing::OnFakeTable {
  protected:
    using Key = std::pair<int, int>;

    /// The sizes of the rows' values; 0: there is no such row.
    std::vector<std::size_t> sizes(const std::vector<Key>& wanted) {
        std::vector<RowKey> keys;
        for (const auto& [k, c] : wanted) {
            const auto partition = cql::encode_int(k);
            keys.push_back({cql::murmur3_token(partition), partition, false, {cql::encode_int(c)}});
        }
        using Images = std::vector<std::optional<RowImage>>;
        auto from = requester();
        const auto read = loop.run<Result<Images>>(
            [&] { return read_neighbours(testing::FakeTable::shape(), &from, std::move(keys)); });
        EXPECT_TRUE(read) << read.error().what;
        std::vector<std::size_t> out;
        for (const auto& image : read.value()) out.push_back(image ? image->cells.at(0).value.size() : 0);
        return out;
    }
};

TEST_F(NeighboursTest, RowsOfOnePartitionAreOneRequest) {
    for (int c = 0; c < 20; ++c) table.row(7, c).size = 100 + static_cast<std::size_t>(c);
    table.row(7, 5).deleted = true;
    EXPECT_EQ(sizes({{7, 2}, {7, 3}, {7, 5}, {7, 9}}), (std::vector<std::size_t>{102, 103, 0, 109}));
    EXPECT_EQ(session.asked.size(), 1U);
}

TEST_F(NeighboursTest, OthersBetweenThemAreNotAllRead) {
    for (int c = 0; c < 2000; ++c) table.row(7, c).size = 1 + static_cast<std::size_t>(c);
    EXPECT_EQ(sizes({{7, 0}, {7, 1}, {7, 1000}, {7, 3000}}), (std::vector<std::size_t>{1, 2, 1001, 0}));
    EXPECT_EQ(session.asked.size(), 3U) << "those behind the first page";
    EXPECT_LT(table.largest_page, 2000U) << "of a thousand times as much";
}

TEST_F(NeighboursTest, LargeRowsBetweenThemAreReadInASmallPage) {
    constexpr std::size_t kLarge = 100'000;
    std::vector<Key> wanted;
    for (int c = 0; c < 400; ++c) {
        table.row(7, c).size = c % 4 == 1 ? 10 : kLarge;
        if (c % 4 == 1) wanted.emplace_back(7, c);
    }
    EXPECT_EQ(sizes(wanted), std::vector<std::size_t>(100, 10));
    EXPECT_LE(table.largest_page, 16 * kLarge);
}

TEST_F(NeighboursTest, PagesOfSmallRowsGrow) {
    std::vector<Key> wanted;
    for (int c = 0; c < 256; ++c) {
        table.row(7, c).size = 10;
        wanted.emplace_back(7, c);
    }
    EXPECT_EQ(sizes(wanted), std::vector<std::size_t>(256, 10));
    EXPECT_EQ(session.asked.size(), 3U);
}

TEST_F(NeighboursTest, DeletedRowsBetweenThemDoNotHideThem) {
    for (int c = 0; c < 300; ++c) table.row(7, c).deleted = c != 0 && c != 150 && c != 299;
    EXPECT_EQ(sizes({{7, 0}, {7, 150}, {7, 299}}), (std::vector<std::size_t>{10, 10, 10}));
}

TEST_F(NeighboursTest, RowsInNoOrderAreReadOneByOne) {
    for (int c = 0; c < 10; ++c) table.row(7, c).size = 1 + static_cast<std::size_t>(c);
    table.row(8, 1).size = 50;
    EXPECT_EQ(sizes({{7, 9}, {8, 1}, {7, 4}, {7, 0}}), (std::vector<std::size_t>{10, 50, 5, 1}));
    EXPECT_EQ(session.asked.size(), 4U);
}

}  // namespace
}  // namespace penumbra::sync
