#include "cql/ddl/effect.h"

#include <gtest/gtest.h>

#include "cql/language/parser.h"

namespace penumbra::cql::ddl {
namespace {

/// ks.t (k int PRIMARY KEY, v text, m map) with an index on v, a view ks.by_v, and the type ks.addr.
Schema schema() {
    Schema made;
    made.add_keyspace("ks", "{}");
    Table table;
    table.keyspace = "ks";
    table.name = "t";
    table.columns = {{"k", scalar(TypeKind::int_), ColumnKind::partition_key, 0}, {"v", scalar(TypeKind::text)}};
    table.indexes = {{"i", "v", "", {}}};
    made.add_table(table);
    Table view = table;
    view.name = "by_v";
    view.is_view = true;
    view.base = "t";
    made.add_table(view);
    made.add_udt(udt_of("ks", "addr", {{"a", scalar(TypeKind::text)}}));
    return made;
}

TEST(Effect, SaysWhetherASchemaIsAsTheStatementWantsIt) {
    const auto there = Effect::there, missing = Effect::missing, unknown = Effect::cannot_tell;
    const std::pair<const char*, Effect> cases[] = {
        {"CREATE TABLE t (k int PRIMARY KEY)", there},
        {"CREATE TABLE ks.u (k int PRIMARY KEY)", missing},
        {"CREATE TABLE other.t (k int PRIMARY KEY)", missing},
        {"DROP TABLE ks.t", missing},
        {"DROP TABLE IF EXISTS ks.u", there},
        {"CREATE KEYSPACE ks WITH replication = {}", there},
        {"DROP KEYSPACE other", there},
        {"CREATE TYPE addr (a text)", there},
        {"DROP TYPE ks.addr", missing},
        {"CREATE INDEX i ON t (v)", there},
        {"CREATE INDEX ON ks.t (v)", there},
        {"CREATE INDEX ON ks.t ( \"v\" )", there},
        {"CREATE INDEX ON ks.t (k)", missing},
        {"DROP INDEX ks.i", missing},
        {"CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL PRIMARY KEY (v, k)", there},
        {"DROP MATERIALIZED VIEW ks.by_v", missing},
        {"ALTER TABLE t ADD v text", there},
        {"ALTER TABLE t ADD v text, w map<int, text>", missing},
        {"ALTER TABLE t DROP w", there},
        {"ALTER TABLE t DROP IF EXISTS (w, v)", missing},
        {"ALTER TABLE t DROP \"V\" USING TIMESTAMP 12", there},
        {"ALTER TABLE t RENAME old TO k", there},
        {"ALTER TABLE t RENAME k TO other", unknown},
        {"ALTER TABLE t RENAME old TO k AND a TO b", unknown},
        {"ALTER TYPE t RENAME old TO k", unknown},
        {"ALTER TABLE t WITH comment = 'x'", unknown},
        {"ALTER TABLE gone DROP v", unknown},
        {"CREATE FUNCTION ks.f (a int) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'x'", unknown},
    };
    const auto made = schema();
    for (const auto& [text, effect] : cases) EXPECT_EQ(effect_of(parse(text), "ks", made), effect) << text;
}

TEST(Effect, OnlyAConditionMakesAStatementOneThatChangesNothing) {
    const auto made = schema();
    EXPECT_TRUE(changes_nothing(parse("CREATE TABLE IF NOT EXISTS t (k int PRIMARY KEY)"), "ks", made));
    EXPECT_TRUE(changes_nothing(parse("CREATE INDEX IF NOT EXISTS ON t (v)"), "ks", made));
    EXPECT_TRUE(changes_nothing(parse("DROP TYPE IF EXISTS ks.gone"), "", made));
    EXPECT_FALSE(changes_nothing(parse("CREATE TABLE t (k int PRIMARY KEY)"), "ks", made)) << "that is an error";
    EXPECT_FALSE(changes_nothing(parse("CREATE TABLE IF NOT EXISTS u (k int PRIMARY KEY)"), "ks", made));
    EXPECT_FALSE(changes_nothing(parse("DROP TABLE IF EXISTS t"), "ks", made));
}

TEST(Effect, KnowsWhatTakesRowsOrValuesAway) {
    for (const auto* text : {"DROP TABLE t", "DROP KEYSPACE k", "DROP TYPE t", "ALTER TABLE t DROP a", "TRUNCATE t"})
        EXPECT_TRUE(removes_data(parse(text))) << text;
    for (const auto* text : {"DROP INDEX i", "DROP MATERIALIZED VIEW v", "ALTER TABLE t DROP COMPACT STORAGE",
                             "ALTER TABLE t ADD a int", "CREATE TABLE t (k int PRIMARY KEY)"})
        EXPECT_FALSE(removes_data(parse(text))) << text;
    const std::vector<std::string> both{"a", "B c"};
    EXPECT_EQ(altered_columns(parse("ALTER TABLE t DROP (a, \"B c\")")), both);
    EXPECT_EQ(altered_columns(parse("ALTER TABLE t ADD a frozen<map<int, text>>, \"B c\" int static")), both);
}

TEST(Effect, KnowsWhatTakesNamesAway) {
    for (const auto* text : {"ALTER TABLE t DROP a", "ALTER TABLE t RENAME a TO b", "ALTER TYPE k.u RENAME a TO b",
                             "ALTER TYPE IF EXISTS u RENAME IF EXISTS a TO b AND c TO d"})
        EXPECT_TRUE(removes_names(parse(text))) << text;
    for (const auto* text : {"ALTER TABLE t ADD a int", "ALTER TYPE u ADD a int", "DROP TYPE u", "TRUNCATE t"})
        EXPECT_FALSE(removes_names(parse(text))) << text;
    EXPECT_TRUE(renamed_columns(parse("ALTER TYPE u RENAME a TO b")).empty());
}

TEST(Effect, FindsANamedIndexInTheKeyspaceOfItsTable) {
    EXPECT_EQ(effect_of(parse("CREATE INDEX i ON ks.t (v)"), "", schema()), Effect::there);
    EXPECT_EQ(effect_of(parse("CREATE INDEX i ON other.t (v)"), "ks", schema()), Effect::missing);
}

}  // namespace
}  // namespace penumbra::cql::ddl
