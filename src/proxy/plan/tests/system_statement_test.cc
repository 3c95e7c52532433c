#include "proxy/plan/system_statement.h"

#include <gtest/gtest.h>

#include "cql/language/parser.h"
#include "proxy/plan/plan.h"

namespace penumbra::proxy {
namespace {

/// All of `shop` has moved to the target. `blog` has not.
routing::Router::Input with_moved_shop() {
    auto schema = std::make_shared<cql::Schema>();
    for (const auto* keyspace : {"shop", "blog"}) {
        cql::Table table;
        table.keyspace = keyspace;
        table.name = "items";
        table.columns = {{"id", cql::scalar(cql::TypeKind::text), cql::ColumnKind::partition_key, 0}};
        table.indexes.push_back({"by_name", "name", "", {}});
        schema->add_keyspace(keyspace, "{}");
        schema->add_table(std::move(table));
    }
    routing::Scope scope;
    scope.allow = {routing::TablePattern::parse("shop.*").value()};
    routing::Router::Input input;
    input.default_phase = routing::Phase::source_only;
    input.migrations = {{routing::ScopeId(1), "shop", routing::Phase::target_primary, scope}};
    input.schema = std::move(schema);
    return input;
}

routing::Phase phase_of_describe(const std::string& what, std::string_view keyspace, routing::Router::Input input) {
    const auto text = "DESCRIBE " + what;
    Phases phases;
    Scopes scopes;
    collect_routes(*make_plan(cql::parse(text), keyspace, routing::Router::build(std::move(input))), {}, phases,
                   scopes);
    return routing::meet(phases);
}

TEST(SystemStatement, TheStandInAnswersEveryDescribe) {
    auto input = with_moved_shop();
    input.availability.stand_in = routing::Side::target;
    for (const auto* what :
         {"TYPE shop.place", "INDEX by_name", "FUNCTION shop.f", "AGGREGATE f", "shop.by_name", "items",
          "MATERIALIZED VIEW shop.v", "TABLE blog.items", "TABLE shop.none", "TYPES", "CLUSTER"})
        EXPECT_EQ(phase_of_describe(what, "shop", input), routing::Phase::target_only) << what;
}

TEST(SystemStatement, ABorrowedObjectIsDescribedByItsCluster) {
    auto input = with_moved_shop();
    EXPECT_EQ(phase_of_describe("TYPE shop.place", {}, input), routing::Phase::source_only);
    input.borrowed = std::make_shared<const routing::BorrowedSchema>(
        routing::BorrowedSchema{.tables = {{"shop", "items"}}, .keyspaces = {"shop"}});
    for (const auto* what :
         {"TYPE shop.place", "INDEX shop.by_name", "shop.items", "shop WITH INTERNALS", "ONLY KEYSPACE \"shop\""})
        EXPECT_EQ(phase_of_describe(what, "blog", input), routing::Phase::target_only) << what;
    for (const auto* what : {"items", "TABLE items", "TABLES", "KEYSPACE"}) {
        EXPECT_EQ(phase_of_describe(what, "shop", input), routing::Phase::target_only) << what;
        EXPECT_EQ(phase_of_describe(what, "blog", input), routing::Phase::source_only) << what;
    }
    for (const auto* what : {"SCHEMA", "CLUSTER", "KEYSPACES", "blog"})
        EXPECT_EQ(phase_of_describe(what, "shop", input), routing::Phase::source_only) << what;
}

TEST(SystemStatement, TheGatesTryAllButTheReadsOfDrivers) {
    for (const auto* text : {"SELECT * FROM system_schema.tables WHERE keyspace_name = ?", "SELECT * FROM local",
                             "SELECT * FROM system_virtual_schema.columns", "SELECT peer FROM peers_v2",
                             "SELECT peer FROM peers USING TIMEOUT 2s",
                             "SELECT partitioner FROM system_schema.scylla_tables", "SELECT * FROM shop.items"})
        EXPECT_EQ(system_shape_of(cql::parse(text), "system"), 0U) << text;
    for (const auto* text : {"SELECT count(*) FROM system_schema.tables", "SELECT memtable FROM system_schema.tables",
                             "SELECT * FROM system_views.settings", "SELECT now() FROM local", "DESCRIBE TABLES"})
        EXPECT_NE(system_shape_of(cql::parse(text), "system"), 0U) << text;
}

}  // namespace
}  // namespace penumbra::proxy
