#include "cluster/described_options.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/lying_server.h"
#include "cql/types/scalars.h"

namespace penumbra::cluster {
namespace {

TEST(DescribedOptions, OnlyATableWithAccordGetsTheOption) {
    cql::Schema schema;
    cql::RowsBuilder rows("system", "describe");
    for (const auto* column : {"keyspace_name", "type", "name", "create_statement"})
        rows.add_column(column, cql::scalar(cql::TypeKind::text));
    const auto describe = [&](const char* name, const std::string& listed, const std::string& options) {
        schema.add_table({"shop", name});
        const auto create = "CREATE TABLE shop." + listed + " (k int PRIMARY KEY, v int CHECK v > 0) WITH " + options;
        for (const auto& text : {std::string("shop"), std::string("table"), listed, create})
            rows.add(cql::encode_text(text));
    };
    describe("Accounts", "\"Accounts\"", "cdc = false AND transactional_mode = 'full';");
    describe("plain", "plain", "comment = 'transactional_mode = ''full'' or not' AND transactional_mode = 'off';");
    const auto whole = with_described_options(schema, testing::as_rows(rows)).value();
    EXPECT_EQ(whole->table("shop", "Accounts")->options, (cql::OptionValues{{"transactional_mode", "'full'"}}));
    EXPECT_TRUE(whole->table("shop", "plain")->options.empty());
}

}  // namespace
}  // namespace penumbra::cluster
