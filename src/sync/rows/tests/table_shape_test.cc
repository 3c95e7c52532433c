#include "sync/rows/table_shape.h"

#include <gtest/gtest.h>

#include "cql/protocol/responses.h"
#include "cql/types/scalars.h"
#include "sync/rows/schema_check.h"
#include "sync/scan/table_scan.h"
#include "sync/tests/fake_session.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

/// k int primary key, v int
ShapePtr plain() {
    const auto integer = cql::scalar(cql::TypeKind::int_);
    cql::Table table;
    table.keyspace = "ks";
    table.name = "t";
    table.columns = {test::column("k", integer, cql::ColumnKind::partition_key, 0),
                     test::column("v", integer, cql::ColumnKind::regular)};
    return TableShape::make(table, table, {}, "").value();
}

/// One row of columns of that name, each with that value.
cql::Rows answer(const std::vector<std::string>& names, const cql::Cell& value) {
    cql::RowsBuilder rows("ks", "t");
    for (const auto& name : names) {
        const auto is_time = name.starts_with("writetime");
        rows.add_column(name, cql::scalar(is_time ? cql::TypeKind::bigint : cql::TypeKind::int_));
    }
    for (std::size_t i = 0; i < names.size(); ++i)
        rows.add(names[i].starts_with("writetime") || !value ? cql::CellView::null()
                                                             : cql::CellView(BytesView(*value)));
    Bytes frame;
    cql::encode_rows(frame, {}, rows.view());
    return cql::Rows::from(cql::view_frame(frame, cql::Direction::response).value()).value();
}

Status decode(const cql::Rows& rows) {
    std::vector<RowItem> items;
    TableShape::Decoder decoder(plain(), ElementTimes::hidden);
    return decoder.page(rows, 0, items);
}

TEST(TableShapeDecoder, TakesWhatWasAskedFor) {
    EXPECT_TRUE(decode(answer({"k", "v", "writetime(v)", "ttl(v)"}, cql::encode_int(7))));
}

TEST(TableShapeDecoder, DoesNotBelieveANodeThatAnswersSomethingElse) {
    const auto fewer = decode(answer({"value"}, cql::encode_int(7)));
    ASSERT_FALSE(fewer);
    EXPECT_EQ(fewer.error().code, Errc::malformed);
    EXPECT_EQ(fewer.error().what, "ks.t: the node returned 1 columns instead of 4");
    const auto others = decode(answer({"v", "k", "writetime(v)", "ttl(v)"}, cql::encode_int(7)));
    ASSERT_FALSE(others);
    EXPECT_EQ(others.error().what, "ks.t: the node did not return column k");
    const auto keyless = decode(answer({"k", "v", "writetime(v)", "ttl(v)"}, std::nullopt));
    ASSERT_FALSE(keyless);
    EXPECT_EQ(keyless.error().what, "ks.t: the node returned a row without a key");
}

TEST(TableShape, SkipsATenantThatIsNoValueOfTheColumn) {
    const auto table = test::wide_table();
    routing::Scope scope;
    scope.tenants = {"acme", "7"};
    scope.except.emplace_back().allow = {routing::TablePattern::parse("ks.other").value()};
    const auto shape = TableShape::make(table, table, scope, "k").value();
    EXPECT_TRUE(shape->selects_tenant(cql::encode_int(7)));
    EXPECT_FALSE(shape->selects_tenant(cql::encode_int(8)));
    EXPECT_EQ(TableScan::make(shape, scope.tenants, TokenSet(TokenRange{}), {}).value().progress(0).total, 1U);
    cql::Schema schema;
    schema.add_keyspace("ks", "");
    schema.add_table(table);
    EXPECT_TRUE(check_schema(schema, schema, scope, "k").empty());
}

TEST(TableShape, ATenantOutsideTheKeySelectsRowsByItsValue) {
    const auto table = plain()->table();
    routing::Scope scope;
    scope.tenants = {"7"};
    scope.splits_partitions = true;
    const auto shape = TableShape::make(table, table, scope, "v").value();
    EXPECT_TRUE(shape->shares_partitions());
    for (const int tenant : {7, 8}) {
        cql::RowsBuilder rows("ks", "t");
        for (const auto* name : {"k", "v"}) rows.add_column(name, cql::scalar(cql::TypeKind::int_));
        rows.add_column("writetime(v)", cql::scalar(cql::TypeKind::bigint));
        rows.add_column("ttl(v)", cql::scalar(cql::TypeKind::int_));
        for (const auto& value : {cql::encode_int(1), cql::encode_int(tenant), cql::encode_bigint(10)}) rows.add(value);
        rows.add(cql::CellView::null());
        std::vector<RowItem> items;
        ASSERT_TRUE(TableShape::Decoder(shape, ElementTimes::hidden).page(testing::answered(rows), 0, items));
        EXPECT_EQ(items.size(), tenant == 7 ? 1U : 0U);
    }
    auto without = table;
    without.columns.pop_back();
    EXPECT_EQ(TableShape::make(table, without, scope, "v").error().what,
              "ks.t: the other cluster has no tenant column v");
}

TEST(TableShapeDecoder, NamesACompactRowThatNoStatementCanSelect) {
    const auto integer = cql::scalar(cql::TypeKind::int_);
    auto table = plain()->table();
    table.columns.back() = test::column("c", integer, cql::ColumnKind::clustering, 0);
    table.columns.push_back(test::column("d", integer, cql::ColumnKind::clustering, 1));
    cql::RowsBuilder rows("ks", "t");
    for (const auto& column : table.columns) rows.add_column(column.name, integer);
    for (const int value : {1, 2}) rows.add(cql::encode_int(value));
    rows.add(cql::CellView::null());
    std::vector<RowItem> items;
    const auto decoded = TableShape::Decoder(TableShape::make(table, table, {}, "").value(), ElementTimes::hidden)
                             .page(testing::answered(rows), 0, items);
    ASSERT_FALSE(decoded);
    EXPECT_TRUE(decoded.error().what.starts_with("ks.t: the row k=1, c=2 has no value for d.")) << decoded.error().what;
}

}  // namespace
}  // namespace penumbra::sync
