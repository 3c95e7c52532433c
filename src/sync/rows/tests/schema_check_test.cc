#include "sync/rows/schema_check.h"

#include <gmock/gmock.h>

#include "cluster/schema_reader.h"
#include "cluster/tests/support/lying_server.h"

namespace penumbra::sync {
namespace {

using cluster::testing::as_rows;
using cluster::testing::SchemaRows;

cql::SchemaPtr schema_of(const SchemaRows& rows, const cluster::FurtherSchemaRows& further = {}) {
    return cluster::build_schema(as_rows(rows.keyspace_rows()), as_rows(rows.table_rows()), as_rows(rows.column_rows()),
                                 as_rows(rows.type_rows()), as_rows(rows.view_rows()), further)
        .value();
}

routing::Scope everything_of_app() {
    routing::Scope scope;
    scope.allow = {routing::TablePattern::parse("app.*").value()};
    return scope;
}

std::vector<std::string> check(const SchemaRows& from, const SchemaRows& to) {
    return check_schema(*schema_of(from), *schema_of(to), everything_of_app(), "tenant");
}

TEST(SchemaCheck, ColumnsThatOnlyOneClusterHas) {
    const auto same = cluster::testing::sample_schema();
    auto more = same;
    more.columns.push_back({"app", "settings", "extra", "regular", "int", -1, "none"});
    EXPECT_TRUE(check(same, same).empty());
    EXPECT_EQ(check(more, same), std::vector<std::string>{"app.settings has no column extra"});
    EXPECT_EQ(check(same, more),
              std::vector<std::string>{"app.settings has a column extra that is not on the other cluster"});
}

TEST(SchemaCheck, AKeyspaceUnderAnotherNameIsNamed) {
    const auto from = cluster::testing::sample_schema();
    SchemaRows to;
    to.keyspaces = {"app_new"};
    EXPECT_EQ(check(from, to), std::vector<std::string>{"keyspace app is missing"});
    to.columns.push_back({"app_new", "hits", "tenant", "partition_key", "text", 0, "none"});
    EXPECT_EQ(check(from, to), std::vector<std::string>{"keyspace app is missing (app_new cannot replace it: a keyspace "
                                                        "must have the same name on both clusters)"});
}

TEST(SchemaCheck, ATableOutsideTheScopeMayDiffer) {
    const auto same = cluster::testing::sample_schema();
    auto more = same;
    more.columns.push_back({"other", "rows", "extra", "regular", "int", -1, "none"});
    EXPECT_TRUE(check(same, more).empty());
}

/// What Cassandra 4.1 lists for CREATE TABLE … WITH COMPACT STORAGE.
SchemaRows compact_tables() {
    SchemaRows rows;
    rows.keyspaces = {"app"};
    const auto add = [&](const char* table, const char* name, const char* kind, const char* type, int position = -1) {
        rows.columns.push_back(
            {"app", table, name, kind, type, position, std::string(kind) == "clustering" ? "asc" : "none"});
    };
    // (key blob PRIMARY KEY, c0 blob)
    add("plain", "key", "partition_key", "blob", 0);
    add("plain", "c0", "static", "blob");
    add("plain", "column1", "clustering", "text", 0);
    add("plain", "value", "regular", "blob");
    rows.flags["plain"] = {};
    // (key blob, column1 blob, PRIMARY KEY (key, column1))
    add("keys", "key", "partition_key", "blob", 0);
    add("keys", "column1", "clustering", "blob", 0);
    add("keys", "value", "regular", "empty");
    rows.flags["keys"] = {"dense"};
    return rows;
}

std::vector<std::string> columns_of(const SchemaRows& rows, const char* table) {
    std::vector<std::string> out;
    const auto schema = schema_of(rows);
    for (const auto& column : schema->table("app", table)->columns)
        out.push_back(column.name + " " + std::string(cql::to_string(column.kind)));
    return out;
}

TEST(SchemaCheck, ACompactTableHasTheColumnsThatCqlShows) {
    const auto rows = compact_tables();
    EXPECT_EQ(columns_of(rows, "plain"), (std::vector<std::string>{"key partition_key", "c0 regular"}));
    EXPECT_EQ(columns_of(rows, "keys"), (std::vector<std::string>{"key partition_key", "column1 clustering"}));
    EXPECT_TRUE(check(rows, rows).empty());
}

TEST(SchemaCheck, ACompactTableIsRefusedWhereTheOtherIsNotOrCqlCannotWriteIt) {
    const auto compact = compact_tables();
    SchemaRows ordinary;
    ordinary.keyspaces = {"app"};
    ordinary.columns = {{"app", "plain", "key", "partition_key", "blob", 0, "none"},
                        {"app", "plain", "c0", "regular", "blob", -1, "none"},
                        {"app", "keys", "key", "partition_key", "blob", 0, "none"},
                        {"app", "keys", "column1", "clustering", "blob", 0, "asc"}};
    for (const auto& problems : {check(compact, ordinary), check(ordinary, compact)}) {
        ASSERT_EQ(problems.size(), 2U);
        EXPECT_EQ(problems[1],
                  "app.plain uses COMPACT STORAGE on only one cluster. A row whose cells are all deleted would "
                  "disappear there and remain on the other. Use the same definition on both, or run ALTER TABLE "
                  "app.plain DROP COMPACT STORAGE");
    }
    auto super = compact;
    super.flags["keys"] = {"super"};
    ASSERT_FALSE(check(super, super).empty());
    EXPECT_EQ(check(super, super)[0],
              "app.keys has super columns, which CQL cannot write: move it to an ordinary table first (DROP COMPACT "
              "STORAGE)");
}

/// Two schemas of one table `app.users (id int PRIMARY KEY, mail text)`, to be changed by the test.
struct TwoSchemas {
    cql::Table users;
    cql::Table twin;
    cql::Schema from, to;
    TwoSchemas() {
        users.keyspace = "app";
        users.name = "users";
        users.columns = {{"id", cql::scalar(cql::TypeKind::int_), cql::ColumnKind::partition_key, 0},
                         {"mail", cql::scalar(cql::TypeKind::text)}};
        twin = users;
        for (auto* schema : {&from, &to}) schema->add_keyspace("app", "{}");
    }
    std::vector<std::string> check() {
        from.add_table(users);
        to.add_table(twin);
        return check_schema(from, to, everything_of_app(), "tenant");
    }
};
using Texts = std::vector<std::string>;

TEST(SchemaCheck, WhatChangesAnAnswerIsADifference) {
    TwoSchemas pair;
    pair.users.default_ttl = 20;
    pair.users.indexes = {{"by_mail", "mail", "", {}}};
    cql::Table view = pair.users;
    view.name = "users_by_mail";
    view.is_view = true;
    view.base = "users";
    pair.from.add_table(view);
    pair.from.add_function({"app", "f(int)", "int", false});
    pair.from.add_function({"elsewhere", "g(int)", "int", false});
    EXPECT_EQ(pair.check(), (Texts{"app.users has default_time_to_live = 0 instead of 20",
                                   "app.users has no index on mail", "materialized view app.users_by_mail is missing",
                                   "function app.f(int) returning int is missing"}));
}

TEST(SchemaCheck, AnIndexIsTheSameUnderAnotherNameAndAViewInOtherSpacing) {
    TwoSchemas pair;
    pair.users.indexes = {{"by_mail", "mail", "", {}}};
    pair.twin.indexes = {{"users_mail_idx", "mail", "", {}}};
    cql::Table view = pair.users;
    view.name = "v";
    view.is_view = true;
    view.base = "users";
    view.indexes.clear();
    view.where_clause = "mail IS NOT NULL AND id IS NOT NULL";
    pair.from.add_table(view);
    view.where_clause = "\"id\" is not null  AND mail IS NOT NULL";
    pair.to.add_table(view);
    EXPECT_EQ(pair.check(), Texts{});
    EXPECT_EQ(cql::index_target("{\"pk\":[\"k\"],\"ck\":[\"v\"]}"), "v");
    EXPECT_EQ(cql::index_target("full(\"F\")"), "F");
}

TEST(SchemaCheck, WhatAScyllaKeepsForItselfIsNotMissingElsewhere) {
    TwoSchemas pair;
    const auto add = [&](const char* keyspace, const char* name, const char* base = "") {
        cql::Table table = pair.users;
        table.keyspace = keyspace;
        table.name = name;
        table.base = base;
        table.is_view = !table.base.empty();
        if (std::string_view(name) == "audit_log") {
            table.columns.push_back({"event_time", cql::scalar(cql::TypeKind::timeuuid)});
            table.columns.push_back({"category", cql::scalar(cql::TypeKind::text)});
        }
        pair.from.add_table(table);
    };
    pair.users.indexes = pair.twin.indexes = {{"by_mail", "mail", "", {}}};
    add("app", "users$paxos");
    add("app", "users_scylla_cdc_log");
    add("app", "by_mail_index", "users");
    add("audit", "audit_log");
    routing::Scope everything;
    pair.check();
    EXPECT_EQ(check_schema(pair.from, pair.to, everything, "").size(), 4U) << "of a Cassandra these are users' tables";
    add("system_schema", "scylla_tables");
    EXPECT_EQ(check_schema(pair.from, pair.to, everything, ""), Texts{});
}

TEST(SchemaCheck, ACopyNeedsNoIndex) {
    TwoSchemas pair;
    pair.users.indexes.push_back({"by_mail", "mail", "", {}});
    EXPECT_EQ(pair.check().size(), 1U);
    EXPECT_EQ(check_schema(pair.from, pair.to, {}, "", Derived::ignored), Texts{});
}

TEST(SchemaCheckOfStrongConsistency, SuchAKeyspaceIsRefusedByNameOnEitherCluster) {
    cql::Schema plain;
    plain.add_keyspace("shop", "");
    plain.add_table({"shop", "accounts"});
    plain.add_table({"shop", "orders"});
    auto strong = plain;
    strong.edit_keyspace_options("shop")["consistency"] = "'global'";
    for (const auto& problems : {check_schema(plain, strong, {}, {}), check_schema(strong, plain, {}, {})}) {
        ASSERT_EQ(problems.size(), 1U);
        EXPECT_TRUE(problems[0].starts_with("keyspace shop is strongly consistent")) << problems[0];
    }
}

TEST(SchemaCheckOfAccord, SuchATableIsRefusedOnEitherCluster) {
    cql::Schema plain;
    plain.add_keyspace("shop", "");
    auto accord = plain;
    cql::Table table{"shop", "accounts"};
    plain.add_table(table);
    table.options["transactional_mode"] = "'full'";
    accord.add_table(table);
    EXPECT_TRUE(check_schema(plain, plain, {}, {}).empty());
    for (const auto& problems : {check_schema(plain, accord, {}, {}), check_schema(accord, plain, {}, {})}) {
        ASSERT_EQ(problems.size(), 1U);
        EXPECT_TRUE(problems[0].starts_with("shop.accounts uses Accord (transactional_mode = 'full')")) << problems[0];
    }
}

TEST(SchemaCheck, HintsHaveTheNameOfTheirCluster) {
    SchemaRows ordinary;
    ordinary.keyspaces = {"app"};
    ordinary.columns = {{"app", "t", "key", "partition_key", "blob", 0, "none"},
                        {"app", "t", "v", "regular", "blob", -1, "none"}};
    auto compact = ordinary;
    compact.flags["t"] = {"dense"};
    cluster::FurtherSchemaRows further;
    further.keyspace_map = std::make_shared<cql::KeyspaceMap>(cql::KeyspaceMap::parse("app=store").value());
    further.masked[{"app", "t"}] = {"v"};
    further.reader = "svc";
    const auto hints = [&](const SchemaRows& source, const SchemaRows& target) {
        return check_schema(*schema_of(source), *schema_of(target, further), everything_of_app(), "tenant");
    };
    using ::testing::EndsWith;
    EXPECT_THAT(hints(ordinary, compact), ::testing::ElementsAre(EndsWith("GRANT UNMASK ON TABLE store.t TO svc"),
                                                                 EndsWith("TABLE store.t DROP COMPACT STORAGE")));
    EXPECT_THAT(hints(compact, ordinary).back(), EndsWith("TABLE app.t DROP COMPACT STORAGE"));
}

}  // namespace
}  // namespace penumbra::sync
