#include "sync/replay/promotion_mode.h"

#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/capacities.h"
#include "base/tests/excess.h"
#include "cql/protocol/requests.h"
#include "cql/types/scalars.h"
#include "storage/whole_file.h"
#include "sync/tests/accepted.h"
#include "sync/tests/replaying.h"

namespace penumbra::sync {

namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

/// A failover to the target. The text of each statement is its name.
class PromotionTest : public testing::Replaying {
  protected:
    PromotionTest() {
        both_have(testing::schema_with({"v"}));
        cql::encode_void(target.reply, {});
        target.on_send = [this] {
            applied.emplace_back(
                cql::decode_query(cql::view_frame(target.sent, cql::Direction::request).value()).value().query);
            if (applied.size() == stop_after) control.changed.notify();
        };
    }

    std::int64_t next_sequence() {
        return loop.on([] { return next_effect_sequence(); });
    }
    static OwedResync row(int key) { return {"app", "rows", cql::encode_int(key)}; }
    static Bytes frame(const std::string& text) {
        Bytes out;
        cql::encode_query(out, {}, text, {});
        return out;
    }
    Bytes entry(int key, const std::string& text, EffectWrite::Kind kind = EffectWrite::Kind::counter,
                Effect::State state = Effect::State::unsent) {
        Bytes request;
        encode_owed_resync(row(key), request);
        const auto rest = kind == EffectWrite::Kind::list ? frame("rest of " + text) : Bytes();
        Bytes payload;
        encode_with_effect(request, {state, next_sequence(), {{kind, row(key), true, frame(text), rest}}}, payload);
        return payload;
    }
    void append(const Bytes& payload) {
        Replaying::append(payload);
        await_appends();
    }
    Coverage::Rows begin_resync(int key) {
        Coverage::Rows rows{routing::Side::target, routing::ScopeId(kScope), next_sequence(), {row(key)}};
        loop.run_void([&] { return coverage->begin(rows); });
        return rows;
    }
    Result<Promotion> promote(std::size_t statements = SIZE_MAX) {
        stop_after = statements;
        create();
        auto result = loop.run<Result<Promotion>>([&] {
            return replayer->promote(routing::ScopeId(kScope), [this] { return applied.size() < stop_after; });
        });
        stop();
        return result;
    }
    std::vector<std::string> keys_at_risk() const {
        std::vector<std::string> keys;
        const auto listed = AtRiskLog(*records).list(std::nullopt, 0, 100);
        for (const auto& write : listed.value()) keys.push_back(write.key);
        return keys;
    }

    std::size_t stop_after = SIZE_MAX;
    std::vector<std::string> applied;
};

TEST_F(PromotionTest, DeltasAreAppliedOnceInTheirOriginalOrderWithoutTheSource) {
    const auto first = entry(1, "first");
    append(entry(1, "second"));
    append(first);
    append(first);
    ASSERT_TRUE(promote());
    EXPECT_THAT(applied, ElementsAre("first", "second"));
    EXPECT_TRUE(source.asked.empty() && source.sent_at.empty());
    reopen();
    EXPECT_TRUE(paid());
    EXPECT_THAT(keys_at_risk(), IsEmpty());
    EXPECT_EQ(journal->owed_of(0, kScope).tagged(tag::kReversed), 1U);
}

TEST_F(PromotionTest, OnlyAnAcceptedWriteIsAppliedAsPenumbrasUser) {
    for (const auto acceptance : {std::optional<Acceptance>(), std::optional(testing::kAccepted)}) {
        Bytes payload;
        encode_owed_statement(acceptance, "app", {}, {row(1)}, frame(acceptance ? "accepted" : "unknown"), payload,
                              AddsToLists::no, ForBoth::yes);
        append(payload);
    }
    ASSERT_TRUE(promote());
    EXPECT_THAT(applied, ElementsAre("accepted"));
    EXPECT_THAT(keys_at_risk(), IsEmpty()) << "neither was acknowledged";
}

TEST_F(PromotionTest, ARefusedEffectIsARejectedWriteUnlessARepeatWouldDoubleIt) {
    target.reply.clear();
    cql::encode_error(target.reply, {}, {cql::ErrorCode::invalid, "no such column", {}});
    append(entry(1, "delete", EffectWrite::Kind::idempotent));
    append(entry(2, "increment"));
    append(entry(3, "append", EffectWrite::Kind::list));
    ASSERT_TRUE(promote());
    reopen();
    std::vector<Bytes> rejected;
    for (const auto& one : journal->set_aside_entries(kScope, 10))
        rejected.push_back(std::get<Statement>(decode_owed(journal->read(one.entry.id).value()).value()).frame);
    EXPECT_THAT(rejected, ::testing::UnorderedElementsAre(frame("delete"), frame("rest of append")));
    EXPECT_THAT(keys_at_risk(), ::testing::UnorderedElementsAre("k=1", "k=2", "k=3", "k=3"));
}

TEST_F(PromotionTest, AWriteFromBeforeATruncateIsListedAndNotApplied) {
    control.was_cleared = [](const Rows& rows) { return rows.partition_key != row(4).partition_key; };
    Bytes statement;
    encode_owed_statement(testing::kAccepted, "app", {}, {row(1)}, frame("insert"), statement);
    append(statement);
    append(entry(2, "increment"));
    append(entry(3, "append", EffectWrite::Kind::list));
    append(entry(4, "later"));
    ASSERT_TRUE(promote());
    EXPECT_THAT(applied, ElementsAre("later"));
    EXPECT_THAT(keys_at_risk(), ::testing::UnorderedElementsAre("k=1", "k=2", "k=3"));
    EXPECT_EQ(journal->owed_of(1, kScope).entries, 0U);
}

TEST_F(PromotionTest, ATruncateThatMayHaveFailedWithholdsNoAcknowledgedWrite) {
    control.was_emptied = [](const Rows&) { return true; };
    append(entry(1, "increment"));
    ASSERT_TRUE(promote());
    EXPECT_THAT(applied, ElementsAre("increment"));
    EXPECT_THAT(keys_at_risk(), ElementsAre("k=1"));
}

TEST_F(PromotionTest, AnExpiredWriteIsPendingWhileItIsVisible) {
    const auto second = [] { return Clock::system().wall_micros() / 1'000'000; };
    std::int64_t sent_in = 0;
    target.on_send = [&] { sent_in = second(); };
    const auto append_expired = [&] {
        Bytes payload;
        encode_owed_statement(testing::kAccepted, "app", {}, {row(1)},
                              frame("INSERT INTO app.rows (k) VALUES (1) USING TTL 3"), payload);
        const auto release = [this](auto id) { journal->release(id.value()); };
        const auto written_at = (second() - 10) * 1'000'000;
        loop.on(
            [&] { journal->append(1, kScope, payload, release, journal::Journal::Stays::until_settled, written_at); });
        ASSERT_TRUE(loop.until([this] { return !journal->owed(1, 1).empty(); }));
    };
    append_expired();
    ASSERT_TRUE(promote());
    EXPECT_GT(second(), sent_in);
    EXPECT_NE(std::exchange(sent_in, 0), 0);

    append_expired();
    start();
    ASSERT_TRUE(loop.until([this] { return paid(); }));
    EXPECT_GT(second(), sent_in);
    EXPECT_EQ(replayer->counts().statements, 1U);
}

TEST_F(PromotionTest, ADeltaInDoubtIsCountedBeforeAndListedAfter) {
    append(entry(1, "append", EffectWrite::Kind::list, Effect::State::in_doubt));
    append(entry(2, "insert", EffectWrite::Kind::idempotent, Effect::State::in_doubt));
    reopen();
    EXPECT_EQ(journal->owed_of(1, kScope).tagged(tag::kAtRisk), 1U);
    ASSERT_TRUE(promote());
    EXPECT_THAT(applied, ::testing::UnorderedElementsAre("insert", "rest of append"));
    reopen();
    EXPECT_THAT(keys_at_risk(), ElementsAre("k=1"));
}

TEST_F(PromotionTest, AResyncCoversOlderDeltasOfItsRowAcrossARestart) {
    append(entry(1, "covered"));
    append(entry(2, "interrupted"));
    const auto rows = begin_resync(1);
    loop.on([&] { coverage->done(rows); });
    begin_resync(2);
    append(entry(1, "later"));
    reopen();
    ASSERT_TRUE(promote());
    EXPECT_THAT(applied, ElementsAre("later"));
    EXPECT_THAT(keys_at_risk(), ElementsAre("k=2"));
}

TEST_F(PromotionTest, RecordsOfABusyScopeStayBoundedAndNothingCountsTwice) {
    const Excess excess;
    const auto handed_over_late = entry(1, "covered");
    for (int key = 1; key <= 5; ++key) begin_resync(key);
    append(entry(2, "later"));
    append(handed_over_late);
    set_capacities({.coverage_records = 4});
    loop.on([this] { coverage->prune(routing::Side::target); });
    set_capacities({});
    loop.until([this] { return records->owed_of(1, kScope).entries == 1; });
    ASSERT_TRUE(promote());
    EXPECT_THAT(applied, ElementsAre("later"));
    EXPECT_THAT(keys_at_risk(), ElementsAre("k=1"));
    EXPECT_GT(excess.of(Capacity::coverage_records), 0U);
}

TEST_F(PromotionTest, AnInterruptedFailoverCountsNothingTwice) {
    append(entry(1, "delta"));
    ASSERT_FALSE(promote(1));
    reopen();
    ASSERT_TRUE(promote());
    EXPECT_THAT(applied, ElementsAre("delta"));
    EXPECT_THAT(keys_at_risk(), ElementsAre("k=1"));
}

TEST_F(PromotionTest, ARangeIsListedAndDoesNotDeleteItsRowsOnTheFormerPrimary) {
    Bytes table;
    encode_owed_resync({"app", "rows"}, table);
    append(table);
    EXPECT_TRUE(promote().value().has_gaps);
    EXPECT_THAT(keys_at_risk(), ElementsAre(""));
    EXPECT_EQ(journal->owed_total().entries, 0U);
}

TEST_F(PromotionTest, AnEffectStaysWhileAnOlderOneOfItsPartitionIsPending) {
    Bytes request, older;
    auto serial = row(1);
    serial.first_read = cql::Consistency::serial;
    encode_owed_resync(serial, request);
    const EffectWrite insert{EffectWrite::Kind::idempotent, row(1), true, frame("insert")};
    encode_with_effect(request, {Effect::State::unsent, next_sequence(), {insert}}, older);
    append(older);
    append(entry(1, "delete", EffectWrite::Kind::idempotent));
    append(entry(2, "other", EffectWrite::Kind::idempotent));
    const OneShot<Unit> responds;
    source.hold = [&](const auto& asked) {
        return asked.consistency == cql::Consistency::serial ? std::optional(responds) : std::nullopt;
    };
    start();
    loop.until([this] { return replayer->counts().resyncs == 2 && replayer->counts().acknowledged > 0; });
    EXPECT_EQ(journal->owed_of(1, kScope).entries, 2U);
    loop.on([&] { responds.set(Unit{}); });
    EXPECT_TRUE(loop.until([this] { return paid(); }));
}

TEST_F(PromotionTest, SpilledEntriesThatCannotBeLoadedAreAGapAndDoNotStopIt) {
    window = 8;
    reopen();
    Bytes last;
    for (int key = 0; key < 20; ++key) append(last = entry(key, std::to_string(key)));
    for (const auto& file : std::filesystem::recursive_directory_iterator(directory)) {
        const auto content = file.is_regular_file() ? storage::read_whole(file).value() : "";
        const auto payload_at = content.find(text_of(last));
        if (payload_at == std::string::npos) continue;
        // The record's header ends there.
        std::fstream(file.path())
            .seekp(static_cast<std::streamoff>(payload_at - 1))
            .put(static_cast<char>(~content[payload_at - 1]));
    }
    EXPECT_TRUE(promote().value().has_gaps);
    EXPECT_EQ(applied.size(), 19U);
    EXPECT_EQ(keys_at_risk().size(), 1U);
    EXPECT_TRUE(paid());
}

TEST_F(PromotionTest, TheTableIsPendingForTheFormerPrimaryIfTheJournalHasNoRoomForTheRow) {
    owe({"app", "rows", Bytes(40'000, 1)});
    await_appends();
    journal::Options small{directory};
    tag_entries(small);
    small.quota_bytes = 60'000;
    small.segment_bytes = small.quota_bytes / 4;
    close();
    loop.on([&] {
        journal = journal::Journal::open(small, Clock::system()).value();
        records = journal::Journal::open({directory / "records"}, Clock::system()).value();
        orders = std::make_unique<RangeOrders>(*journal, UINT64_MAX);
        follow_ups = std::make_unique<FollowUps>(*journal);
        coverage.emplace(*journal, *records);
        at_risk.emplace(*records);
    });
    EXPECT_FALSE(promote().value().has_gaps);
    const auto reversed = journal->owed(0, 10);
    ASSERT_EQ(reversed.size(), 1U);
    EXPECT_EQ(std::get<Rows>(decode_owed(journal->read(reversed[0].id).value()).value()), (Rows{"app", "rows"}));
}

TEST_F(PromotionTest, ASchemaChangeAwaitsAPromotionWhoseFirstStepHasNotBegun) {
    append(entry(1, "increment"));
    create();
    Gate gate;
    const auto promote_all = [](Replayer* one) -> Task<void> {
        auto promoting = one->promote(routing::ScopeId(kScope), [] { return true; });
        const auto promoted = co_await std::move(promoting);
        EXPECT_TRUE(promoted);
    };
    const auto truncate = [](Replayer* one, std::vector<std::string>* statements) -> Task<void> {
        auto waiting = one->await_writes({"app", "rows"}, INT64_MAX, Deadline::in(Clock::system(), Seconds(60)));
        const bool is_clear = co_await std::move(waiting);
        if (is_clear) statements->emplace_back("truncate");
    };
    loop.on([&] {
        gate.spawn(promote_all(replayer.get()));
        gate.spawn(truncate(replayer.get(), &applied));
    });
    loop.until([&] { return gate.holders() == 0; });
    EXPECT_THAT(applied, ElementsAre("increment", "truncate"));
}

}  // namespace

}  // namespace penumbra::sync
