#include "cluster/described_options.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/lying_server.h"
#include "cql/types/scalars.h"

namespace penumbra::cluster {
namespace {

TEST(DescribedOptions, ATableGetsWhatSystemSchemaLacks) {
    cql::Schema schema;
    const auto any = cql::scalar(cql::TypeKind::text);
    schema.add_table({"system_schema", "tables", {{"cdc", any}, {"comment", any}}});
    cql::RowsBuilder rows("system", "describe");
    for (const auto* column : {"keyspace_name", "type", "name", "create_statement"})
        rows.add_column(column, cql::scalar(cql::TypeKind::text));
    const auto describe = [&](const char* name, const std::string& listed, const std::string& options) {
        schema.add_table({"shop", name});
        const auto create = "CREATE TABLE shop." + listed +
                            " (k int CHECK k > 0 PRIMARY KEY, \"M\" map<int, text> CHECK NOT NULL, check int, "
                            "v text CHECK REGEXP() = 'a,b' AND LENGTH() < 9) WITH " +
                            options;
        for (const auto& text : {std::string("shop"), std::string("table"), listed, create})
            rows.add(cql::encode_text(text));
    };
    describe("Accounts", "\"Accounts\"", "cdc = false AND transactional_mode = 'full' AND novel = {'a': 'b'};");
    describe("plain", "plain", "comment = 'transactional_mode = ''full'' or not' AND transactional_mode = 'off';");
    const auto whole = with_described_options(schema, testing::as_rows(rows)).value();
    EXPECT_EQ(whole->table("shop", "Accounts")->options,
              (cql::OptionValues{{"novel", "{'a': 'b'}"}, {"transactional_mode", "'full'"}}));
    EXPECT_TRUE(whole->table("shop", "plain")->options.empty());
    const std::map<std::string, std::string> constraints{
        {"k", "k > 0"}, {"M", "NOT NULL"}, {"v", "REGEXP() = 'a,b' AND LENGTH() < 9"}};
    EXPECT_EQ(whole->table("shop", "plain")->constraints, constraints);
}

}  // namespace
}  // namespace penumbra::cluster
