#include "cql/ddl/scylla_rules.h"

#include <gmock/gmock.h>

#include "cql/ddl/describe.h"
#include "cql/ddl/losses.h"

namespace penumbra::cql::ddl {
namespace {

using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;

/// The features of a release that the rules ask for.
Dialect release(std::string_view version) {
    Features features{"LWT"};
    const auto since = [&](std::string_view first, std::initializer_list<std::string_view> names) {
        if (version != "5.2" && version >= first) features.insert(names.begin(), names.end());
    };
    using namespace feature;
    since("2025.1", {kCheckedCompactionOptions, kUncheckedTombstoneCompaction, kTablets, kEnterprise});
    since("2026.1", {kTabletOptions, kCompressionDictionaries, kVectorIndexes, kCountersWithTablets, kRackLists});
    since("2026.2", {kRowTtl});
    return Dialect::scylladb(features);
}

std::string sent(const std::string& text, const Dialect& to, const Options& options = {}) {
    const auto translation = translate(text, to, options);
    if (translation.refused()) return "refused: " + translation.refusal;
    if (translation.steps.empty()) return "nothing";
    const auto& step = translation.steps.at(0).text;
    EXPECT_EQ(translation.changes.empty(), step == text) << text;
    auto again = options;
    again.datacenters.clear();
    EXPECT_TRUE(translate(step, to, again).changes.empty()) << step;
    return step == text ? "same" : step;
}

std::string keyspace_with(std::string_view replicas) {
    return "CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', " + std::string(replicas) + "}";
}

Options three_racks() {
    Options options;
    options.racks = {{"eu", {"a", "b", "c"}}};
    return options;
}

constexpr std::string_view kVnodes = " AND tablets = {'enabled': false}";

TEST(ScyllaRules, AKeyspaceGetsTabletsOnlyWhereTheyTakeEveryTable) {
    const auto three = keyspace_with("'eu': 3");
    EXPECT_EQ(sent(three, release("5.2"), three_racks()), "same");
    EXPECT_EQ(sent(three, release("2025.1"), three_racks()), three + std::string(kVnodes));
    EXPECT_EQ(sent(three, release("2026.1"), three_racks()), "same");
    EXPECT_THAT(sent(keyspace_with("'eu': 2"), release("2026.1"), three_racks()), EndsWith(kVnodes));
    EXPECT_THAT(sent(keyspace_with("'replication_factor': 2"), release("2026.1"), three_racks()), EndsWith(kVnodes));
    EXPECT_EQ(sent(three + " AND tablets = {'enabled': true}", release("2025.1")), "same");
    EXPECT_EQ(sent(three + " AND tablets = {'enabled': true}", release("5.2")), three);
    const std::string simple =
        "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}";
    EXPECT_EQ(sent(simple, release("2026.1")), "same");
    EXPECT_THAT(sent(simple, release("2026.2")), EndsWith(kVnodes));
}

TEST(ScyllaRules, ARackListIsKeptMappedOrCounted) {
    auto options = three_racks();
    EXPECT_EQ(sent(keyspace_with("'eu': ['a', 'b']"), release("2026.1"), options), "same");
    EXPECT_EQ(sent(keyspace_with("'eu': ['x', 'y', 'z']"), release("2026.1"), options), keyspace_with("'eu': '3'"));
    EXPECT_EQ(sent(keyspace_with("'eu': ['a', 'b']"), release("5.2"), options), keyspace_with("'eu': '2'"));
    EXPECT_THAT(sent(keyspace_with("'dc1': 3"), release("5.2"), options), HasSubstr("no data centre 'dc1', only 'eu'"));
    options.datacenters["dc1"] = {"eu", ""};
    EXPECT_EQ(sent(keyspace_with("'dc1': ['a']"), release("2026.1"), options), keyspace_with("'eu': ['a']"));
    EXPECT_EQ(sent(keyspace_with("'dc1': ['a']"), Dialect::cassandra(5, 0), options), keyspace_with("'eu': '1'"));
}

TEST(ScyllaRules, TableOptionsFollowTheRelease) {
    const std::string alter = "ALTER TABLE t WITH ";
    const auto leveled = alter + "compaction = {'class': 'LeveledCompactionStrategy'";
    EXPECT_EQ(sent(leveled + ", 'fanout_size': 5}", release("5.2")), "same");
    EXPECT_EQ(sent(leveled + ", 'fanout_size': 5, 'log_all': true}", release("2025.1")), leveled + "}");
    const auto windows =
        alter + "default_time_to_live = 31536000 AND compaction = {'class': 'TimeWindowCompactionStrategy'";
    EXPECT_EQ(sent(windows + "}", release("5.2")), windows + ", 'compaction_window_size': '8'}");
    EXPECT_THAT(sent(alter + "compaction = {'class': 'IncrementalCompactionStrategy'}", release("5.2")),
                HasSubstr("SizeTiered"));
    EXPECT_EQ(sent(alter + "compression = {'sstable_compression': 'LZ4WithDictsCompressor'}", release("2025.1")),
              alter + "compression = {'sstable_compression': 'LZ4Compressor'}");
    EXPECT_EQ(sent(alter + "scylla_encryption_options = {'key_provider': 'x'}", release("5.2")), "nothing");
    EXPECT_EQ(sent(alter + "large_data_guardrails_enabled = true", Dialect::cassandra(5, 0)), "nothing");
    EXPECT_EQ(sent("ALTER TABLE t TTL ends", release("2026.2")), "same");
    EXPECT_EQ(sent("ALTER TABLE t TTL ends", release("2026.1")), "nothing");
    EXPECT_EQ(sent("ALTER TABLE t TTL ends", Dialect::cassandra(5, 0)), "nothing");
}

Table documents() {
    Table table;
    table.keyspace = "k";
    table.name = "t";
    const auto vector = parse_type("vector<float, 3>", "k", {}).value();
    table.columns = {{"p", scalar(TypeKind::int_), ColumnKind::partition_key, 0},
                     {"W", scalar(TypeKind::int_)},
                     {"f", freeze(set_of(scalar(TypeKind::int_)))},
                     {"v", vector}};
    return table;
}

TEST(ScyllaRules, AnIndexOnAVectorStaysAVectorIndex) {
    const auto schema = std::make_shared<Schema>();
    schema->add_table(documents());
    Options options;
    options.tables = schema;
    options.keyspace = "k";
    const std::string sai =
        "CREATE INDEX i ON t (v) USING 'sai' WITH OPTIONS = {'similarity_function': 'COSINE', 'x': 1}";
    EXPECT_EQ(sent(sai, release("2026.1"), options),
              "CREATE CUSTOM INDEX i ON t (v) USING 'vector_index' WITH OPTIONS = {'similarity_function': 'COSINE'}");
    EXPECT_THAT(sent(sai, release("2025.1"), options), HasSubstr("refused: vector indexes require"));
    EXPECT_EQ(sent("CREATE CUSTOM INDEX i ON t ((p), v, f) USING 'vector_index'", Dialect::cassandra(5, 0)),
              "CREATE INDEX i ON t (v) USING 'sai'");
}

TEST(ScyllaRules, StoredIndexTargetsBecomeCql) {
    const auto text = [](const std::string& stored, const std::string& kind = {}) {
        return create_index(documents(), {"i", index_target(stored), kind, {{"target", stored}}});
    };
    EXPECT_EQ(text(R"({"pk":["p"],"ck":["W"]})"), R"(CREATE INDEX i ON k.t ((p), "W"))");
    EXPECT_EQ(text("f"), "CREATE INDEX i ON k.t (full(f))");
    EXPECT_EQ(text(R"({"tc":"v","pk":["p"],"fc":["f"]})", "vector_index"),
              "CREATE CUSTOM INDEX i ON k.t ((p), v, f) USING 'vector_index'");
}

TEST(Losses, EachIsNamedWithItsConsequence) {
    auto table = documents();
    Schema from, to;
    to.add_table(table);
    table.masks["W"] = "mask_default()";
    table.row_ttl_column = "W";
    table.triggers = {"audit"};
    table.unknown = {"the extension x"};
    table.options = {{"scylla_encryption_options", "{'key_provider': 'LocalFileSystemKeyProviderFactory'}"},
                     {"novel", "1"},
                     {"paxos_grace_seconds", "5"}};
    from.add_table(table);
    std::vector<std::string> said;
    for (const auto& loss : losses_of(table, from, to, Dialect::cassandra(4, 1))) said.push_back(loss.what);
    EXPECT_THAT(said,
                ElementsAre(HasSubstr("W is not masked"), HasSubstr("is not encrypted"), HasSubstr("never expire"),
                            HasSubstr("the extension x is unknown"), HasSubstr("the trigger audit"),
                            HasSubstr("novel = 1 is unknown"), HasSubstr("paxos_grace_seconds = 5 omitted")));
    EXPECT_TRUE(lost_protections(table, table).empty());
    EXPECT_THAT(missing_statements(from, to, {"k"}, {}),
                ElementsAre(R"(ALTER TABLE k.t ALTER "W" MASKED WITH mask_default())", R"(ALTER TABLE k.t TTL "W")"));
}

}  // namespace
}  // namespace penumbra::cql::ddl
