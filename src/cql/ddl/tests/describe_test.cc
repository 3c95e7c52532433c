#include "cql/ddl/describe.h"

#include <gtest/gtest.h>

namespace penumbra::cql::ddl {
namespace {

using Texts = std::vector<std::string>;

const auto kInt = scalar(TypeKind::int_);
const auto kText = scalar(TypeKind::text);

/// ks.t with all that a table may have, its view, its type of types, a function and an aggregate.
Schema full() {
    Schema schema;
    schema.add_keyspace("ks", "{'class': 'SimpleStrategy', 'replication_factor': '1'}");
    schema.add_keyspace("system", "{'class': 'LocalStrategy'}");
    const auto inner = udt_of("ks", "zip", {{"code", kText}});
    const auto outer = udt_of("ks", "addr", {{"street", kText}, {"zip", freeze(inner)}});
    schema.add_udt(inner);
    schema.add_udt(outer);
    Table table;
    table.keyspace = "ks";
    table.name = "t";
    table.default_ttl = 20;
    table.options = {{"comment", "'it''s'"}, {"default_time_to_live", "20"}};
    table.columns = {{"k", kInt, ColumnKind::partition_key, 0},
                     {"c", kInt, ColumnKind::clustering, 0, true},
                     {"s", kText, ColumnKind::static_},
                     {"Home", freeze(outer)},
                     {"m", map_of(kInt, kText)}};
    table.indexes = {{"by_home", "Home", "", {{"target", "\"Home\""}}},
                     {"m_keys", "keys(m)", "", {{"target", "keys(m)"}}},
                     {"sai",
                      "s",
                      "StorageAttachedIndex",
                      {{"target", "s"}, {"class_name", "StorageAttachedIndex"}, {"case_sensitive", "false"}}}};
    schema.add_table(table);
    Table view;
    view.keyspace = "ks";
    view.name = "by_c";
    view.is_view = true;
    view.base = "t";
    view.where_clause = "c IS NOT NULL AND k IS NOT NULL";
    view.columns = {{"c", kInt, ColumnKind::partition_key, 0}, {"k", kInt, ColumnKind::clustering, 0}};
    schema.add_table(view);
    return schema;
}

TEST(Describe, GivesEverythingInAnOrderInWhichItCanBeMade) {
    SchemaDetails details;
    details.functions = {{{"ks", "f(int)"}, "CREATE FUNCTION ks.f …"},
                         {{"other", "g(int)"}, "CREATE FUNCTION other.g …"}};
    const Texts wanted{
        "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': '1'}",
        "CREATE TYPE ks.zip (code text)",
        "CREATE TYPE ks.addr (street text, zip frozen<zip>)",
        ("CREATE TABLE ks.t (k int, c int, s text static, \"Home\" frozen<addr>, m map<int, text>, "
         "PRIMARY KEY ((k), c)) "
         "WITH CLUSTERING ORDER BY (c DESC) AND comment = 'it''s' AND default_time_to_live = 20"),
        "CREATE INDEX by_home ON ks.t (\"Home\")",
        "CREATE INDEX m_keys ON ks.t (keys(m))",
        "CREATE CUSTOM INDEX sai ON ks.t (s) USING 'StorageAttachedIndex' WITH OPTIONS = {'case_sensitive': 'false'}",
        "CREATE FUNCTION ks.f …",
        ("CREATE MATERIALIZED VIEW ks.by_c AS SELECT c, k FROM ks.t WHERE c IS NOT NULL AND k IS NOT NULL PRIMARY KEY "
         "((c), k) WITH CLUSTERING ORDER BY (k ASC)"),
    };
    EXPECT_EQ(missing_statements(full(), {}, {"ks"}, details), wanted);
    EXPECT_EQ(missing_statements(full(), full(), {"ks"}, {}), Texts{});
}

TEST(Describe, GivesATableThatIsThereOnlyWhatItLacks) {
    auto there = full();
    auto table = *there.table("ks", "t");
    table.default_ttl = 0;
    std::erase_if(table.columns, [](const auto& column) { return column.name == "s"; });
    table.indexes.resize(1);
    table.indexes[0].name = "called_otherwise";
    table.indexes.push_back({"x", "s", "", {}});
    there.add_table(table);
    there.add_udt(udt_of("ks", "zip", {}));
    const Texts wanted{"ALTER TYPE ks.zip ADD code text", "ALTER TABLE ks.t ADD s text static",
                       "ALTER TABLE ks.t WITH default_time_to_live = 20", "CREATE INDEX m_keys ON ks.t (keys(m))"};
    EXPECT_EQ(missing_statements(full(), there, {"ks"}, {}), wanted);
}

}  // namespace
}  // namespace penumbra::cql::ddl
