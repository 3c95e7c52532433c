#include "sync/replay/promoter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cql/protocol/requests.h"
#include "cql/types/scalars.h"
#include "sync/replay/effect_queue.h"
#include "sync/tests/accepted.h"
#include "sync/tests/replaying.h"

namespace penumbra::sync {

namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

/// A failover to the target. The text of each statement is its name.
class PromoterTest : public testing::Replaying {
  protected:
    PromoterTest() {
        both_have(testing::schema_with({"v"}));
        cql::encode_void(target.reply, {});
        target.on_send = [this] {
            applied.emplace_back(
                cql::decode_query(cql::view_frame(target.sent, cql::Direction::request).value()).value().query);
        };
        restart();
    }

    void restart() {
        journal.reset();
        records.reset();
        journal::Options tagged{directory};
        tag_entries(tagged);
        journal = journal::Journal::open(tagged, Clock::system()).value();
        records = journal::Journal::open({directory / "failover"}, Clock::system()).value();
        coverage = std::make_unique<Coverage>(*journal, *records);
    }
    static OwedResync row(int key) { return {"app", "rows", cql::encode_int(key)}; }
    static Bytes frame(const std::string& text) {
        Bytes out;
        cql::encode_query(out, {}, text, {});
        return out;
    }
    static Bytes entry(int key, const std::string& text, EffectWrite::Kind kind = EffectWrite::Kind::counter,
                       Effect::State state = Effect::State::unsent) {
        Bytes request;
        encode_owed_resync(row(key), request);
        const auto rest = kind == EffectWrite::Kind::list ? frame("rest of " + text) : Bytes();
        Bytes payload;
        encode_with_effect(request, {state, next_effect_sequence(), {{kind, row(key), true, frame(text), rest}}},
                           payload);
        return payload;
    }
    void append(const Bytes& payload) {
        EXPECT_TRUE(
            loop.run<Result<journal::EntryId>>([&] { return append_released(journal.get(), 1, kScope, payload); }));
    }
    Coverage::Rows begin_resync(int key) {
        Coverage::Rows rows{routing::Side::target, routing::ScopeId(kScope), next_effect_sequence(), {row(key)}};
        loop.run_void([&] { return coverage->begin(rows); });
        return rows;
    }
    Result<Promotion> promote(std::size_t stop_after = SIZE_MAX) {
        RangeOrders ranges(*journal, 1 << 20);
        AtRiskLog log(*records);
        Promoter promoter({*journal, ranges, *coverage, log, {source, target}, [](routing::Side) { return false; }});
        return loop.run<Result<Promotion>>([&] {
            return promoter.run(routing::ScopeId(kScope), routing::Side::target,
                                [&] { return applied.size() < stop_after; });
        });
    }
    std::vector<std::string> keys_at_risk() const {
        std::vector<std::string> keys;
        const auto listed = AtRiskLog(*records).list(std::nullopt, 0, 100);
        for (const auto& write : listed.value()) keys.push_back(write.key);
        return keys;
    }

    std::unique_ptr<journal::Journal> records;
    std::unique_ptr<Coverage> coverage;
    std::vector<std::string> applied;
};

TEST_F(PromoterTest, DeltasAreAppliedOnceInTheirOriginalOrderWithoutTheSource) {
    const auto first = entry(1, "first");
    append(entry(1, "second"));
    append(first);
    append(first);
    ASSERT_TRUE(promote());
    EXPECT_THAT(applied, ElementsAre("first", "second"));
    EXPECT_TRUE(source.asked.empty() && source.sent_at.empty());
    restart();
    EXPECT_TRUE(paid());
    EXPECT_THAT(keys_at_risk(), IsEmpty());
    EXPECT_EQ(journal->owed_of(0, kScope).tagged(tag::kReversed), 1U);
}

TEST_F(PromoterTest, OnlyAnAcceptedWriteIsAppliedAsPenumbrasUser) {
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

TEST_F(PromoterTest, AnExpiredWriteIsPendingWhileItIsVisible) {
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

TEST_F(PromoterTest, ADeltaInDoubtIsCountedBeforeAndListedAfter) {
    append(entry(1, "append", EffectWrite::Kind::list, Effect::State::in_doubt));
    append(entry(2, "insert", EffectWrite::Kind::idempotent, Effect::State::in_doubt));
    restart();
    EXPECT_EQ(journal->owed_of(1, kScope).tagged(tag::kAtRisk), 1U);
    ASSERT_TRUE(promote());
    EXPECT_THAT(applied, ElementsAre("insert", "rest of append"));
    restart();
    EXPECT_THAT(keys_at_risk(), ElementsAre("k=1"));
}

TEST_F(PromoterTest, AResyncCoversOlderDeltasOfItsRowAcrossARestart) {
    append(entry(1, "covered"));
    append(entry(2, "interrupted"));
    const auto rows = begin_resync(1);
    loop.on([&] { coverage->done(rows); });
    begin_resync(2);
    append(entry(1, "later"));
    restart();
    ASSERT_TRUE(promote());
    EXPECT_THAT(applied, ElementsAre("later"));
    EXPECT_THAT(keys_at_risk(), ElementsAre("k=2"));
}

TEST_F(PromoterTest, AnInterruptedFailoverCountsNothingTwice) {
    append(entry(1, "delta"));
    ASSERT_FALSE(promote(1));
    restart();
    ASSERT_TRUE(promote());
    EXPECT_THAT(applied, ElementsAre("delta"));
    EXPECT_THAT(keys_at_risk(), ElementsAre("k=1"));
}

TEST_F(PromoterTest, ARangeIsListedAndDoesNotDeleteItsRowsOnTheFormerPrimary) {
    Bytes table;
    encode_owed_resync({"app", "rows"}, table);
    append(table);
    EXPECT_TRUE(promote().value().has_gaps);
    EXPECT_THAT(keys_at_risk(), ElementsAre(""));
    EXPECT_EQ(journal->owed_total().entries, 0U);
}

TEST(EffectQueue, AnEffectStaysWhileAnOlderOneOfItsRowIsPending) {
    const auto row = [](int id) {
        return OwedResync{
            .keyspace = "app", .table = "rows", .partition_key = {1}, .clustering = {cql::encode_int(id)}};
    };
    const std::array ids{journal::EntryId(1), journal::EntryId(2), journal::EntryId(3)};
    EffectQueue queue;
    queue.add(ids[0], row(1));
    queue.add(ids[1], row(1));
    queue.add(ids[2], row(2));
    EXPECT_THAT(queue.resynced({&ids[1], 1}, row(1)), IsEmpty());
    EXPECT_THAT(queue.resynced({&ids[2], 1}, row(2)), ElementsAre(ids[2]));
    EXPECT_THAT(queue.resynced({ids.data(), 1}, row(1)), ElementsAre(ids[0], ids[1]));
}

}  // namespace

}  // namespace penumbra::sync
