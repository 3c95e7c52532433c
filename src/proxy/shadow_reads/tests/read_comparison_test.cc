#include "proxy/shadow_reads/read_comparison.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/tests/support/recorded.h"
#include "cql/language/parser.h"
#include "cql/protocol/rows.h"
#include "cql/types/scalars.h"
#include "cql/types/value.h"

namespace penumbra::proxy {
namespace {

using cluster::testing::recorded;

cql::Table table_of(std::string name) {
    cql::Table table;
    table.keyspace = "app";
    table.name = std::move(name);
    table.columns = {{"k", cql::scalar(cql::TypeKind::int_), cql::ColumnKind::partition_key, 0},
                     {"v", cql::scalar(cql::TypeKind::decimal)}};
    return table;
}

// ---- what is not compared

std::string why_not(std::string_view text, bool one_partition = true, const cql::Table& table = table_of("rows")) {
    const auto statement = cql::parse(text);
    ReadAsked asked{statement};
    asked.table = &table;
    asked.one_partition = one_partition;
    const auto why = why_not_compared(asked);
    return why ? std::string(to_string(*why)) : "";
}

TEST(WhyNotCompared, GoesByWhatTheStatementAsks) {
    for (const auto& [text, why] : std::vector<std::pair<const char*, const char*>>{
             {"SELECT * FROM app.rows WHERE k = 1", ""},
             {"SELECT v, token(k) AS t FROM app.rows WHERE k = ? ORDER BY c DESC LIMIT 10", ""},
             {"SELECT count(*) FROM app.rows WHERE k = 1", ""},
             {"SELECT now() FROM app.rows WHERE k = 1", "changing_value"},
             {"SELECT v FROM app.rows WHERE k = 1 AND c < currentTimestamp()", "changing_value"},
             {"SELECT app.mine(v) FROM app.rows WHERE k = 1", "changing_value"},
             {"SELECT k, WRITETIME(v) FROM app.rows WHERE k = 1", "write_time"},
             {"SELECT max(ttl(v)) FROM app.rows WHERE k = 1", "write_time"},
             {"SELECT JSON * FROM app.rows WHERE k = 1", "json"},
             {"SELECT toJson(v) FROM app.rows WHERE k = 1", "json"},
             {"SELECT v FROM app.rows ORDER BY e ANN OF [1, 2] LIMIT 3", "nearest"},
             {"DESCRIBE TABLES", "system_table"},
             {"SELECT v FROM app.rows WHERE k ~ 1", "not_understood"}}) {
        EXPECT_EQ(why_not(text), why) << text;
    }
}

TEST(WhyNotCompared, OfManyPartitionsOnlyWhatNeedsNoOrder) {
    EXPECT_EQ(why_not("SELECT * FROM app.rows", false), "");
    EXPECT_EQ(why_not("SELECT * FROM app.rows WHERE k IN (1, 2) PER PARTITION LIMIT 1", false), "");
    EXPECT_EQ(why_not("SELECT * FROM app.rows LIMIT 10", false), "unordered_limit");
    EXPECT_EQ(why_not("SELECT count(*) FROM app.rows", false), "aggregate");
}

TEST(WhyNotCompared, GoesByTheRequestAndTheTable) {
    const auto statement = cql::parse("SELECT v FROM app.rows WHERE k = 1");
    auto table = table_of("rows");
    const auto ask = [&](auto change) {
        ReadAsked asked{statement, &table, false, true};
        change(asked);
        return why_not_compared(asked);
    };
    EXPECT_EQ(ask([](auto&) {}), std::nullopt);
    EXPECT_EQ(ask([](auto& asked) { asked.consistency = cql::Consistency::local_serial; }), NotCompared::serial);
    EXPECT_EQ(ask([](auto& asked) { asked.traced = true; }), NotCompared::traced);
    EXPECT_EQ(ask([](auto& asked) { asked.later_page = true; }), NotCompared::later_page);
    EXPECT_EQ(ask([](auto& asked) { asked.is_system = true; }), NotCompared::system_table);
    EXPECT_EQ(ask([](auto& asked) { asked.table = nullptr; }), NotCompared::not_understood);
    table.masked = {"v"};
    EXPECT_EQ(ask([](auto&) {}), NotCompared::masked);
    table.is_view = true;
    EXPECT_EQ(ask([](auto&) {}), NotCompared::view);
}

// ---- answers

struct Said {
    std::vector<std::pair<int, const char*>> rows;  ///< k, and v as a literal
    bool more = false;
    bool described = true;
};

Bytes answer(const Said& said) {
    cql::RowsBuilder built("app", "rows");
    const auto& decimal = cql::scalar(cql::TypeKind::decimal);
    built.add_column("k", cql::scalar(cql::TypeKind::int_));
    built.add_column("v", decimal);
    const std::vector<Bytes> values;
    for (const auto& [k, v] : said.rows) {
        built.add(cql::encode_int(k));
        if (v == nullptr) {
            built.add(cql::CellView::null());
        } else {
            built.add(cql::from_literal(*decimal, v).value());
        }
    }
    auto view = built.view(!said.described);
    const Bytes state{1, 2, 3};
    if (said.more) view.metadata.paging_state = cql::CellView(state);
    Bytes frame;
    cql::encode_rows(frame, {}, view);
    return frame;
}

cql::FrameView view(const Bytes& frame) {
    return cql::view_frame(frame, cql::Direction::response).value();
}

Likeness compare(const Said& one, const Said& other, RowOrder order) {
    const auto a = answer(one), b = answer(other);
    const auto there = compare_answers(view(a), view(b), order), back = compare_answers(view(b), view(a), order);
    EXPECT_EQ(there, back) << "neither side is special";
    return there;
}

TEST(CompareAnswers, ByValueAndNotByBytes) {
    const Said plain{{{1, "1.0"}, {2, nullptr}}};
    EXPECT_EQ(compare(plain, {{{1, "1.00"}, {2, nullptr}}}, RowOrder::shared), Likeness::equal);
    EXPECT_EQ(compare(plain, {{{1, "1.0"}, {2, nullptr}}, false, false}, RowOrder::shared), Likeness::equal)
        << "a client that knows the columns gets none";
    EXPECT_EQ(compare(plain, {{{1, "1.1"}, {2, nullptr}}}, RowOrder::shared), Likeness::different);
    EXPECT_EQ(compare(plain, {{{1, "1.0"}, {2, "0"}}}, RowOrder::shared), Likeness::different);
    EXPECT_EQ(compare(plain, {}, RowOrder::shared), Likeness::different);
    EXPECT_EQ(compare({}, {}, RowOrder::shared), Likeness::equal);
}

TEST(CompareAnswers, ByOrderWhereBothHaveOne) {
    const Said up{{{1, "1"}, {2, "2"}}}, down{{{2, "2.0"}, {1, "1.0"}}};
    EXPECT_EQ(compare(up, down, RowOrder::shared), Likeness::different);
    EXPECT_EQ(compare(up, down, RowOrder::none), Likeness::equal);
    EXPECT_EQ(compare(up, {{{2, "2"}, {2, "2"}}}, RowOrder::none), Likeness::different);
}

TEST(CompareAnswers, PagesEndAnywhere) {
    const Said all{{{1, "1"}, {2, "2"}}}, half{{{1, "1"}}, true}, other_half{{{1, "3"}}, true}, empty{{}, true};
    EXPECT_EQ(compare(all, half, RowOrder::shared), Likeness::equal);
    EXPECT_EQ(compare(all, other_half, RowOrder::shared), Likeness::different);
    EXPECT_EQ(compare(all, {{{1, "1"}}}, RowOrder::shared), Likeness::different) << "there is no more to come";
    EXPECT_EQ(compare(all, empty, RowOrder::shared), Likeness::unknown) << "nothing was compared";
    EXPECT_EQ(compare(all, half, RowOrder::none), Likeness::unknown);
}

TEST(CompareAnswers, NamesThePartitionsThatDiffer) {
    const auto one = answer({{{1, "1"}, {2, "2"}, {3, "3"}}}), other = answer({{{3, "3.0"}, {2, "7"}, {4, "4"}}});
    const auto key = [](int k) { return cql::encode_int(k); };
    EXPECT_THAT(partitions_that_differ(view(one), view(other), table_of("rows"), 8),
                ::testing::UnorderedElementsAre(key(1), key(2), key(4)));
    EXPECT_EQ(partitions_that_differ(view(one), view(other), table_of("rows"), 2).size(), 2U);
    auto renamed = table_of("rows");
    renamed.columns.front().name = "id";
    EXPECT_TRUE(partitions_that_differ(view(one), view(other), renamed, 8).empty()) << "not selected";
}

// ---- what real servers say

/// Of the same steps on two servers: reads that may be compared and that both answered with rows.
struct Agreement {
    std::size_t equal = 0;
    std::vector<std::string> different;
};

Agreement agreement(const char* one, const char* other) {
    const auto table = table_of("any");
    const auto theirs = recorded(other);
    Agreement found;
    for (const auto& step : recorded(one)) {
        const bool later_page = step.step.find(".p") != std::string::npos;
        if ((step.scenario() != "values" && step.scenario() != "reads") || later_page) continue;
        const auto there = std::ranges::find(theirs, step.step, &cluster::testing::Recorded::step);
        const auto statement = cql::parse(std::string_view(step.text));
        ReadAsked asked{statement, &table, statement.table.keyspace.starts_with("system")};
        asked.one_partition = statement.value_of("k") != nullptr;
        if (there == theirs.end() || there->text != step.text || why_not_compared(asked)) continue;
        const auto likeness = compare_answers(view(step.answer), view(there->answer),
                                              asked.one_partition ? RowOrder::shared : RowOrder::none);
        if (likeness == Likeness::equal) ++found.equal;
        if (likeness == Likeness::different) found.different.push_back(step.step);
    }
    return found;
}

TEST(CompareAnswers, TwoCassandrasAgree) {
    const auto versions = agreement("cassandra-4.1", "cassandra-5.0");
    EXPECT_GT(versions.equal, 100U);
    EXPECT_THAT(versions.different, ::testing::IsEmpty());
}

TEST(CompareAnswers, ACassandraAndAScyllaDifferWhereAnApplicationWouldSeeIt) {
    const auto kinds = agreement("cassandra-5.0", "scylla-5.2");
    EXPECT_GT(kinds.equal, 80U);
    EXPECT_THAT(kinds.different,
                ::testing::UnorderedElementsAre(
                    // A filter finds partitions that have nothing but statics; token(k) = MIN finds nothing.
                    "reads/050", "reads/056", "reads/057", "reads/058", "reads/112",
                    // A paging state of another statement.
                    "reads/175",
                    // One of the two had refused a value at the edge of its type, so the rows are others.
                    "values/062", "values/077", "values/117", "values/130", "values/149", "values/240", "values/255",
                    "values/317", "values/344", "values/356", "values/378", "values/593"));
}

}  // namespace
}  // namespace penumbra::proxy
