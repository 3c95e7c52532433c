#include "proxy/ddl/authorization.h"

#include <string>

#include <gtest/gtest.h>

#include "cql/language/parser.h"

namespace penumbra::proxy {
namespace {

struct RequiredPermission {
    const char* statement;
    const char* table;
    const char* lacking;
    const char* permission;
    const char* resource;
};

TEST(DdlAuthorization, AStatementRequiresThePermissionThatCassandraAsksFor) {
    for (const auto& [text, table, lacking, permission, resource] : std::initializer_list<RequiredPermission>{
             {"TRUNCATE shop.t", "t", "MODIFY ON TABLE shop.t", "MODIFY", "<keyspace shop>"},
             {"CREATE KEYSPACE shop WITH replication = {}", "", "CREATE ON ALL KEYSPACES", "CREATE", "<all keyspaces>"},
             {"DROP KEYSPACE shop", "", "DROP ON KEYSPACE shop", "DROP", "<keyspace shop>"},
             {"CREATE TABLE shop.t (k int PRIMARY KEY)", "t", "CREATE ON KEYSPACE shop", "CREATE", "<keyspace shop>"},
             {"ALTER TABLE shop.t ADD n int", "t", "ALTER ON TABLE shop.t", "ALTER", "<table shop.t>"},
             {"DROP TYPE shop.address", "", "DROP ON KEYSPACE shop", "DROP", "<keyspace shop>"},
             {"DROP INDEX shop.by_n", "t", "ALTER ON TABLE shop.t", "ALTER", "<table shop.t>"},
             {"DROP FUNCTION shop.f", "", "DROP ON ALL FUNCTIONS IN KEYSPACE shop", "DROP", "<all functions>"},
         }) {
        const auto statement = cql::parse(text);
        cluster::OwnRights rights;
        rights.given.add("SELECT", "<all keyspaces>");
        rights.given.add(permission, "<keyspace other>");
        std::string named = lacking_permission(rights, statement, {"shop", table});
        std::erase(named, '"');
        EXPECT_EQ(named, lacking) << text;
        rights.given.add(permission, resource);
        EXPECT_EQ(lacking_permission(rights, statement, {"shop", table}), "") << text;
    }
}

TEST(DdlAuthorization, OnlyASuperuserChangesTriggers) {
    const auto statement = cql::parse("DROP TRIGGER audit ON shop.t");
    cluster::OwnRights rights;
    rights.given.add("DROP", "<all keyspaces>");
    EXPECT_EQ(lacking_permission(rights, statement, {"shop", "t"}), "SUPERUSER");
    rights.unlimited = true;
    EXPECT_EQ(lacking_permission(rights, statement, {"shop", "t"}), "");
}

}  // namespace
}  // namespace penumbra::proxy
