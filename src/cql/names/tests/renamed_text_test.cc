#include "cql/names/renamed_text.h"

#include <gtest/gtest.h>

#include "cql/language/parser.h"

namespace penumbra::cql {
namespace {

std::string on_target(std::string_view text, std::string_view map = "shop=store") {
    const auto names = KeyspaceMap::parse(map).value();
    const auto renamed = renamed_statement(parse(text), names.to_target());
    if (renamed) return renamed.value();
    return renamed.error().code == Errc::not_found ? "taken" : "unclear";
}

/// `@` stands for the keyspace.
std::string spelled(std::string_view pattern, std::string_view keyspace) {
    std::string text;
    for (const char c : pattern) text += c == '@' ? keyspace : std::string_view(&c, 1);
    return text;
}

TEST(KeyspaceMap, IsOneToOne) {
    const auto map = KeyspaceMap::parse("b=c,a=b,x=y,y=x").value();
    EXPECT_EQ(map.text(), "a=b,b=c,x=y,y=x");
    EXPECT_EQ(map.to_target()("a"), "b");
    EXPECT_EQ(map.to_target()("c"), std::nullopt);
    EXPECT_EQ(map.to_target()("other"), "other");
    EXPECT_EQ(map.to_source()("b"), "a");
    EXPECT_EQ(map.to_source()("a"), std::nullopt);
    EXPECT_EQ(map.to_source()("x"), "y");
    EXPECT_TRUE(KeyspaceMap::parse("").value().empty());
    for (const auto* text : {"a", "a=", "=b", "a=b=c", "a=b,a=c", "a=c,b=c", "\"A\"=b", "a=system", "system_auth=a"})
        EXPECT_FALSE(KeyspaceMap::parse(text)) << text;
}

TEST(RenamedStatement, FindsEveryKeyspaceAndNothingElse) {
    for (const auto* pattern : {
             "SELECT shop, shop.city, a.shop.b, @.f(shop.n) FROM @.shop WHERE shop = 'shop.t' -- shop.t",
             "SELECT (shop.city), (@.address) ?, (frozen<tuple<int, @.address, int>>) ? FROM @ /* */ . t",
             "SELECT * FROM MUTATION_FRAGMENTS(@.t)",
             "INSERT INTO @.t (shop, v) VALUES ({shop: @.f(1)}, [(@.address) {city: $$shop.t$$}])",
             "UPDATE @.t SET shop.city = 'a' WHERE k = (@.id) ? IF shop.n > 1",
             "DELETE shop.city FROM @.t WHERE k = 1",
             "BEGIN BATCH UPDATE @.t SET shop.n = 1 WHERE k = 1; DELETE FROM @.u WHERE k = 1 APPLY BATCH",
             "BEGIN TRANSACTION LET a = (SELECT * FROM @.t WHERE k = 1); COMMIT TRANSACTION",
             "SELECT * FROM @.t WHERE shop = 1 AND what is this",
             "TRUNCATE @.shop",
             "USE @;",
             "CREATE KEYSPACE IF NOT EXISTS @ WITH replication = {'class': 'shop'}",
             "ALTER SCHEMA @ WITH durable_writes = true",
             "DROP KEYSPACE IF EXISTS @",
             "DROP TABLE IF EXISTS shop",
             "CREATE TABLE @.t (shop int PRIMARY KEY, a map<int, frozen<@.u>> MASKED WITH @.f())",
             "CREATE TABLE @.u LIKE @.t",
             "CREATE TABLE @.t (k int PRIMARY KEY); ALTER TABLE @.t DROP shop USING TIMESTAMP 1;",
             "CREATE INDEX @.i ON @.t (shop)",
             "CREATE MATERIALIZED VIEW @.v AS SELECT shop FROM @.t WHERE shop IS NOT NULL PRIMARY KEY (shop)",
             "CREATE FUNCTION @.f(shop @.u) CALLED ON NULL INPUT RETURNS @.u LANGUAGE java AS 'return shop.x;'",
             "ALTER TYPE @.u ADD shop frozen<@.v>",
             "DROP TRIGGER shop ON @.t",
             "PRUNE MATERIALIZED VIEW @.v",
             "GRANT SELECT ON KEYSPACE @ TO shop",
             "GRANT SELECT ON shop TO shop",
             "REVOKE EXECUTE ON ALL FUNCTIONS IN KEYSPACE @ FROM shop",
             "GRANT MODIFY ON ALL TABLES IN KEYSPACE @ TO a",
             "LIST ALL PERMISSIONS ON FUNCTION @.f(@.u) OF shop",
             "DESCRIBE @",
             "DESC @ WITH INTERNALS",
             "DESCRIBE ONLY KEYSPACE @",
             "DESCRIBE TABLE shop",
             "DESCRIBE @.shop",
             "SELECT * FROM t ORDER BY shop DESC",
             "COMMENT ON KEYSPACE @ IS 'shop'",
         }) {
        for (const auto* written : {"shop", "SHOP", "\"shop\""})
            EXPECT_EQ(on_target(spelled(pattern, written)), spelled(pattern, "store"));
        EXPECT_EQ(on_target(spelled(pattern, "\"Shop\"")), spelled(pattern, "\"Shop\""));
    }
}

TEST(RenamedStatement, QuotesSwapsAndChains) {
    EXPECT_EQ(on_target("SELECT * FROM\"Shop\".t", "Shop=store"), "SELECT * FROM store.t");
    EXPECT_EQ(on_target("USE shop", "shop=Store"), "USE \"Store\"");
    EXPECT_EQ(on_target("USE shop", "shop=table"), "USE \"table\"");
    EXPECT_EQ(on_target("CREATE TABLE a.t LIKE b.t", "a=b,b=a"), "CREATE TABLE b.t LIKE a.t");
    EXPECT_EQ(on_target("CREATE TABLE a.t LIKE b.t", "a=b,b=c"), "CREATE TABLE b.t LIKE c.t");
    EXPECT_EQ(on_target("DESCRIBE tables", "tables=a"), "DESCRIBE tables");
    EXPECT_EQ(on_target("DROP KEYSPACE exists", "exists=a"), "DROP KEYSPACE a");
    EXPECT_EQ(on_target("TRUNCATE P1D.t", "p1d=a"), "TRUNCATE a.t");
}

TEST(RenamedStatement, RefusesWhatItCannotTranslate) {
    EXPECT_EQ(on_target("SELECT * FROM store.t"), "taken");
    EXPECT_EQ(on_target("DROP KEYSPACE store"), "taken");
    EXPECT_EQ(on_target("SELECT store.city FROM t"), "SELECT store.city FROM t");
    for (const auto* text : {"SELECT * FORM shop.t", "DELETE shop.t WHERE k = 1", "RESTORE shop",
                             "CREATE SNAPSHOT OF shop", "COMMENT ON COLUMN shop.t.c IS ''"})
        EXPECT_EQ(on_target(text), "unclear") << text;
}

TEST(RenamedProse, KeepsOrdinaryWords) {
    const auto map = KeyspaceMap::parse("shop=table,ref=ref_2").value();
    const auto shown = [&map](std::string_view text) { return renamed_prose(text, map.to_source()); };
    EXPECT_EQ(shown("unconfigured table t in table.t, of table."), "unconfigured table t in shop.t, of table.");
    EXPECT_EQ(shown("Keyspace table, 'table', <all functions in table>"),
              "Keyspace shop, 'shop', <all functions in shop>");
    EXPECT_EQ(shown(R"(in "table".t of keyspace "table". A)"), R"(in shop.t of keyspace "shop". A)");
    EXPECT_EQ(shown("in ref_2 and ref_2.ref_2, not ref_22 or ref"), "in ref and ref.ref_2, not ref_22 or ref");
}

TEST(RenamedResource, HasBothFormsAndHides) {
    const auto map = KeyspaceMap::parse("shop=store").value();
    for (const auto* pattern :
         {"data/@", "data/@/store", "functions/@/f[a.UserType(@,61)]", "<keyspace @>", "<table @.store>",
          "<all tables in @>", "<function @.f(int)>", "<all functions in @>"}) {
        EXPECT_EQ(renamed_resource(spelled(pattern, "store"), map.to_source()), spelled(pattern, "shop"));
        EXPECT_EQ(renamed_resource(spelled(pattern, "shop"), map.to_source()), std::nullopt);
    }
    for (const auto* text : {"data", "roles/store", "<role shop>", "<all keyspaces>"})
        EXPECT_EQ(renamed_resource(text, map.to_source()), text);
}

}  // namespace
}  // namespace penumbra::cql
