#include "cql/ddl/option_rule.h"

#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>

#include "cql/ddl/describe.h"
#include "cql/ddl/effect.h"
#include "cql/language/parser.h"

namespace penumbra::cql::ddl {
namespace {

const Dialect kAnyScylla = Dialect::scylladb();
const Dialect kCassandra5 = Dialect::cassandra(5, 0);

/// What the server gets after it has responded with these errors. "fails" if one of them teaches nothing.
std::string sent_after(const std::string& text, const Dialect& to, const std::vector<std::string>& errors,
                       Options options = {}) {
    for (const auto& error : errors) {
        if (!learn_from_refusal(translate(text, to, options).steps.at(0).text, error, options)) return "fails";
    }
    const auto translation = translate(text, to, options);
    if (translation.steps.empty()) return "nothing";
    EXPECT_EQ(translation.changes.empty(), translation.steps[0].text == text) << text;
    return translation.steps[0].text;
}

std::shared_ptr<Schema> server_with(const std::string& table, const std::string& column) {
    auto schema = std::make_shared<Schema>();
    schema->add_table({"system_schema", table, {{column, scalar(TypeKind::text)}}});
    return schema;
}

TEST(OptionRule, AKnownOptionGoesToAServerThatHasItsColumn) {
    const std::string text = "ALTER TABLE t WITH auto_repair = {'full_enabled': 'true'}";
    Options options;
    options.there = server_with("tables", "auto_repair");
    EXPECT_EQ(sent_after(text, kCassandra5, {}, options), text);
    EXPECT_EQ(sent_after(text, kAnyScylla, {}, options), text);
    EXPECT_EQ(sent_after(text, kCassandra5, {"auto_repair option is not supported unless it is enabled"}, options),
              "nothing");
    options.there = server_with("tables", "comment");
    EXPECT_EQ(sent_after(text, kCassandra5, {}, options), "nothing");
    EXPECT_EQ(sent_after("ALTER TABLE t WITH auto_repair_enabled = true", kCassandra5, {}, options), "nothing");
}

TEST(OptionRule, AnyOtherOptionIsSentUntilTheServerRefusesIt) {
    for (const std::string start : {"ALTER TABLE t", "ALTER KEYSPACE k", "ALTER MATERIALIZED VIEW v",
                                    "CREATE TABLE t (k int PRIMARY KEY)", "CREATE INDEX ON t (v)"}) {
        const auto text = start + " WITH novel = 1 AND novel_too = 2 AND auto_repair_enabled = true";
        EXPECT_EQ(sent_after(text, kAnyScylla, {}), text);
        EXPECT_EQ(
            sent_after(text, kAnyScylla, {"Unknown property 'novel_too'", "Unknown property 'auto_repair_enabled'"}),
            start + " WITH novel = 1");
    }
}

TEST(OptionRule, AnotherRefusalStaysAFailure) {
    EXPECT_EQ(sent_after("ALTER TABLE t WITH gc_grace_seconds = 1", kCassandra5, {"gc_grace_seconds is too low"}),
              "fails");
    EXPECT_EQ(sent_after("ALTER TABLE t WITH tombstone_gc = {'mode': 'repair'}", kAnyScylla,
                         {"tombstone_gc option with mode = repair not supported"}),
              "fails");
    Options first;
    first.is_first_cluster = true;
    EXPECT_EQ(sent_after("ALTER TABLE t WITH coment = 'x'", kCassandra5, {"Unknown property 'coment'"}, first),
              "fails");
    EXPECT_EQ(sent_after("ALTER TABLE t WITH memtable = 'trie'", kCassandra5,
                         {"Memtable configuration \"trie\" not found."}, first),
              "nothing");
}

TEST(OptionRule, AClientsWrongValueFailsOnTheFirstCluster) {
    Options first;
    first.is_first_cluster = true;
    const std::string alter = "ALTER TABLE t WITH compaction = {'class': '";
    EXPECT_EQ(sent_after(alter + "Leveld'}", kCassandra5, {"Unable to find compaction strategy class 'Leveld'"}, first),
              "fails");
    EXPECT_EQ(sent_after(alter + "Windows', 'unit': 'WEEKS'}", kCassandra5, {"WEEKS is not valid for unit"}, first),
              "fails");
    EXPECT_EQ(sent_after(alter + "Windows', 'unit': 'DAYS'}", kCassandra5,
                         {"Properties specified [unit] are not understood by Windows"}, first),
              alter + "Windows'}");
    EXPECT_EQ(sent_after(alter + "SizeTieredCompactionStrategy'}", kAnyScylla,
                         {"SizeTieredCompactionStrategy is deprecated and is now an alias"}, first),
              alter + "IncrementalCompactionStrategy'}");
}

TEST(OptionRule, AnUnnamedIndexTakesNoClassFromAnotherOne) {
    const std::string create = "CREATE INDEX ON k.t (v)";
    Table table{"k", "t"};
    table.indexes = {{"t_v_sasi", "v", "SASIIndex", {}}};
    const auto older = std::make_shared<Schema>();
    older->add_table(table);
    Options options;
    options.origin = older;
    EXPECT_EQ(sent_after(create, kCassandra5, {}, options), create + " USING 'legacy_local_table'");

    table.indexes.insert(table.indexes.begin(), {"t_v_idx", "v", "sai", {}});
    const auto newer = server_with("column_masks", "column_name");
    newer->add_table(table);
    options.origin = newer;
    EXPECT_EQ(sent_after(create, kCassandra5, {}, options), create + " USING 'sai'");
}

TEST(OptionRule, ARefusedSubOptionOrClassIsAllThatIsLost) {
    const std::string alter = "ALTER TABLE t WITH compaction = {'class': '";
    EXPECT_EQ(sent_after(alter + "LeveledCompactionStrategy', 'a1': 1, 'a2': 2, 'kept': 3}", kCassandra5,
                         {"Properties specified [a1, a2] are not understood by LeveledCompactionStrategy"}),
              alter + "LeveledCompactionStrategy', 'kept': 3}");
    for (const std::string strategy : {"SizeTieredCompactionStrategy", "UnifiedCompactionStrategy"}) {
        EXPECT_EQ(sent_after(alter + strategy + "', 'min_threshold': 6}", kAnyScylla,
                             {"SizeTieredCompactionStrategy is deprecated"}),
                  alter + "IncrementalCompactionStrategy', 'min_threshold': 6}");
    }
    EXPECT_EQ(sent_after(alter + "com.example.Mine'}", kAnyScylla, {"Unable to find class 'com.example.Mine'"}),
              "nothing");
    const std::string index = "CREATE CUSTOM INDEX ON t (v) USING 'pattern_index' WITH OPTIONS = {'kept': 'x'";
    EXPECT_EQ(sent_after(index + ", 'later': 'y'}", kAnyScylla, {"Unsupported option later"}),
              "CREATE CUSTOM INDEX ON t (v) USING 'pattern_index' WITH options = {'kept': 'x'}");
}

TEST(OptionRule, NoDefaultOfTheOtherServerChoosesAnIndexClassOrAccord) {
    const std::string create = "CREATE INDEX i ON k.t (v)";
    Options options;
    options.origin = std::make_shared<Schema>();
    EXPECT_EQ(sent_after(create, kCassandra5, {}, options), create + " USING 'legacy_local_table'");
    EXPECT_EQ(sent_after(create, Dialect::cassandra(4, 1), {}, options), create);

    const auto newer = server_with("column_masks", "column_name");
    options.origin = newer;
    EXPECT_EQ(sent_after(create, kCassandra5, {}, options), create) << "no server has chosen yet";
    Table table{"k", "t"};
    table.indexes = {{"i", "v", "sai", {}}};
    newer->add_table(table);
    EXPECT_EQ(sent_after(create, kCassandra5, {}, options), create + " USING 'sai'");

    const std::string plain = "CREATE TABLE k.u (k int PRIMARY KEY)";
    const auto six = Dialect::cassandra(6, 0);
    EXPECT_EQ(sent_after(plain, six, {}, options), plain + " WITH transactional_mode = 'off'");
    EXPECT_EQ(sent_after(plain + " WITH paxos_grace_seconds = 1", six, {}, options),
              plain + " WITH transactional_mode = 'off'");
    EXPECT_EQ(sent_after(plain + " WITH comment = '';", six, {}, options),
              plain + " WITH comment = '' AND transactional_mode = 'off';");
}

TEST(OptionRule, AConstraintHidesNoAddedColumn) {
    EXPECT_THAT(
        altered_columns(parse("ALTER TABLE t ADD (a int CHECK a > 0, m map<int, int>, b int CHECK b < 1, c int)")),
        ::testing::ElementsAre("a", "m", "b", "c"));
}

}  // namespace
}  // namespace penumbra::cql::ddl
