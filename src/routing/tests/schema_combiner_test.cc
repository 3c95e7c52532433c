#include "routing/schema_combiner.h"

#include <gtest/gtest.h>

namespace penumbra::routing {
namespace {

void add_table(cql::Schema& schema, const std::string& keyspace, const std::string& name,
               const std::string& column = "v") {
    cql::Table table;
    table.keyspace = keyspace;
    table.name = name;
    table.columns = {{"tenant", cql::scalar(cql::TypeKind::text), cql::ColumnKind::partition_key, 0},
                     {column, cql::scalar(cql::TypeKind::text)}};
    schema.add_keyspace(keyspace, "{}");
    schema.add_table(std::move(table));
}

class SchemaCombinerTest : public ::testing::Test {
  protected:
    void SetUp() override {
        for (const auto& schema : {source, target}) add_table(*schema, "shop", "orders");
    }
    void add_migration(Phase phase, const std::string& pattern, std::vector<std::string> tenants = {}) {
        scopes.push_back({std::move(tenants), {TablePattern::parse(pattern).value()}, {}});
        routes.push_back({{ScopeId(static_cast<std::uint32_t>(scopes.size())), phase}});
    }
    SchemaCombiner::Combined combine(Side side = Side::source) {
        const auto scope = [this](std::size_t at) -> const Scope& { return scopes[at]; };
        const auto from_source = side == Side::source;
        return combiner.combine({side, from_source ? source : target, from_source ? target : source, "tenant", routes,
                                 scope, scopes.size(), closed});
    }

    std::shared_ptr<cql::Schema> source = std::make_shared<cql::Schema>();
    std::shared_ptr<cql::Schema> target = std::make_shared<cql::Schema>();
    std::vector<Scope> scopes;
    std::vector<MigrationRoute> routes;
    std::vector<ClosedTable> closed;
    SchemaCombiner combiner;
};

TEST_F(SchemaCombinerTest, EqualSchemasAreNotCopied) {
    add_migration(Phase::target_only, "shop.*");
    EXPECT_EQ(combine().schema, source);
    EXPECT_EQ(combine().borrowed, nullptr);
}

TEST_F(SchemaCombinerTest, AWholeTableFollowsItsPrimary) {
    add_table(*target, "shop", "orders", "embedding");
    add_migration(Phase::shadow_sync, "shop.*");
    EXPECT_EQ(combine().schema, source);
    routes[0].route.phase = Phase::target_primary;
    const auto switched = combine();
    EXPECT_NE(switched.schema->table("shop", "orders")->column("embedding"), nullptr);
    routes[0].route.phase = Phase::target_only;
    add_migration(Phase::target_primary, "other.*", {"acme"});
    EXPECT_EQ(combine().schema, switched.schema) << "a new address would resolve all tenants again";
}

TEST_F(SchemaCombinerTest, ATenantBringsOnlyMissingTables) {
    add_table(*target, "shop", "orders", "embedding");
    add_table(*target, "shop", "carts");
    add_table(*target, "unmoved", "carts");
    add_migration(Phase::target_primary, "shop.*", {"acme"});
    const auto combined = combine();
    EXPECT_EQ(combined.borrowed->tables, (decltype(BorrowedSchema::tables){{"shop", "carts"}}));
    EXPECT_FALSE(combined.schema->has_keyspace("unmoved"));
}

TEST_F(SchemaCombinerTest, ATenantBringsATableWhileTheMetadataSideLacksItsChange) {
    add_table(*target, "shop", "orders", "embedding");
    add_migration(Phase::target_primary, "shop.*", {"acme"});
    EXPECT_EQ(combine().schema, source);
    closed = {{"shop", "orders", ClosedTable::Rows::on_source, "pending"}};
    EXPECT_NE(combine().schema->table("shop", "orders")->column("embedding"), nullptr);
    routes[0].route.phase = Phase::shadow_sync;
    EXPECT_EQ(combine().schema, source) << "the target is the primary of no row";
    routes[0].route.phase = Phase::target_primary;
    closed[0].rows = ClosedTable::Rows::on_target;
    EXPECT_EQ(combine().schema, source);
}

TEST_F(SchemaCombinerTest, AClusterLendsNoTableWhoseChangeItLacks) {
    add_table(*target, "shop", "orders", "embedding");
    add_migration(Phase::target_primary, "shop.*", {"acme"});
    add_migration(Phase::source_only, "shop.*");
    EXPECT_EQ(combine(Side::target).schema->table("shop", "orders")->column("embedding"), nullptr);
    closed = {{"shop", "orders", ClosedTable::Rows::on_source, "pending"}};
    EXPECT_EQ(combine(Side::target).schema, target);
}

TEST_F(SchemaCombinerTest, ACompleteKeyspaceExistsIfTheTargetHasIt) {
    add_table(*target, "moved", "rows");
    target->add_keyspace("moved_empty", "{}");
    add_migration(Phase::target_only, "moved*.*");
    const auto schema = combine().schema;
    EXPECT_NE(schema->table("moved", "rows"), nullptr);
    EXPECT_TRUE(schema->has_keyspace("moved"));
    EXPECT_TRUE(schema->has_keyspace("moved_empty"));
}

TEST_F(SchemaCombinerTest, ATableThatItsAuthorityLacksStaysRouted) {
    add_table(*source, "shop", "carts");
    add_migration(Phase::target_primary, "shop.*");
    EXPECT_NE(combine().schema->table("shop", "carts"), nullptr);
}

TEST_F(SchemaCombinerTest, TheSourceLendsToTheTargetToo) {
    add_table(*source, "shop", "carts");
    add_migration(Phase::shadow_sync, "shop.*");
    EXPECT_NE(combine(Side::target).schema->table("shop", "carts"), nullptr);
}

}  // namespace
}  // namespace penumbra::routing
