// Orders to resync token ranges: which rows are read for one, and for which writes it stands.
#include <gtest/gtest.h>

#include "cql/protocol/requests.h"
#include "cql/protocol/responses.h"
#include "cql/types/scalars.h"
#include "cql/types/token.h"
#include "sync/pending/range_orders.h"
#include "sync/reconcile/resync.h"
#include "sync/replay/resync_checkpoints.h"
#include "sync/tests/accepted.h"
#include "sync/tests/replaying.h"

namespace penumbra::sync {
namespace {

using namespace std::chrono_literals;
using cql::ErrorCode;
using testing::FakeSession;
using testing::Replaying;
using testing::schema_with;
using testing::server_says;

class ReplayerRangeTest : public Replaying {
  protected:
    ReplayerRangeTest() { both_have(schema_with({"v"})); }
    static OwedResync part(RingSlice slice) {
        OwedResync order{"app", "rows", {}};
        order.range = range_of(slice);
        return order;
    }
    /// A write past the quota that touches the slice.
    void touch(RingSlice slice) {
        bool told = false;
        loop.on([&] {
            orders->order(1, routing::ScopeId(kScope), "app", "rows", slice,
                          [&](Status how) { told = how.has_value(); });
        });
        loop.until([&] { return told; });
    }

    void owe_statement(const char* text) {
        Bytes frame, payload;
        cql::encode_query(frame, {}, text, {});
        encode_owed_statement(testing::kAccepted, "app", {}, {{"app", "rows", cql::encode_int(3)}}, frame, payload);
        loop.on([&] { journal->append(1, kScope, payload, [this](auto id) { journal->release(id.value()); }); });
    }
    /// k = 3, with v or as its key alone.
    static cql::Rows row_of_three(bool is_there, bool has_value = true) {
        cql::RowsBuilder rows("app", "rows");
        for (const auto* name : {"k", "v"}) rows.add_column(name, cql::scalar(cql::TypeKind::int_));
        rows.add_column("writetime(v)", cql::scalar(cql::TypeKind::bigint));
        rows.add_column("ttl(v)", cql::scalar(cql::TypeKind::int_));
        if (is_there) {
            rows.add(cql::encode_int(3));
            rows.add(has_value ? cql::CellView(cql::encode_int(1)) : cql::CellView::null());
            rows.add(has_value ? cql::CellView(cql::encode_bigint(10)) : cql::CellView::null());
            rows.add(cql::CellView::null());
        }
        return testing::answered(rows);
    }
};

std::vector<cql::Cell> tokens(cql::Token start, cql::Token end) {
    return {cql::Cell(cql::encode_bigint(start.value())), cql::Cell(cql::encode_bigint(end.value()))};
}

TEST_F(ReplayerRangeTest, OnlyTheRangeIsRead) {
    const RingSlice slice(9);
    const auto range = range_of(slice);
    owe(part(slice));
    start();
    loop.until([this] { return paid(); });
    for (const auto* cluster : {&source, &target}) {
        ASSERT_EQ(cluster->asked.size(), 1U);
        EXPECT_NE(cluster->asked[0].text.find(" WHERE token(k) > ? AND token(k) <= ?"), std::string::npos)
            << cluster->asked[0].text;
        EXPECT_EQ(cluster->asked[0].values, tokens(range.start, range.end));
    }
    EXPECT_EQ(replayer->counts().resyncs, 1U);
}

TEST_F(ReplayerRangeTest, ALongResyncHoldsUpNoOtherEntry) {
    options.long_resync = 1ms;
    const OneShot<Unit> answer;
    source.hold = [&](const auto&) { return std::optional(answer); };
    cql::encode_void(target.reply, {});
    owe({"app", "rows", {}});
    start();
    ASSERT_TRUE(loop.until([this] { return !source.asked.empty(); }));
    owe_statement("INSERT INTO app.rows (k, v) VALUES (3, 1)");
    EXPECT_TRUE(loop.until([this] { return replayer->counts().acknowledged == 1; }));
    EXPECT_FALSE(paid());
    loop.on([&] { answer.set(Unit{}); });
    EXPECT_TRUE(loop.until([this] { return paid(); }));
    EXPECT_EQ(source.asked.size(), 1U) << "the running resync was not started again";
}

TEST_F(ReplayerRangeTest, AResyncResumesAfterAnOutage) {
    routing::Scope scope;
    for (int tenant = 0; tenant < 1000; ++tenant) scope.tenants.push_back(std::to_string(tenant));
    control.scope_of = [&scope](routing::ScopeId) { return std::optional(ReplayScope{scope, "k", 1}); };
    std::size_t answered = 0;
    source.answer = [&](const auto&) -> Result<cql::Rows> {
        if (answered >= 800 && replayer->counts().retries == 0) return fail(server_says(ErrorCode::unavailable));
        ++answered;
        return cql::Rows();
    };
    owe({"app", "rows", {}});
    ASSERT_TRUE(loop.until([this] { return !paid(); }));
    start();
    ASSERT_TRUE(loop.until([this] { return paid(); }));
    EXPECT_GE(answered, 1000U);
    EXPECT_LT(answered, 1300U);
}

class ReplayerRestartTest : public ReplayerRangeTest {
  protected:
    ReplayerRestartTest() {
        for (int tenant = 0; tenant < 1000; ++tenant) scope.tenants.push_back(std::to_string(tenant));
        control.scope_of = [this](routing::ScopeId) { return std::optional(ReplayScope{scope, "k", 1}); };
        source.answer = [this](const auto&) -> Result<cql::Rows> {
            if (answered >= outage_from) return fail(server_says(ErrorCode::unavailable));
            ++answered;
            return cql::Rows();
        };
        cql::encode_void(target.reply, {});
    }
    ~ReplayerRestartTest() override { stop(); }
    void interrupt_a_resync() {
        owe({"app", "rows", {}});
        ASSERT_TRUE(loop.until([this] { return !journal->owed(1, 1).empty(); }));
        start();
        ASSERT_TRUE(loop.until([this] { return replayer->counts().retries > 0; }));
        stop();
        outage_from = SIZE_MAX;
    }
    void finish() {
        start();
        ASSERT_TRUE(loop.until([this] { return paid(); }));
        stop();
        EXPECT_EQ(records->owed_entries(), 0U);
    }

    routing::Scope scope;
    std::size_t answered = 0;
    std::size_t outage_from = 800;
};

TEST_F(ReplayerRestartTest, TheLastRowOfAPartitionIsStored) {
    owe({"app", "rows", {}});
    ASSERT_TRUE(loop.until([this] { return !journal->owed(1, 1).empty(); }));
    ResyncCheckpoints::ByEntry progress;
    const RowKey last{cql::Token(5), cql::encode_int(3), false, {cql::encode_int(9), Bytes()}};
    progress[journal->owed(1, 1).front().id][{"app", "rows"}].last_rows.emplace(last.token, last);
    ResyncCheckpoints stored(*journal, 1, *records);
    loop.run_void([&] { return stored.store(progress); });
    EXPECT_TRUE(ResyncCheckpoints(*journal, 1, *records).load() == progress);
}

TEST_F(ReplayerRangeTest, AFollowUpOfATableReadsItsRange) {
    late_window = Millis(1);
    reopen();
    start();
    follow_up({"app", "rows", {}});
    ASSERT_TRUE(loop.until([&] { return journal->owed_entries() == 0; }));
    ASSERT_FALSE(source.asked.empty());
    EXPECT_EQ(source.asked[0].text.find("k = ?"), std::string::npos) << source.asked[0].text;
}

TEST_F(ReplayerRestartTest, AResyncResumes) {
    interrupt_a_resync();
    finish();
    EXPECT_GE(answered, 1000U);
    EXPECT_LT(answered, 1300U);
}

TEST_F(ReplayerRestartTest, AResyncStartsOverAfterAnOlderStatement) {
    Bytes frame, payload;
    cql::encode_query(frame, {}, "INSERT INTO app.rows (k, v) VALUES (3, 1)", {});
    encode_owed_statement(testing::kAccepted, "app", {}, {{"app", "other", cql::encode_int(3)}}, frame, payload);
    std::optional<journal::EntryId> older;
    loop.on([&] { journal->append(1, kScope, payload, [&](auto id) { older = id.value(); }); });
    ASSERT_TRUE(loop.until([&] { return older.has_value(); }));
    interrupt_a_resync();
    journal->release(*older);
    finish();
    EXPECT_GE(answered, 1800U);
}

TEST_F(ReplayerRangeTest, OfTenantsThatArePartitionsThoseInTheRangeAreRead) {
    routing::Scope scope;
    for (int tenant = 0; tenant < 100; ++tenant) scope.tenants.push_back(std::to_string(tenant));
    control.scope_of = [&scope](routing::ScopeId) { return std::optional(ReplayScope{scope, "k", 1}); };
    const auto key_of_third = cql::encode_int(3);
    const auto slice = slice_of(cql::murmur3_token(key_of_third));
    std::vector<std::vector<cql::Cell>> wanted;
    for (int tenant = 0; tenant < 100; ++tenant) {
        const auto key = cql::encode_int(tenant);
        if (slice_of(cql::murmur3_token(key)) == slice) wanted.push_back({cql::Cell(key)});
    }
    owe(part(slice));
    start();
    loop.until([this] { return paid(); });
    std::vector<std::vector<cql::Cell>> read;
    for (const auto& asked : source.asked) read.push_back(asked.values);
    std::ranges::sort(read);
    std::ranges::sort(wanted);
    EXPECT_EQ(read, wanted);
    EXPECT_LT(wanted.size(), 10U);
}

TEST_F(ReplayerRangeTest, WhatIsWrittenWhileTheRangeIsReadIsReadOnceMore) {
    const RingSlice slice(9);
    touch(slice);
    bool written = false;
    source.answer = [&](const auto&) -> Result<cql::Rows> {
        if (!std::exchange(written, true))
            orders->order(1, routing::ScopeId(kScope), "app", "rows", slice, [](const Status&) {});
        return cql::Rows();
    };
    start();
    loop.until([this] { return replayer->counts().resyncs == 2 && paid(); });
    EXPECT_EQ(source.asked.size(), 2U);
}

TEST_F(ReplayerRangeTest, ARangeWaitsForTheStatementsBeforeItsLastWrite) {
    // The shadow is owed an order, and a statement of the same rows before it. Then an INSERT is owed, and a DELETE
    // past the quota: on the primary is nothing.
    const RingSlice slice(slice_of(cql::murmur3_token(cql::encode_int(3))));
    bool is_there = false, may_go = false;
    std::size_t tried = 0, inserted = 0;
    target.answer = [&](const FakeSession::Asked& asked) -> Result<cql::Rows> {
        if (asked.text.starts_with("DELETE")) is_there = false;
        return asked.text.starts_with("SELECT") ? row_of_three(is_there) : cql::Rows();
    };
    target.on_send = [&] {
        target.reply.clear();
        const std::string_view sent(reinterpret_cast<const char*>(target.sent.data()), target.sent.size());
        const bool insert = sent.find("INSERT") != sent.npos;
        if (insert ? inserted == 0 && !may_go : !may_go) {
            ++tried;
            cql::encode_error(target.reply, {}, {ErrorCode::server_error, "not yet"});
            return;
        }
        is_there |= insert;
        inserted += insert ? 1 : 0;
        cql::encode_void(target.reply, {});
    };
    options.retry.unclear_attempts = 1'000'000;
    owe_statement("DELETE FROM app.rows WHERE k = 3");
    touch(slice);
    start();
    loop.until([&] { return tried >= 3; });
    owe_statement("INSERT INTO app.rows (k, v) VALUES (3, 1)");
    loop.until([this] { return journal->owed(1, 10).size() == 3; });
    touch(slice);
    touch(slice);
    EXPECT_LE(journal->owed(1, 10).size(), 4U) << "one more order stands for the writes since the first began";
    may_go = true;
    loop.until([this] { return paid(); });
    EXPECT_FALSE(is_there);
}

TEST_F(ReplayerRangeTest, ARowThatIsItsKeyAloneGetsTheEndThatIsKnownOfIt) {
    const auto key = cql::encode_int(3);
    OwedResync lock{"app", "rows", key};
    const auto now = Clock::system().wall_micros() / 1'000'000;
    lock.expires = now + 600;
    orders->ends().add(lock, std::nullopt, now);
    std::optional<cql::Cell> ttl;
    source.answer = [](const auto&) -> Result<cql::Rows> { return row_of_three(true, false); };
    target.answer = [&](const FakeSession::Asked& asked) -> Result<cql::Rows> {
        if (asked.text.starts_with("SELECT")) return row_of_three(ttl.has_value(), false);
        EXPECT_EQ(asked.text, "INSERT INTO app.rows (k) VALUES (?) USING TTL ?");
        ttl = asked.values.back();
        return cql::Rows();
    };
    touch(slice_of(cql::murmur3_token(key)));
    start();
    loop.until([this] { return paid(); });
    ASSERT_TRUE(ttl && *ttl);
    const auto left = cql::decode_int(**ttl).value();
    EXPECT_GT(left, 500);
    EXPECT_LE(left, 600);
}

TEST_F(ReplayerRangeTest, WhileTheClusterIsAwayOneOrderStandsForAllWrites) {
    const RingSlice slice(9);
    bool away = true;
    target.answer = [&](const auto&) -> Result<cql::Rows> {
        if (away) return fail(server_says(ErrorCode::unavailable));
        return cql::Rows();
    };
    touch(slice);
    start();
    const auto owed = [this] { return journal->owed_of(1, kScope).entries; };
    for (std::uint64_t tries = 1; tries <= 5; ++tries) {
        loop.until([&] { return replayer->counts().retries >= tries; });
        touch(slice);
        EXPECT_LE(owed(), 2U) << "a second one only while the first is being tried";
    }
    EXPECT_FALSE(paid());
    away = false;
    loop.until([this] { return paid(); });
    EXPECT_EQ(replayer->counts().rejected, 0U);
}

}  // namespace
}  // namespace penumbra::sync
