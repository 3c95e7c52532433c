#include "cluster/masks.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/lying_server.h"
#include "cql/types/scalars.h"

namespace penumbra::cluster {
namespace {

using testing::as_rows;

cql::RowsBuilder rows_of(std::vector<std::string> columns, const std::vector<std::vector<std::string>>& rows) {
    cql::RowsBuilder out("ks", "t");
    for (auto& column : columns) out.add_column(std::move(column), cql::scalar(cql::TypeKind::text));
    for (const auto& row : rows) {
        for (const auto& cell : row) out.add(cql::encode_text(cell));
    }
    return out;
}

cql::Rows three_masks() {
    return as_rows(rows_of({"keyspace_name", "table_name", "column_name"},
                           {{"app", "people", "mail"}, {"app", "people", "phone"}, {"app", "orders", "card"}}));
}

MaskedColumns masked(const std::vector<std::vector<std::string>>& rights) {
    const auto listed = as_rows(rows_of({"role", "resource", "permission"}, rights));
    return masked_columns(three_masks(), &listed).value();
}

TEST(Masks, ARightOnWhatHoldsTheTableUnmasksIt) {
    const std::vector<std::string> reads{"svc", "<keyspace app>", "SELECT"};
    const MaskedColumns all{{{"app", "people"}, {"mail", "phone"}}, {{"app", "orders"}, {"card"}}};
    EXPECT_EQ(masked({reads}), all);
    EXPECT_EQ(masked({reads, {"group", "<table app.people>", "UNMASK"}}),
              (MaskedColumns{{{"app", "orders"}, {"card"}}}));
    for (const auto* resource : {"<all keyspaces>", "<keyspace app>", "<all tables in app>"})
        EXPECT_TRUE(masked({reads, {"svc", resource, "UNMASK"}}).empty()) << resource;
    EXPECT_EQ(masked({reads, {"svc", "<keyspace other>", "UNMASK"}}), all);
}

TEST(Masks, WithoutAnyRightNobodyIsAskedForOne) {
    EXPECT_TRUE(masked({}).empty()) << "a superuser, or no authorization at all";
}

TEST(Masks, UnknownRightsUnmaskNothing) {
    EXPECT_EQ(masked_columns(three_masks(), nullptr).value(), masked({{"svc", "<keyspace app>", "SELECT"}}));
}

}  // namespace
}  // namespace penumbra::cluster
