#include "control/roles/role_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/rights.h"

namespace penumbra::control {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

struct RolePlans : ::testing::Test {
    RolePlans() {
        from.hash_table = to.hash_table = "system_auth.roles";
        from.roles["App"] = {true, false, "$2a$10$abc", "", {"readers"}, {}};
        from.roles["readers"].grants = {{"SELECT", "<all tables in shop>"}};
        from.roles["mover"].is_superuser = from.roles["cassandra"].is_superuser = true;
        options.own_user = "mover";
    }
    std::vector<std::string> shown() const {
        std::vector<std::string> texts;
        for (const auto& step : plan().steps) texts.push_back(step.shown);
        return texts;
    }
    RolePlan plan() const { return plan_roles(from, to, options); }

    RoleCatalog from, to;
    RolePlanOptions options;
};

TEST_F(RolePlans, RolesComeBeforeGrantsAndHashesAreHidden) {
    to.is_scylla = true;
    EXPECT_THAT(shown(),
                ElementsAre("CREATE ROLE \"App\" WITH LOGIN = true AND SUPERUSER = false AND HASHED PASSWORD = '***'",
                            "CREATE ROLE readers WITH LOGIN = false AND SUPERUSER = false", "GRANT readers TO \"App\"",
                            "GRANT SELECT ON KEYSPACE shop TO readers"));
    EXPECT_THAT(plan().steps[0].cql, HasSubstr("'$2a$10$abc'"));
    EXPECT_THAT(plan().steps[0].fallback,
                ElementsAre(HasSubstr("CREATE ROLE"), HasSubstr("salted_hash = '$2a$10$abc' WHERE role = 'App'")));
    EXPECT_THAT(plan().manual, IsEmpty());
}

TEST_F(RolePlans, ScyllaDb52HasNoPermissionsOnFunctions) {
    to = from;
    to.has_function_permissions = false;
    for (const auto* stored : {"functions/shop", "functions/shop/tax[org.apache.cassandra.db.marshal.Int32Type]",
                               "data/shop/functions", "roles/a/b"})
        from.roles["readers"].grants.emplace("ALTER", cluster::listed_resource(stored));
    EXPECT_THAT(shown(), ElementsAre("GRANT ALTER ON ROLE \"a/b\" TO readers",
                                     "GRANT ALTER ON TABLE shop.functions TO readers"));
    EXPECT_THAT(plan().notes, ::testing::IsSupersetOf({HasSubstr("<all functions in shop> for readers has no"),
                                                       HasSubstr("<function shop.tax(int)> for readers has no")}));
}

TEST_F(RolePlans, ExistingRolesAreOnlyAddedTo) {
    to = from;
    to.roles["App"].hash = "$2a$10$other";
    EXPECT_THAT(shown(), IsEmpty());
    options.overwrites_passwords = true;
    EXPECT_THAT(shown(), ElementsAre("ALTER ROLE \"App\" WITH HASHED PASSWORD = '***'"));
    to.roles["App"].can_login = false;
    to.roles["readers"].grants.emplace("MODIFY", "<table shop.Orders>");
    EXPECT_THAT(plan().manual, ElementsAre(HasSubstr("ALTER ROLE \"App\" WITH LOGIN = true"),
                                           HasSubstr("REVOKE MODIFY ON TABLE shop.\"Orders\" FROM readers")));
}

TEST_F(RolePlans, WhatCannotBeCarriedIsLeftToTheOperator) {
    from.roles["App"].hash = "$6$sha512";
    EXPECT_EQ(plan().steps[0].cql, "CREATE ROLE \"App\" WITH LOGIN = true AND SUPERUSER = false");
    EXPECT_THAT(plan().manual, ElementsAre(HasSubstr("only bcrypt")));
    from.roles["App"].restriction = "the data centres dc1";
    EXPECT_THAT(shown(), ElementsAre(HasSubstr("CREATE ROLE readers"), HasSubstr("TO readers")));
    EXPECT_THAT(plan().manual, ElementsAre(HasSubstr("restricted to the data centres dc1")));
}

TEST_F(RolePlans, AMappedUserGetsItsGrantsUnderTheOtherName) {
    options.names["App"] = "scribe";
    to.roles["readers"] = from.roles["readers"];
    EXPECT_THAT(plan().manual, ElementsAre(HasSubstr("role scribe is missing")));
    to.roles["scribe"].can_login = true;
    EXPECT_THAT(shown(), ElementsAre("GRANT readers TO scribe"));
}

TEST_F(RolePlans, AGroupIsOursOnlyIfAllItsMembersAre) {
    to = from;
    const auto namesakes = [this] {
        options.ours = {};
        options.ours.add_roles(from, to, "mover", [](const std::string&) { return false; });
        return plan().namesakes;
    };
    EXPECT_THAT(namesakes(), IsEmpty());
    to.roles["clerk"].member_of = {"readers"};
    EXPECT_THAT(namesakes(), ElementsAre("readers"));
    to.roles["App"].hash = "$2a$10$other";
    EXPECT_THAT(namesakes(), ElementsAre("App", "readers"));
}

TEST_F(RolePlans, ASharedTargetGetsNoGrantBeyondOurKeyspaces) {
    options.ours.shared_by = "the keyspace payroll of somebody else";
    options.ours.keyspaces = {"shop"};
    from.roles.erase("App");
    from.roles["readers"].is_superuser = true;
    from.roles["readers"].grants = {{"SELECT", "<all keyspaces>"},
                                    {"EXECUTE", "<all functions>"},
                                    {"ALTER", "<all roles>"},
                                    {"SELECT", "<all mbeans>"},
                                    {"MODIFY", "<table system_auth.roles>"}};
    EXPECT_THAT(shown(), ElementsAre("CREATE ROLE readers WITH LOGIN = false AND SUPERUSER = false",
                                     "GRANT EXECUTE ON ALL FUNCTIONS IN KEYSPACE shop TO readers",
                                     "GRANT SELECT ON KEYSPACE shop TO readers"));
}

TEST(RoleResources, AreReadFromCql) {
    for (const auto* resource : {"<all keyspaces>", "<all roles>", "<all functions>", "<keyspace Shop>", "<role a b>",
                                 "<all tables in shop>", "<all functions in shop>", "<table shop.Orders>"})
        EXPECT_EQ(parse_resource(resource_cql(resource)), resource);
    EXPECT_EQ(parse_resource("Shop . orders"), "<table shop.orders>");
    EXPECT_EQ(parse_resource("FUNCTION shop.tax(int)"), "<function shop.tax>");
    EXPECT_EQ(parse_resource("ALL MBEANS"), "");
}

TEST(RoleResources, BecomeCql) {
    EXPECT_EQ(resource_cql("<all functions in Shop>"), "ALL FUNCTIONS IN KEYSPACE \"Shop\"");
    EXPECT_EQ(resource_cql("<function shop.f(int, map<text, int>)>"), "FUNCTION shop.f(int, map<text, int>)");
    EXPECT_EQ(resource_cql("<role a\"; DROP>"), "ROLE \"a\"\"; DROP\"");
    EXPECT_EQ(resource_cql("<service_level gold>"), "");
}

TEST_F(RolePlans, ARoleThatDseRestrictsGetsNoGrants) {
    from.roles["readers"].denials = {"SELECT on <table shop.cards>"};
    from.roles["App"].grants = {{"SELECT", "<all keyspaces>"}};
    EXPECT_THAT(shown(), ::testing::Each(::testing::StartsWith("CREATE ROLE")));
    EXPECT_THAT(plan().manual, ElementsAre(HasSubstr("role App gets no grants"), HasSubstr("<table shop.cards>")));
}

TEST_F(RolePlans, WhatIsSkippedIsListed) {
    from.skipped = {"the attribute service_level of role App"};
    from.roles["App"].grants = {{"UNMASK", "<keyspace shop>"}};
    EXPECT_THAT(plan().notes, ::testing::IsSupersetOf({HasSubstr("not copied: the attribute service_level"),
                                                       HasSubstr("UNMASK on <keyspace shop> for App has no")}));
}

}  // namespace
}  // namespace penumbra::control
