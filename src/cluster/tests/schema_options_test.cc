#include "cluster/schema_options.h"

#include <gmock/gmock.h>

#include "cluster/tests/support/lying_server.h"
#include "cql/types/value.h"

namespace penumbra::cluster {
namespace {

using ::testing::ElementsAre;
using ::testing::Pair;

struct StoredCell {
    std::string column, type, literal;
};

cql::Rows row_with(const std::vector<StoredCell>& cells) {
    cql::RowsBuilder builder("system_schema", "t");
    for (const auto& cell : cells) builder.add_column(cell.column, cql::parse_type(cell.type, "", {}).value());
    for (const auto& cell : cells)
        builder.add(BytesView(cql::from_literal(*cql::parse_type(cell.type, "", {}).value(), cell.literal).value()));
    return testing::as_rows(builder);
}

TEST(SchemaOptions, ScyllasExtensionsBecomeOptions) {
    // {'enabled': 'true'} and 3600, as ScyllaDB 5.2 serializes them.
    const auto rows = row_with({{"table_name", "text", "'t'"},
                                {"comment", "text", "'it''s'"},
                                {"compression", "map<text, text>", "{}"},
                                {"read_repair_chance", "double", "0.0"},
                                {"extensions", "map<text, blob>",
                                 "{'cdc': 0x0100000007000000656e61626c65640400000074727565, 'novel': 0x01, "
                                 "'paxos_grace_seconds': 0x100e0000, 'tombstone_gc': 0x01000000ff000000}"}});
    cql::Table table;
    read_table_options(rows, rows[0], table);
    EXPECT_THAT(table.options,
                ElementsAre(Pair("cdc", "{'enabled': 'true'}"), Pair("comment", "'it''s'"),
                            Pair("compression", "{'sstable_compression': ''}"), Pair("paxos_grace_seconds", "3600")));
    EXPECT_TRUE(table.has_cdc_log);
    EXPECT_THAT(table.unknown, ElementsAre("the extension novel", "the extension tombstone_gc"));
}

TEST(SchemaOptions, EachEntryOfConfigsAndEachNewColumnIsAnOption) {
    const auto rows = row_with({{"keyspace_name", "text", "'k'"},
                                {"configs", "map<text, text>", "{'auto_repair_enabled': 'true', 'later': 'it''s'}"},
                                {"novel", "int", "7"}});
    const auto expected =
        ElementsAre(Pair("auto_repair_enabled", "true"), Pair("later", "'it''s'"), Pair("novel", "7"));
    cql::Table table;
    read_scylla_table_options(rows, rows[0], table);
    EXPECT_THAT(table.options, expected);
    cql::OptionValues of_keyspace;
    read_keyspace_options(rows, rows[0], of_keyspace);
    EXPECT_THAT(of_keyspace, expected);
}

TEST(SchemaOptions, AMaskGetsItsArgumentsBack) {
    const auto rows = row_with({{"function_keyspace", "text", "'system'"},
                                {"function_name", "text", "'mask_inner'"},
                                {"function_argument_types", "list<text>", "['int', 'int', 'text']"},
                                {"function_argument_values", "list<text>", "['1', '', '#']"},
                                {"function_argument_nulls", "list<boolean>", "[false, true, false]"}});
    EXPECT_EQ(read_mask(rows[0]).value(), "mask_inner(1, null, '#')");
}

TEST(SchemaOptions, RackListsReplaceTheirCounts) {
    const auto rows = row_with({{"replication", "map<text, text>", "{'class': 'N', 'eu': '2', 'us': '1'}"},
                                {"replication_v2", "map<text, text>", "{'eu:0': 'a', 'eu:1': 'b', 'us': '1'}"}});
    EXPECT_EQ(read_replication(rows[0]), "{'class': 'N', 'eu': ['a', 'b'], 'us': '1'}");
}

}  // namespace
}  // namespace penumbra::cluster
