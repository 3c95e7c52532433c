#include "sync/rows/element_lookup.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/lying_server.h"
#include "cql/types/scalars.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

TEST(ElementLookup, TakesTimeTtlAndValueTogetherAndDropsWhatIsGone) {
    const auto shape = test::wide_shape();
    std::vector<CellImage> cells{{test::m, true, cql::encode_text("a"), cql::encode_int(1), std::nullopt, 0},
                                 {test::m, true, cql::encode_text("b"), cql::encode_int(2), std::nullopt, 0},
                                 {test::m, true, cql::encode_text("c"), cql::encode_int(3), std::nullopt, 0}};
    const std::vector<CellImage*> all{cells.data(), &cells[1], &cells[2]};
    const auto some = std::span(all).first(elements_per_lookup(all));
    const RowKey key{{}, cql::encode_int(1), false, {cql::encode_text("x")}};
    const auto lookup = plan_element_lookup(*shape, key, some);
    EXPECT_EQ(
        lookup.text,
        "SELECT WRITETIME(m[?]), TTL(m[?]), m[?], WRITETIME(m[?]), TTL(m[?]), m[?] FROM ks.t WHERE k = ? AND c = ? "
        "LIMIT 1");
    EXPECT_EQ(lookup.values.size(), 8U);

    cql::RowsBuilder answer("ks", "t");
    for (int i = 0; i < 6; ++i) answer.add_column(std::to_string(i), cql::scalar(cql::TypeKind::blob));
    for (const auto& cell : {cql::encode_bigint(77), cql::encode_int(60), cql::encode_int(9)})
        answer.add(BytesView(cell));
    for (int i = 0; i < 3; ++i) answer.add(cql::CellView::null());
    ASSERT_TRUE(take_element_lookup(*shape, cluster::testing::as_rows(answer), 1000, some));
    EXPECT_EQ(cells[0], (CellImage{test::m, true, cql::encode_text("a"), cql::encode_int(9), 77, 1060}));
    EXPECT_EQ(cells[1].expires, 1000);
}

}  // namespace
}  // namespace penumbra::sync
