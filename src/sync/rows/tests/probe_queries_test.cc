#include "sync/rows/probe_queries.h"

#include <algorithm>
#include <compare>
#include <numeric>

#include <gmock/gmock.h>

#include "cql/types/scalars.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

/// A page of ks.t (k, a DESC, b), whose partitions have three values of `a` and of `b`.
class ProbeQueries : public ::testing::Test {
  protected:
    void fill(int partitions) {
        for (int k = 0; k < partitions; ++k) {
            for (int row = 0; row < 9; ++row) {
                const auto partition = cql::encode_int(k);
                const RowKey key{cql::murmur3_token(partition),
                                 partition,
                                 false,
                                 {cql::encode_int(row / 3), cql::encode_int(row % 3)}};
                items.push_back({key, {}});
            }
        }
        std::ranges::sort(items,
                          [&](const auto& a, const auto& b) { return std::is_lt(shape->compare(a.key, b.key)); });
        for (auto& item : items) page.push_back({&item.key, &item.image});
    }
    /// Each query from its clustering bounds on.
    std::vector<std::string> bounds(const std::vector<std::size_t>& wanted) const {
        std::vector<std::string> texts;
        for (const auto& query : plan_probes(*shape, page, wanted, Expired::tombstones)) {
            constexpr std::string_view kRange =
                "SELECT k, a, b, s, TTL(v) FROM ks.t WHERE token(k) > ? AND token(k) <= ?";
            EXPECT_THAT(query.text, ::testing::StartsWith(kRange));
            auto& text =
                texts.emplace_back(query.text.substr(kRange.size(), query.text.find(" LIMIT") - kRange.size()));
            for (std::size_t i = 2; i < query.values.size(); ++i)
                text += " " + std::to_string(cql::decode_int(*query.values[i]).value());
        }
        return texts;
    }
    static ShapePtr mixed_shape() {
        using enum cql::ColumnKind;
        const auto integer = cql::scalar(cql::TypeKind::int_);
        cql::Table table;
        table.keyspace = "ks";
        table.name = "t";
        table.columns = {test::column("k", integer, partition_key, 0), test::column("a", integer, clustering, 0, true),
                         test::column("b", integer, clustering, 1), test::column("s", cql::set_of(integer), regular),
                         test::column("v", integer, regular)};
        return TableShape::make(table, table, {}, "").value();
    }

    ShapePtr shape = mixed_shape();
    std::vector<RowItem> items;
    std::vector<RowRef> page;
};

TEST_F(ProbeQueries, NoReadPassesTheEdgesOfThePage) {
    fill(4);
    std::vector<std::size_t> all(page.size());
    std::ranges::iota(all, std::size_t{0});
    EXPECT_THAT(bounds(all),
                ::testing::ElementsAre(" AND (a, b) >= (?, ?) AND (a, b) <= (?, ?) 2 0 2 2",
                                       " AND (a) >= (?) AND (a) <= (?) 0 1", "", " AND (a) >= (?) AND (a) <= (?) 1 2",
                                       " AND (a, b) >= (?, ?) AND (a, b) <= (?, ?) 0 0 0 2"));
}

TEST_F(ProbeQueries, NoReadMeetsAThousandTombstones) {
    fill(20);
    for (auto& item : items) item.image.cells.resize(9);
    std::vector<std::size_t> all(page.size());
    std::ranges::iota(all, std::size_t{0});
    std::size_t rows = 0;
    for (const auto& query : plan_probes(*shape, page, all, Expired::tombstones)) {
        EXPECT_LT(query.rows.size(), 100U);
        rows += query.rows.size();
    }
    EXPECT_EQ(rows, page.size());
}

TEST_F(ProbeQueries, RowsThatAreFarApartAreReadAlone) {
    fill(20);
    EXPECT_THAT(bounds({10, 170}), ::testing::ElementsAre(" AND (a, b) >= (?, ?) AND (a, b) <= (?, ?) 2 1 2 1",
                                                          " AND (a, b) >= (?, ?) AND (a, b) <= (?, ?) 0 2 0 2"));
}

}  // namespace
}  // namespace penumbra::sync
