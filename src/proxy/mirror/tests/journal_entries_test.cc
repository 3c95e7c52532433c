#include "proxy/mirror/journal_entries.h"

#include <gtest/gtest.h>

#include "base/tests/excess.h"
#include "cluster/schema_reader.h"
#include "proxy/tests/support/planned_request.h"

namespace penumbra::proxy::testing {
namespace {

class EntryBuilder : public PlannedRequest {
  protected:
    static WriteOutcome ended(LegOutcome primary, LegOutcome shadow) {
        return {.primary = {Side::source, primary}, .shadow = {Side::target, shadow}};
    }
    static std::string batch_of_rows(int statements, int rows) {
        std::string text = "BEGIN BATCH ";
        for (int i = 0; i < statements; ++i)
            text += fmt::format("UPDATE app.rows SET v = 'x' WHERE tenant = 'acme' AND id = {}; ", i % rows);
        return text + "APPLY BATCH";
    }
    std::vector<sync::OwedResync> resyncs(const WriteOutcome& outcome) {
        JournalEntries builder(request, outcome, clock, scratch);
        std::vector<sync::OwedResync> decoded;
        for (const auto& entry : builder.resyncs())
            decoded.push_back(std::get<sync::OwedResync>(sync::decode_owed(builder.payload(entry)).value()));
        return decoded;
    }
};

TEST_F(EntryBuilder, ACounterUpdateNamesItsRow) {
    using cluster::testing::as_rows;
    auto rows = cluster::testing::sample_schema();
    rows.columns.push_back({"app", "hits", "day", "clustering", "int", 0, "asc"});
    auto schema =
        cluster::build_schema(as_rows(rows.keyspace_rows()), as_rows(rows.table_rows()), as_rows(rows.column_rows()),
                              as_rows(rows.type_rows()), as_rows(rows.view_rows()));
    router = World::router(Phase::shadow_sync, Phase::source_only, std::move(schema).value());
    plan("UPDATE app.hits SET n = n + 1 WHERE tenant = 'acme' AND day = 7");
    const auto named = resyncs({});
    ASSERT_EQ(named.size(), 1U);
    EXPECT_EQ(named[0].clustering, std::vector<Bytes>{cql::encode_int(7)});
}

TEST_F(EntryBuilder, ACounterUpdateWithInNamesEachPartitionOnce) {
    plan("UPDATE app.hits SET n = n + 1 WHERE tenant IN ('zeta', 'acme', 'zeta')");
    const auto named = resyncs({});
    ASSERT_EQ(named.size(), 2U);
    EXPECT_EQ(text_of(named[0].partition_key), "acme");
    EXPECT_EQ(text_of(named[1].partition_key), "zeta");
}

TEST_F(EntryBuilder, AListPastTheCapacityResyncsItsTable) {
    const Excess excess;
    std::string text = "UPDATE app.hits SET n = n + 1 WHERE tenant IN ('acme'";
    for (std::size_t i = 0; i < ListedPartitions::kMaxPartitions; ++i) text += fmt::format(", 't{}'", i);
    plan(text + ")");
    const auto named = resyncs({});
    ASSERT_EQ(named.size(), 1U);
    EXPECT_TRUE(named[0].partition_key.empty());
    EXPECT_EQ(excess.of(Capacity::listed_partitions), 1U);
}

TEST_F(EntryBuilder, AStatementCarriesTheProxysTimestampAndItsRow) {
    plan(kAcmeWrite, {.consistency = cql::Consistency::one}).timestamp = 42;
    const auto outcome = ended(LegOutcome::unknown, LegOutcome::ok);
    cql::FrameEdit edit;
    const auto payload = JournalEntries(request, outcome, clock, scratch).statement(PendingForm::for_both, {}, edit);
    const auto statement = std::get<sync::OwedStatement>(sync::decode_owed(payload).value());
    EXPECT_TRUE(statement.for_both);
    EXPECT_FALSE(statement.acceptance);
    EXPECT_EQ(statement.rows.size(), 1U);
    const auto query = cql::decode_query(cql::view_frame(statement.frame, cql::Direction::request).value()).value();
    EXPECT_EQ(query.parameters.timestamp, 42);
    EXPECT_EQ(query.parameters.consistency, cql::Consistency::local_quorum);
}

TEST_F(EntryBuilder, ABatchResyncsEachRowOnce) {
    const auto outcome = ended(LegOutcome::ok, LegOutcome::refused);
    plan(batch_of_rows(8, 8));
    EXPECT_EQ(resyncs(outcome).size(), 8U);
    plan(batch_of_rows(30, 20));
    const auto rows = resyncs(outcome);
    ASSERT_EQ(rows.size(), 20U);
    EXPECT_EQ(rows.back().clustering, std::vector<Bytes>{cql::encode_int(19)});
    EXPECT_EQ(ring_ranges(request, scratch).size(), 1U);
}

TEST_F(EntryBuilder, AResyncOfAnUnknownOutcomeBeginsWithAStrongerRead) {
    plan(kAcmeCondition);
    EXPECT_FALSE(resyncs(ended(LegOutcome::ok, LegOutcome::unused)).at(0).first_read);
    EXPECT_EQ(resyncs(ended(LegOutcome::unknown, LegOutcome::unused)).at(0).first_read, cql::Consistency::serial);
    plan(kAcmeCount);
    EXPECT_EQ(resyncs(ended(LegOutcome::unknown, LegOutcome::unused)).at(0).first_read, cql::Consistency::all);
}

TEST_F(EntryBuilder, AnEffectSaysWhatTheShadowMayHave) {
    using State = sync::Effect::State;
    plan(kAcmeAppend).timestamp = 42;
    Loop loop;  // The sequence of an effect comes from the shard's clock.
    const auto state = [&](LegOutcome shadow, EffectRisks risks) {
        return loop.on([&] { return effect_of(request, ended(LegOutcome::ok, shadow), risks, timestamps).state; });
    };
    EXPECT_EQ(state(LegOutcome::ok, {}), State::delivered);
    EXPECT_EQ(state(LegOutcome::refused, {}), State::unsent);
    EXPECT_EQ(state(LegOutcome::unknown, {}), State::in_doubt);
    EXPECT_EQ(state(LegOutcome::refused, {.has_unrepeatable_values = true}), State::approximate);
}

TEST_F(EntryBuilder, OnlyAnIdempotentWriteIsReplayedAsItIs) {
    const auto lost = ended(LegOutcome::unknown, LegOutcome::unused);
    EXPECT_EQ(pending_form(plan(kAcmeWrite), {}), PendingForm::statement);
    EXPECT_TRUE(may_replay_to_both(request, lost.primary));
    EXPECT_FALSE(may_arrive_late(request, lost, false));
    EXPECT_TRUE(may_arrive_late(request, lost, true));
    EXPECT_EQ(pending_form(plan(kAcmeAppend), {}), PendingForm::lists);
    EXPECT_EQ(pending_form(plan(kAcmeCount), {}), PendingForm::rows);
    EXPECT_FALSE(may_replay_to_both(request, lost.primary));
    EXPECT_TRUE(may_arrive_late(request, lost, false));
}

}  // namespace
}  // namespace penumbra::proxy::testing
