#include "sync/rows/view_shape.h"

#include <vector>

#include <gtest/gtest.h>

#include "cql/types/scalars.h"

namespace penumbra::sync {
namespace {

class ViewShapeTest : public ::testing::Test {
  protected:
    /// The first name is the partition key, and the next `clustered` ones are clustering columns.
    static ShapePtr shape_with(const std::vector<std::string>& names, int clustered) {
        cql::Table table;
        for (int at = 0; const auto& name : names) {
            const auto kind = at == 0           ? cql::ColumnKind::partition_key
                              : at <= clustered ? cql::ColumnKind::clustering
                                                : cql::ColumnKind::regular;
            const auto type = name == "idx_token" ? cql::TypeKind::bigint : cql::TypeKind::text;
            table.columns.push_back({name, cql::scalar(type), kind, at > clustered ? -1 : std::max(at - 1, 0)});
            ++at;
        }
        return TableShape::make(table, table, {}, {}).value();
    }
    static RowKey key_with(const char* partition, std::vector<Bytes> clustering) {
        return {cql::murmur3_token(cql::encode_text(partition)), cql::encode_text(partition), false,
                std::move(clustering)};
    }
    static RowImage user_with(const char* email) {
        return {.cells = {{.column = 0, .value = cql::encode_text(email)},
                          {.column = 1, .value = cql::encode_text("Ann")}}};
    }

    const ShapePtr users_ = shape_with({"tenant", "id", "email", "name"}, 1);
    const RowKey user_ = key_with("acme", {cql::encode_text("7")});
};

TEST_F(ViewShapeTest, ARowOfTheTableDecidesOneRowOfTheView) {
    const ViewShape shape(users_, shape_with({"email", "tenant", "id", "name"}, 2));
    const auto in_view = key_with("ann@", {cql::encode_text("acme"), cql::encode_text("7")});
    EXPECT_EQ(shape.key_in_view(user_, user_with("ann@")), in_view);
    EXPECT_EQ(shape.key_in_table(in_view), user_);
    const RowImage shown{.cells = {{.column = 0, .value = cql::encode_text("Ann")}}};
    EXPECT_EQ(shape.expected(in_view, user_with("ann@")), shown);
    EXPECT_FALSE(shape.expected(in_view, user_with("other@"))) << "the row has moved";
    EXPECT_FALSE(shape.expected(in_view, RowImage())) << "its key column is null";
    EXPECT_FALSE(shape.expected(in_view, std::nullopt));
    EXPECT_FALSE(shape.key_in_view(user_, user_with(""))) << "no partition has an empty key";
}

TEST_F(ViewShapeTest, AGlobalIndexOfScyllaHasTheTokenOfTheRow) {
    const ViewShape shape(users_, shape_with({"email", "idx_token", "tenant", "id"}, 3));
    const auto in_index =
        key_with("ann@", {cql::encode_bigint(user_.token.value()), cql::encode_text("acme"), cql::encode_text("7")});
    EXPECT_EQ(shape.key_in_view(user_, user_with("ann@")), in_index);
    EXPECT_EQ(shape.expected(in_index, user_with("ann@")), RowImage());
}

}  // namespace
}  // namespace penumbra::sync
