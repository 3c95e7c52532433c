// A backlog that is larger than the journal's window, and what waits for a backlog.
#include <set>

#include <gtest/gtest.h>

#include "base/tests/excess.h"
#include "cql/protocol/requests.h"
#include "cql/types/scalars.h"
#include "sync/tests/accepted.h"
#include "sync/tests/replaying.h"

namespace penumbra::sync {
namespace {

class ReplayerBacklogTest : public testing::Replaying {
  protected:
    static constexpr std::size_t kEntries = 100;

    ReplayerBacklogTest() {
        window = 8;
        reopen();
        both_have(testing::schema_with({"v"}));
        target.on_send = [this] {
            target.reply.clear();
            if (refusal) return cql::encode_error(target.reply, {}, {*refusal, "as the test said"});
            cql::encode_void(target.reply, {});
            applied.insert(target.sent);
        };
    }
    static Rows row(std::size_t key) { return {"app", "rows", cql::encode_int(static_cast<std::int32_t>(key))}; }
    void append_insert(std::size_t key, const std::vector<Rows>& rows) {
        Bytes frame, payload;
        cql::encode_query(frame, {}, "INSERT INTO app.rows (k) VALUES (" + std::to_string(key) + ")", {});
        encode_owed_statement(testing::kAccepted, "app", {}, rows, frame, payload);
        append(payload);
    }
    void append_inserts() {
        for (std::size_t key = 0; key < kEntries; ++key) append_insert(key, {row(key)});
        await_appends();
        ASSERT_TRUE(journal->spilled(1, kScope).untagged);
    }
    void replay_all() {
        start();
        loop.until([this] { return paid(); });
    }
    bool await_writes(const char* table, std::int64_t before, Deadline by) {
        return loop.run<bool>([&] { return replayer->await_writes({"app", table, {}}, before, by); });
    }

    std::optional<cql::ErrorCode> refusal;
    std::set<Bytes> applied;
};

TEST_F(ReplayerBacklogTest, SpilledStatementsAreAllSentOnce) {
    append_inserts();
    replay_all();
    EXPECT_EQ(applied.size(), kEntries);
    EXPECT_EQ(target.sent_at.size(), kEntries);
}

TEST_F(ReplayerBacklogTest, LargeStatementsAreSentWithinTheBudgetOfBytes) {
    Bytes frame, payload;
    cql::encode_query(frame, {}, "INSERT INTO app.rows (k) VALUES (1)" + std::string(100'000, ' '), {});
    encode_owed_statement(testing::kAccepted, "app", {}, {row(1)}, frame, payload);
    for (int i = 0; i < 8; ++i) append(payload);
    await_appends();
    options.max_bytes = 1'200'000;  // two statements with their copies
    target.takes = Millis(20);
    replay_all();
    EXPECT_EQ(target.sent_at.size(), 8U);
    EXPECT_LE(target.most_at_once, 2U);
}

TEST_F(ReplayerBacklogTest, AResyncDoesNotOvertakeASpilledStatement) {
    owe(row(kEntries - 1));
    append_inserts();
    source.answer = [this](const auto&) -> Result<cql::Rows> {
        EXPECT_EQ(applied.size(), kEntries);
        return cql::Rows();
    };
    refusal = cql::ErrorCode::overloaded;
    traffic.on_drain = [this] { refusal.reset(); };
    target.takes = Millis(1);
    replay_all();
    EXPECT_EQ(replayer->counts().resyncs, 1U);
}

TEST_F(ReplayerBacklogTest, SpilledResyncsOfOneRowAreCoalesced) {
    for (std::size_t i = 0; i < kEntries; ++i) owe(row(1));
    await_appends();
    ASSERT_TRUE(journal->spilled(1, kScope).tagged);
    replay_all();
    EXPECT_EQ(replayer->counts().resyncs, 1U);
    EXPECT_EQ(replayer->counts().acknowledged, kEntries);
    owe(row(1));
    loop.until([this] { return paid(); });
    EXPECT_EQ(replayer->counts().resyncs, 2U) << "a later write has its own resync";
}

TEST_F(ReplayerBacklogTest, ResyncsThatAreNotRememberedStillEnd) {
    const Excess excess;
    for (std::size_t i = 0; i < kEntries; ++i) owe(row(i % 2));
    await_appends();
    set_capacities({.remembered_resyncs = 1});
    replay_all();
    set_capacities({});
    EXPECT_GT(excess.of(Capacity::remembered_resyncs), 0U);
}

TEST_F(ReplayerBacklogTest, ASchemaChangeAwaitsTheOlderStatementsOfItsTable) {
    const Deadline at_once{Clock::system().now()};
    refusal = cql::ErrorCode::overloaded;
    append_insert(1, {row(1)});
    owe({"app", "resynced", cql::encode_int(1)});
    await_appends();
    const auto written_at = journal->owed(1, 1).at(0).appended_at;
    create();
    EXPECT_FALSE(await_writes("rows", written_at + 1, at_once));
    EXPECT_FALSE(await_writes("", written_at + 1, at_once));
    EXPECT_TRUE(await_writes("rows", written_at, at_once));
    EXPECT_TRUE(await_writes("other", INT64_MAX, at_once));
    EXPECT_TRUE(await_writes("resynced", INT64_MAX, at_once)) << "a resync may wait for the change itself";
    loop.on([this] { replayer->start(); });
    loop.until([this] { return !target.sent_at.empty(); });
    refusal.reset();
    EXPECT_TRUE(await_writes("rows", INT64_MAX, Deadline::in(Clock::system(), Seconds(10))));
    EXPECT_EQ(applied.size(), 1U);
}

TEST_F(ReplayerBacklogTest, ASchemaChangeAwaitsSpilledStatementsOfAnyTable) {
    append_inserts();
    append_insert(kEntries, {{"app", "other", cql::encode_int(1)}});
    await_appends();
    create();
    EXPECT_FALSE(await_writes("other", INT64_MAX, {Clock::system().now()}));
    loop.on([this] { replayer->start(); });
    EXPECT_TRUE(await_writes("other", INT64_MAX, Deadline::in(Clock::system(), Seconds(10))));
    EXPECT_TRUE(std::ranges::any_of(applied, [](const Bytes& frame) {
        return text_of(frame).find("(" + std::to_string(kEntries) + ")") != std::string_view::npos;
    }));
}

TEST_F(ReplayerBacklogTest, AStatementWaitsForTheRoutes) {
    evidence.guard = std::make_shared<WriteGuard>(WriteGuard::Options());
    append_insert(1, {row(1)});
    start();
    loop.until([this] { return replayer->counts().retries > 0; });
    EXPECT_TRUE(target.sent_at.empty());
    enter(routing::Phase::shadow_sync);
    loop.until([this] { return paid(); });
    EXPECT_EQ(applied.size(), 1U);
}

TEST_F(ReplayerBacklogTest, ARejectedStatementWithoutRowsCanBeRetried) {
    refusal = cql::ErrorCode::invalid;
    append_insert(1, {});
    start();
    ASSERT_TRUE(loop.until([this] { return replayer->counts().rejected == 1; }));
    refusal.reset();
    loop.on([this] { journal->retry_set_aside(kScope); });
    loop.until([this] { return paid(); });
    EXPECT_EQ(applied.size(), 1U);
}

TEST_F(ReplayerBacklogTest, AFollowUpThatCannotBeReadIsRemovedAndReportedAsLost) {
    const routing::ScopeId scope(kScope);
    const Bytes unknown_kind{0x7F};
    loop.on(
        [&] { follow_ups->append(routing::Side::target, scope, follow_ups->terms(), BytesView(unknown_kind), {}); });
    start();
    std::set<routing::ScopeId> lost;
    loop.until([&] { return !(lost = follow_ups->take_lost()).empty(); });
    EXPECT_EQ(lost, std::set{scope});
    EXPECT_EQ(journal->owed_entries(), 0U);
    EXPECT_TRUE(journal->set_aside_entries(kScope, 10).empty());
}

}  // namespace
}  // namespace penumbra::sync
