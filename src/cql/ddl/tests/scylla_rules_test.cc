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
    for (const auto& loss : losses_of(table, from, std::make_shared<Schema>(to), Dialect::cassandra(4, 1)))
        said.push_back(loss.what);
    EXPECT_THAT(said,
                ElementsAre(HasSubstr("W is not masked"), HasSubstr("is not encrypted"), HasSubstr("never expire"),
                            HasSubstr("novel = 1 is not set"), HasSubstr("the extension x is missing"),
                            HasSubstr("the trigger audit"), HasSubstr("paxos_grace_seconds = 5 omitted")));
    EXPECT_TRUE(lost_protections(table, table).empty());
    EXPECT_THAT(missing_statements(from, to, {"k"}, {}),
                ElementsAre("ALTER TABLE k.t WITH novel = 1", R"(ALTER TABLE k.t ALTER "W" MASKED WITH mask_default())",
                            R"(ALTER TABLE k.t TTL "W")"));
}

TEST(ScyllaRules, AValueBeyondALimitBecomesTheNearestOne) {
    const auto fitted = [](const std::string& option) {
        return sent("ALTER TABLE k.t WITH " + option, release("2026.2"));
    };
    EXPECT_THAT(fitted("compression = {'class': 'LZ4Compressor', 'chunk_length_in_kb': '256'}"),
                HasSubstr("'chunk_length_in_kb': '128'"));
    EXPECT_THAT(fitted("memtable_flush_period_in_ms = 30000"), EndsWith("= 60000"));
    EXPECT_EQ(fitted("memtable_flush_period_in_ms = 0"), "same");
    EXPECT_THAT(fitted("bloom_filter_fp_chance = 1e-05"), EndsWith("= 0.0001"));
    EXPECT_THAT(fitted("compaction = {'class': 'TimeWindowCompactionStrategy', 'timestamp_resolution': 'SECONDS', "
                       "'bucket_low': '0', 'tombstone_compaction_interval': '0', 'enabled': 'TRUE'}"),
                EndsWith("{'class': 'TimeWindowCompactionStrategy', 'enabled': 'true'}"));
    EXPECT_EQ(sent("ALTER TABLE k.t WITH memtable_flush_period_in_ms = 30000", Dialect::cassandra(5, 0)), "same");
    const auto long_name = "CREATE TABLE k." + std::string(49, 't') + " (k int PRIMARY KEY)";
    EXPECT_THAT(sent(long_name, release("5.2")), HasSubstr("at most 48 characters"));
    EXPECT_EQ(sent(long_name, release("2026.2")), "same");
}

TEST(ScyllaRules, WhereTabletsAreEnforcedEveryKeyspaceGetsThem) {
    auto options = three_racks();
    options.tablets_enforced = true;
    EXPECT_EQ(sent("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
                   release("2026.2"), options),
              keyspace_with("'replication_factor': 1"));
    EXPECT_EQ(sent(keyspace_with("'eu': 2") + std::string(kVnodes), release("2026.2"), options),
              keyspace_with("'eu': 2"));

    auto source = std::make_shared<Schema>();
    source->add_keyspace("k", "{'class': 'NetworkTopologyStrategy', 'eu': '5'}");
    Table hits{"k", "hits"};
    hits.is_counter = true;
    source->add_table(hits);
    options.tables = source;
    const std::string create = "CREATE TABLE k.hits (k int PRIMARY KEY, n counter)";
    EXPECT_THAT(sent(create, release("2025.1"), options), HasSubstr("refused: the keyspace has tablets"));
    EXPECT_EQ(sent(create, release("2026.2"), options), "same");
    EXPECT_THAT(sent("CREATE INDEX i ON k.t (v)", release("2026.2"), options), HasSubstr("a rack for each replica"));
}

TEST(ScyllaRules, AViewBesideItsTablesTabletsCannotWaitForRepairs) {
    const auto integer = scalar(TypeKind::int_);
    auto source = std::make_shared<Schema>();
    Table table{"k", "t", {{"p", integer, ColumnKind::partition_key, 0}, {"v", integer, ColumnKind::clustering, 0}}};
    source->add_table(table);
    table.is_view = true;
    table.base = std::exchange(table.name, "by_v");
    table.where_clause = "p IS NOT NULL AND v IS NOT NULL";
    table.options["tombstone_gc"] = "{'mode': 'repair'}";
    source->add_table(table);
    auto target = std::make_shared<Schema>();
    target->add_keyspace("k", "");
    Options options;
    options.tables = source;
    options.there = target;
    const auto create = create_view(table);
    EXPECT_EQ(sent(create, release("2026.2"), options), "same");
    target->edit_keyspace_options("k")["tablets"] = "{'enabled': true}";
    EXPECT_THAT(sent(create, release("2026.2"), options), EndsWith("tombstone_gc = {'mode': 'timeout'}"));
    EXPECT_THAT(sent(create + " AND gc_grace_seconds = 60", release("2026.2"), options),
                ::testing::HasSubstr("{'mode': 'disabled'}"));
}

}  // namespace
}  // namespace penumbra::cql::ddl
