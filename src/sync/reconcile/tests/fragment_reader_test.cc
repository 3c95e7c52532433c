#include "sync/reconcile/fragment_reader.h"

#include <algorithm>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "cql/protocol/error_message.h"
#include "cql/types/elements.h"
#include "cql/types/scalars.h"
#include "sync/reconcile/element_expiry.h"
#include "sync/tests/fake_session.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

/// ks.tags (k int PRIMARY KEY, s set<int>) with the one element 7, on four nodes with three replicas.
class FragmentReplicas : public ::testing::Test {
  protected:
    FragmentReplicas() {
        table.keyspace = "ks";
        table.name = "tags";
        table.columns = {test::column("k", integer, cql::ColumnKind::partition_key, 0),
                         test::column("s", cql::set_of(integer), cql::ColumnKind::regular)};
        for (int port = 1; port <= 4; ++port)
            from.replicas.nodes.push_back(Endpoint::parse(fmt::format("127.0.0.1:{}", port)).value());
        from.replicas.quorum = 2;
        from.on_send = [this] { from.reply = fragments_at(written.at(from.sent_to.port() - 1U)); };
        from.answer = [this](const auto&) { return Result<cql::Rows>(the_row()); };
        loop.on([this] { stop = std::make_unique<StopSignal>(); });
    }
    ~FragmentReplicas() override {
        loop.on([this] {
            work.reset();
            stop.reset();
        });
    }

    /// 0: the node has nothing. Negative: it refuses the statement.
    static Bytes fragments_at(int timestamp) {
        Bytes frame;
        if (timestamp < 0) {
            cql::ErrorMessage refusal;
            refusal.code = cql::ErrorCode::syntax_error;
            cql::encode_error(frame, {}, refusal);
            return frame;
        }
        cql::RowsBuilder rows("ks", "tags_$mutation_fragments");
        rows.add_column("partition_region", cql::scalar(cql::TypeKind::tinyint));
        rows.add_column("metadata", cql::scalar(cql::TypeKind::text));
        rows.add_column("k", cql::scalar(cql::TypeKind::int_));
        if (timestamp > 0) {
            rows.add(bytes_of("\2"));
            rows.add(bytes_of(fmt::format(
                R"({{"columns":{{"s":{{"cells":[{{"key":"7","value":{{"is_live":true,"timestamp":{}}}}}]}}}}}})",
                timestamp)));
            rows.add(BytesView(cql::encode_int(7)));
        }
        cql::encode_rows(frame, {}, rows.view());
        return frame;
    }
    cql::Rows the_row() const {
        cql::RowsBuilder rows("ks", "tags");
        for (const auto& column : table.columns) rows.add_column(column.name, column.type);
        cql::ElementsBuilder set(*table.columns[1].type);
        set.add(BytesView(seven));
        rows.add(BytesView(seven));
        rows.add(BytesView(std::move(set).finish()));
        return testing::answered(rows);
    }
    std::vector<RowRef> date(const std::vector<RowRef>& rows) {
        const auto undated = loop.run<Result<UndatedRows>>([&] {
            work = std::make_unique<Work>(Pair{from, to, traffic, range_lock, routing::ScopeId(1), {}, ""},
                                          WorkOptions(), *stop);
            return date_by_fragments(work.get(), TableShape::make(table, table, {}, "").value(), rows);
        });
        return undated.value().elements;
    }
    /// The write time that the element gets.
    std::optional<std::int64_t> dated() {
        const RowKey key{cql::murmur3_token(seven), seven, false, {}};
        RowImage image{{{0, true, seven, {}, std::nullopt, 0}}, {}};
        const auto undated = date({{&key, &image}});
        EXPECT_EQ(undated.empty(), image.cells[0].written.has_value());
        return image.cells[0].written;
    }

    const cql::TypePtr integer = cql::scalar(cql::TypeKind::int_);
    const Bytes seven = cql::encode_int(7);
    cql::Table table;
    std::vector<int> written;  ///< by node
    cluster::testing::Loop loop;
    testing::FakeSession from, to;
    NoTraffic traffic;
    RangeLock range_lock;
    std::unique_ptr<StopSignal> stop;
    std::unique_ptr<Work> work;
};

TEST_F(FragmentReplicas, AQuorumOutvotesAStaleReplica) {
    written = {10, 0, 20, 20};
    EXPECT_EQ(dated(), 20);
    EXPECT_EQ(from.sent_at.size(), 3U);
    written = {10, 0, 0, 0};
    EXPECT_EQ(dated(), std::nullopt);
}

TEST_F(FragmentReplicas, AreReadUntilTheClusterHasEnabledWriteTimesOfElements) {
    auto schema = std::make_shared<cql::Schema>();
    schema->set_features(
        {std::string(cql::feature::kUncheckedTombstoneCompaction), std::string(cql::feature::kElementTimes)});
    from.scylla = true;
    from.schema_now = [schema] { return schema; };
    from.answer = [this](const auto& asked) -> Result<cql::Rows> {
        if (!asked.text.contains("WRITETIME")) return the_row();
        auto refusal = testing::server_says(cql::ErrorCode::invalid);
        refusal.what = "WRITETIME on a subscript is not supported until all nodes in the cluster are upgraded";
        return fail(refusal);
    };
    written = {10, 0, 20, 20};
    const RowKey key{cql::murmur3_token(seven), seven, false, {}};
    RowImage image{{{0, true, seven, {}, std::nullopt, 0}}, {}};
    const auto source = loop.run<Result<ExpirySource>>([&] {
        WorkOptions options;
        options.evidence.probes_ttls = true;
        work = std::make_unique<Work>(Pair{from, to, traffic, range_lock, routing::ScopeId(1), {}, ""}, options, *stop);
        return find_expiries(work.get(), TableShape::make(table, table, {}, "").value(), {{&key, &image}});
    });
    ASSERT_TRUE(source) << source.error().what;
    EXPECT_TRUE(from.asked.front().text.contains("WRITETIME"));
    EXPECT_EQ(image.cells[0].written, 20);
}

TEST_F(FragmentReplicas, TheReplicasOfATabletAreAskedFirstAndOtherNodesIfItHasMoved) {
    from.tablet = {from.replicas.nodes[2], from.replicas.nodes[3]};
    written = {0, 0, 20, 20};
    EXPECT_EQ(dated(), 20);
    EXPECT_EQ(from.sent_at.size(), 2U);
    written = {30, 0, 0, 20};
    EXPECT_EQ(dated(), 30);
}

TEST_F(FragmentReplicas, AStatementNamesOnlyPartitionsWhoseValuesAndTokensAscendTogether) {
    std::vector<RowKey> by_value;
    for (int k = 1'000'000; k < 1'000'100; ++k)
        by_value.push_back({cql::murmur3_token(cql::encode_int(k)), cql::encode_int(k), false, {}});
    RowImage image{{{0, true, seven, {}, std::nullopt, 0}}, {}};
    std::vector<RowRef> rows;
    rows.reserve(by_value.size());
    for (const auto& key : by_value) rows.push_back({&key, &image});
    std::ranges::sort(rows, {}, [](const RowRef& row) { return row.key->token; });

    std::size_t named = 0;
    from.replicas.nodes.resize(1);
    from.answer = [](const auto&) { return Result<cql::Rows>(cql::Rows()); };
    from.on_send = [&] {
        from.reply = fragments_at(0);
        std::vector<cql::Token> tokens;
        for (const auto& key : by_value) {
            if (!std::ranges::search(from.sent, key.partition).empty()) tokens.push_back(key.token);
        }
        EXPECT_TRUE(std::ranges::is_sorted(tokens));
        named += tokens.size();
    };
    date(rows);
    EXPECT_EQ(named, by_value.size());
    EXPECT_LE(from.sent_at.size(), 20U);
}

TEST_F(FragmentReplicas, ARefusalLeavesTheRowToTheRules) {
    written = {-1, -1, -1, -1};
    EXPECT_EQ(dated(), std::nullopt);
    EXPECT_EQ(from.sent_at.size(), 1U);
}

TEST_F(FragmentReplicas, TabletsRequireALaterRelease) {
    auto schema = std::make_shared<cql::Schema>();
    from.schema_now = [&] { return schema; };
    EXPECT_FALSE(shows_fragments(from.schema(), table));
    schema->set_features({std::string(cql::feature::kCheckedCompactionOptions)});
    EXPECT_FALSE(shows_fragments(from.schema(), table)) << "5.4";
    schema->set_features({std::string(cql::feature::kUncheckedTombstoneCompaction)});
    EXPECT_TRUE(shows_fragments(from.schema(), table));
    schema->edit_keyspace_options("ks")["tablets"] = "{'enabled': true}";
    EXPECT_FALSE(shows_fragments(from.schema(), table));
}

TEST_F(FragmentReplicas, AStatementWithTooManyKeysIsHalved) {
    int k = 1'000'000;
    while (cql::murmur3_token(cql::encode_int(k)) < cql::murmur3_token(seven)) ++k;
    const RowKey first{cql::murmur3_token(seven), seven, false, {}};
    const RowKey second{cql::murmur3_token(cql::encode_int(k)), cql::encode_int(k), false, {}};
    int refusals = 0;
    from.on_send = [&] {
        from.reply = fragments_at(std::ranges::search(from.sent, second.partition).empty() ? 20 : 0);
        if (text_of(from.sent).find(" IN (") == std::string_view::npos) return;
        ++refusals;
        from.reply.clear();
        cql::encode_error(from.reply, {},
                          {cql::ErrorCode::server_error, "partition-key cartesian product size 2 is too large", {}});
    };
    from.answer = [&](const auto& asked) {
        return Result<cql::Rows>(asked.values.at(0) == second.partition ? cql::Rows() : the_row());
    };
    RowImage image{{{0, true, seven, {}, std::nullopt, 0}}, {}};
    auto deleted = image;
    EXPECT_TRUE(date({{&first, &image}, {&second, &deleted}}).empty());
    EXPECT_EQ(refusals, 1);
    EXPECT_EQ(image.cells[0].written, 20);
}

TEST_F(FragmentReplicas, WithoutFragmentsTheRuleOfTheTableGivesTheExpiry) {
    const RowKey key{cql::murmur3_token(seven), seven, false, {cql::encode_text("c")}};
    const auto shape = test::wide_shape();
    cql::ElementsBuilder list(*shape->column(test::l).type);
    list.add(BytesView(seven));
    const auto value = std::move(list).finish();
    const auto row_with = [&](std::int64_t cell, std::optional<std::int64_t> elements) {
        RowImage row{
            {{test::s, true, seven, {}, std::nullopt, elements.value_or(0)}, {test::v, false, {}, seven, 1, cell}},
            {{test::l, value, {}}}};
        if (elements) row.wholes[0].expiries = {*elements};
        return row;
    };
    const auto by_rule = [&](const std::string& rule, std::int64_t cell) {
        auto row = row_with(cell, std::nullopt);
        const WorkOptions options;
        options.evidence.ttl_rules->set(parse_ttl_rules({"ks.t=" + rule}).value());
        const auto source = loop.run<Result<ExpirySource>>([&] {
            work = std::make_unique<Work>(Pair{from, to, traffic, range_lock, routing::ScopeId(1), {}, ""}, options,
                                          *stop);
            return find_expiries(work.get(), shape, {{&key, &row}});
        });
        EXPECT_EQ(source.value(), rule == "none" ? ExpirySource::none : ExpirySource::rule);
        return row;
    };
    EXPECT_EQ(by_rule("none", 500), row_with(500, std::nullopt));
    EXPECT_EQ(by_rule("row", 500), row_with(500, 500));
    EXPECT_EQ(by_rule("row", 0), row_with(0, 0));
    const auto earliest = Clock::system().wall_micros() / 1'000'000 + 60;
    const auto fixed = by_rule("60s", 500);
    EXPECT_EQ(fixed, row_with(500, fixed.cells[0].expires));
    EXPECT_GE(fixed.cells[0].expires, earliest);
    EXPECT_LE(fixed.cells[0].expires, Clock::system().wall_micros() / 1'000'000 + 60);
}

}  // namespace
}  // namespace penumbra::sync
