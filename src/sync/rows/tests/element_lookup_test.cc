#include "sync/rows/element_lookup.h"

#include <algorithm>
#include <deque>

#include <gmock/gmock.h>

#include "cluster/tests/support/lying_server.h"
#include "cql/types/scalars.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

using ::testing::EndsWith;

/// Rows of ks.t, whose clustering column is descending, with entries in the map `m`.
class ElementLookups : public ::testing::Test {
  protected:
    RowItem& add(int k, const std::string& c, const std::vector<std::string>& keys) {
        auto& row = rows.emplace_back();
        row.key = {cql::murmur3_token(cql::encode_int(k)), cql::encode_int(k), false, {cql::encode_text(c)}};
        for (const auto& key : keys)
            row.image.cells.push_back({test::m, true, cql::encode_text(key), cql::encode_int(1), std::nullopt, 0});
        return row;
    }
    std::vector<ElementLookup> plan() {
        std::vector<RowElements> wanted;
        for (auto& row : rows) add_elements(row.key, row.image, wanted);
        std::ranges::stable_sort(
            wanted, [&](const auto& a, const auto& b) { return std::is_lt(shape->compare(*a.key, *b.key)); });
        return ElementLookup::plan(*shape, wanted);
    }
    /// The last page, with one row.
    static cql::Rows answer(const std::vector<cql::Cell>& cells) {
        cql::RowsBuilder page("ks", "t");
        for (std::size_t i = 0; i < cells.size(); ++i)
            page.add_column(std::to_string(i), cql::scalar(cql::TypeKind::blob));
        for (const auto& cell : cells) page.add(cql::view_of(cell));
        return cluster::testing::as_rows(page);
    }

    ShapePtr shape = test::wide_shape();
    std::deque<RowItem> rows;
};

TEST_F(ElementLookups, TimeTtlAndValueComeTogetherAndWhatIsGoneExpires) {
    const auto& cells = add(1, "x", {"a", "b"}).image.cells;
    auto lookup = plan().at(0);
    EXPECT_EQ(
        lookup.text(),
        "SELECT k, c, WRITETIME(m[?]), TTL(m[?]), m[?], WRITETIME(m[?]), TTL(m[?]), m[?] FROM ks.t WHERE k = ? AND "
        "c = ? LIMIT 1");
    EXPECT_EQ(lookup.values().size(), 8U);
    ASSERT_TRUE(lookup.take(answer({cql::encode_int(1),
                                    cql::encode_text("x"),
                                    cql::encode_bigint(77),
                                    cql::encode_int(60),
                                    cql::encode_int(9),
                                    {},
                                    {},
                                    {}}),
                            1000));
    EXPECT_EQ(cells[0], (CellImage{test::m, true, cql::encode_text("a"), cql::encode_int(9), 77, 1060}));
    EXPECT_EQ(cells[1].expires, 1000);
    EXPECT_TRUE(lookup.rest().empty());
}

TEST_F(ElementLookups, APageWithTheSameKeysTakesOneRequest) {
    for (int k = 0; k < 500; ++k) add(k, "x", {"a", "b", "c"});
    const auto lookups = plan();
    ASSERT_EQ(lookups.size(), 1U);
    EXPECT_THAT(lookups[0].text(), EndsWith("WHERE token(k) > ? AND token(k) <= ? BYPASS CACHE"));
}

TEST_F(ElementLookups, DistinctKeysShareRequests) {
    for (int c = 0; c < 500; ++c) add(1, std::to_string(c), {std::to_string(c)});
    const auto lookups = plan();
    ASSERT_EQ(lookups.size(), 2U);
    EXPECT_THAT(lookups[0].text(), EndsWith("WHERE k = ? AND c >= ? AND c <= ?"));
    EXPECT_EQ(lookups[0].values().back(), cql::encode_text("99"));
}

TEST_F(ElementLookups, OnlyAReadByItsKeyShowsThatARowIsGone) {
    const auto& came = add(1, "x", {"a"}).image.cells[0];
    const auto& absent = add(2, "x", {"a"}).image.cells[0];
    auto lookup = plan().at(0);
    ASSERT_TRUE(lookup.take(answer({cql::encode_int(1), cql::encode_text("x"), cql::encode_bigint(77), {}, {}}), 1000));
    EXPECT_EQ(came.written, 77);
    EXPECT_EQ(absent.expires, 0);
    auto rest = lookup.rest();
    ASSERT_EQ(rest.size(), 1U);
    ASSERT_TRUE(rest[0].take(cql::Rows(), 1000));
    EXPECT_EQ(absent.expires, 1000);
    EXPECT_TRUE(rest[0].rest().empty());
}

TEST_F(ElementLookups, StaticsAreNotReadThroughARowThatMayBeGone) {
    auto& statics = add(1, "", {"a"}).key;
    statics.is_static = true;
    statics.clustering.clear();
    add(1, "x", {"a"});
    const auto lookups = plan();
    ASSERT_EQ(lookups.size(), 2U);
    EXPECT_THAT(lookups[0].text(), EndsWith("WHERE k = ? LIMIT 1"));
}

}  // namespace
}  // namespace penumbra::sync
