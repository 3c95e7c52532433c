#include "control/checks/missing_grants.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control/checks/role_grants.h"
#include "control/tests/fakes.h"

namespace penumbra::control {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

cluster::OwnRights with(const std::vector<std::pair<std::string, std::string>>& given, std::string user = "svc") {
    cluster::OwnRights own{std::move(user), false, {}};
    for (const auto& [right, resource] : given) own.given.add(right, resource);
    return own;
}

struct MissingGrants : ::testing::Test {
    cql::SchemaPtr schema = testing::shop_schema();
    std::vector<const cql::Table*> tables = schema->tables();
    std::vector<std::string> of(const cluster::OwnRights& own, const cql::SchemaPtr& there) const {
        return missing_grants(own, *there, tables);
    }
};

TEST_F(MissingGrants, ClientRoutesAndTabletsAreNamedOnlyWhereTheyAreRead) {
    using ::testing::Contains;
    using ::testing::Not;
    const std::string of_routes = "GRANT SELECT ON TABLE system.client_routes TO svc";
    EXPECT_THAT(missing_other_grants(with({}), *schema, tables, {}, true), Contains(of_routes));
    EXPECT_THAT(missing_other_grants(with({}), *schema, tables, {}, false), Not(Contains(of_routes)));

    const std::string of_tablets = "GRANT SELECT ON TABLE system.tablets TO svc";
    auto there = *schema;
    EXPECT_THAT(missing_optional_grants(with({}), there), Not(Contains(of_tablets)));
    there.edit_keyspace_options("shop")["tablets"] = "{'enabled': true}";
    EXPECT_THAT(missing_optional_grants(with({}), there), Contains(of_tablets));
}

TEST_F(MissingGrants, OneOnTheKeyspaceForEachRight) {
    EXPECT_THAT(of(with({{"SELECT", "<keyspace shop>"}}), schema),
                ElementsAre("GRANT MODIFY ON KEYSPACE shop TO svc", "GRANT ALTER ON KEYSPACE shop TO svc",
                            "GRANT DROP ON KEYSPACE shop TO svc", "GRANT CREATE ON KEYSPACE shop TO svc"));
    EXPECT_THAT(of({"svc", true, {}}, schema), IsEmpty()) << "a superuser";
}

TEST_F(MissingGrants, OnTheTableWhereRightsAreGivenByTable) {
    const std::string all = "<all keyspaces>";
    EXPECT_THAT(
        of(with({{"SELECT", all}, {"MODIFY", "<table shop.orders>"}, {"ALTER", all}, {"DROP", all}, {"CREATE", all}}),
           schema),
        ElementsAre("GRANT MODIFY ON TABLE shop.settings TO svc"));
}

TEST_F(MissingGrants, AnIndexRequiresTheListOfBuilds) {
    auto indexed = *tables.front();
    indexed.indexes.push_back({"by_total", "total", "", {}});
    tables = {&indexed};
    EXPECT_THAT(of(with({}), schema), ::testing::Contains("GRANT SELECT ON TABLE system.\"IndexInfo\" TO svc"));
}

TEST_F(MissingGrants, SystemTablesMasksAndFunctions) {
    auto there = *schema;
    auto table = *there.table("shop", "orders");
    table.masked = {"total"};
    there.add_table(table);
    table.keyspace = "system_schema";
    table.name = "scylla_tables";
    there.add_table(table);
    const std::vector<cql::Function> functions{{"shop", "f(int)", "int", false}};
    const auto of_functions = ::testing::HasSubstr("FUNCTIONS");
    EXPECT_THAT(missing_other_grants(with({}), there, tables, functions), ::testing::Each(::testing::Not(of_functions)))
        << "a syntax error on ScyllaDB 5.2";
    EXPECT_THAT(role_grant_advice(with({}), there), ::testing::Not(of_functions));
    there.set_features({std::string(cql::feature::kCheckedCompactionOptions)});
    EXPECT_THAT(role_grant_advice(with({}), there), of_functions);
    const auto grants = missing_other_grants(with({{"SELECT", "<table system.clients>"}}), there, tables,
                                             {{"shop", "f(int)", "int", false}});
    EXPECT_THAT(grants, ::testing::IsSupersetOf({"GRANT SELECT ON TABLE system.truncated TO svc",
                                                 "GRANT UNMASK ON TABLE shop.orders TO svc",
                                                 "GRANT CREATE ON ALL FUNCTIONS IN KEYSPACE shop TO svc"}));
    EXPECT_THAT(grants, ::testing::Not(::testing::Contains(::testing::HasSubstr("clients"))));
}

TEST_F(MissingGrants, GuardrailsAndTheRingAreNamedWhereTheServerShowsThem) {
    const auto on_server_with = [this](std::initializer_list<std::pair<const char*, const char*>> names) {
        auto there = *schema;
        for (const auto& [keyspace, name] : names) {
            auto table = *tables.front();
            table.keyspace = keyspace;
            table.name = name;
            there.add_table(table);
        }
        return missing_optional_grants(with({{"CREATE", "<all keyspaces>"}}), there);
    };
    EXPECT_THAT(on_server_with({}), IsEmpty()) << "Cassandra 3.11";
    EXPECT_THAT(on_server_with({{"system", "peers_v2"}}),
                ElementsAre("GRANT SELECT ON TABLE system_views.settings TO svc",
                            "GRANT SELECT ON TABLE system_views.max_partition_size TO svc"));
    EXPECT_THAT(on_server_with({{"system", "peers_v2"}, {"system", "top_partitions"}}),
                ::testing::Contains("GRANT SELECT ON TABLE system_views.gossip_info TO svc"));
    EXPECT_THAT(
        on_server_with({{"system_schema", "scylla_tables"}, {"system", "config"}, {"system", "cluster_status"}}),
        ElementsAre("GRANT SELECT ON TABLE system.config TO svc",
                    "GRANT SELECT ON TABLE system.cluster_status TO svc"));
}

TEST_F(MissingGrants, AUserWhoMustBeQuotedIs) {
    EXPECT_EQ(of(with({}, "Penumbra-1"), schema).front(), "GRANT SELECT ON KEYSPACE shop TO \"Penumbra-1\"");
}

TEST_F(MissingGrants, WhatIsNotThereHasToBeCreated) {
    const auto nothing = std::make_shared<cql::Schema>();
    EXPECT_THAT(of(with({}), nothing), ElementsAre("GRANT CREATE ON ALL KEYSPACES TO svc"));
    auto keyspace = std::make_shared<cql::Schema>();
    keyspace->add_keyspace("shop", "{}");
    EXPECT_THAT(of(with({}), keyspace), ElementsAre("GRANT CREATE ON KEYSPACE shop TO svc"));
    EXPECT_THAT(of(with({{"CREATE", "<keyspace shop>"}}), keyspace), IsEmpty());
}

TEST_F(MissingGrants, AViewRequiresModifyAndTheListOfBuilds) {
    auto there = *schema;
    auto view = *there.table("shop", "orders");
    view.name = "by_total";
    view.is_view = true;
    view.base = "orders";
    there.add_table(view);
    const std::string all = "<all keyspaces>";
    auto own = with({{"SELECT", "<keyspace shop>"}, {"ALTER", all}, {"DROP", all}, {"CREATE", all}});
    const auto* builds = "GRANT SELECT ON TABLE system.built_views TO svc";
    EXPECT_THAT(missing_grants(own, there, tables), ElementsAre("GRANT MODIFY ON KEYSPACE shop TO svc", builds));
    own.given.add("MODIFY", "<table shop.orders>");
    own.given.add("MODIFY", "<table shop.settings>");
    EXPECT_THAT(missing_grants(own, there, tables), ElementsAre("GRANT MODIFY ON TABLE shop.by_total TO svc", builds));
    EXPECT_THAT(missing_grants(own, there, {schema->table("shop", "settings")}), IsEmpty());
}

}  // namespace
}  // namespace penumbra::control
