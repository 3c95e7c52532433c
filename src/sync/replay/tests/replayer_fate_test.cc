// What the replayer makes of writes whose fate on the primary is not known.
#include <gtest/gtest.h>

#include "cql/protocol/requests.h"
#include "cql/protocol/responses.h"
#include "cql/types/scalars.h"
#include "sync/tests/accepted.h"
#include "sync/tests/replaying.h"

namespace penumbra::sync {
namespace {

using cql::ErrorCode;
using testing::FakeSession;
using testing::Replaying;
using testing::server_says;

class ReplayerFateTest : public Replaying {
  protected:
    ReplayerFateTest() {
        both_have(testing::schema_with({"v"}));
        for (auto* cluster : {&source, &target}) answers(*cluster, std::nullopt);
    }
    static void answers(FakeSession& cluster, std::optional<ErrorCode> code) {
        cluster.reply.clear();
        if (!code) return cql::encode_void(cluster.reply, {});
        cql::ErrorDetail detail;
        if (*code == ErrorCode::unavailable) detail = cql::Unavailable{cql::Consistency::one, 1, 0};
        cql::encode_error(cluster.reply, {}, {*code, "as the test said", std::move(detail)});
    }
    void owe_insert_for_both(std::optional<Acceptance> acceptance = testing::kAccepted) {
        Bytes frame, payload;
        cql::encode_query(frame, {}, "INSERT INTO app.rows (k, v) VALUES (4, 1)", {});
        encode_owed_statement(acceptance, "app", {}, {order}, frame, payload, AddsToLists::no, ForBoth::yes);
        loop.on([&] { journal->append(1, kScope, payload, [this](auto id) { journal->release(id.value()); }); });
    }
    /// The pending write is from alice, and the source gives her this response.
    void name_sender(std::optional<ErrorCode> response) {
        loop.until([this] { return !journal->owed(1, 1).empty(); });
        const auto alice = cluster::plain_login({"alice", "a"});
        senders.add(journal->owed(1, 1).front().id, {alice, alice});
        control.session_of = [this, response](routing::Side side, const cluster::LoginPtr& login) {
            auto session = std::make_unique<FakeSession>();
            answers(*session, response);
            session->on_send = [this, side, login] { retried_as.emplace_back(side, login->user); };
            return session;
        };
    }
    std::vector<std::pair<routing::Side, std::string>> retried_as;
    const OwedResync order{"app", "rows", cql::encode_int(4)};
};

TEST_F(ReplayerFateTest, BothClustersAreSentWhatThePrimaryDidNotConfirm) {
    std::vector<const char*> sent;
    source.on_send = [&] { sent.push_back("source"); };
    target.on_send = [&] { sent.push_back("target"); };
    owe_insert_for_both();
    start();
    loop.until([this] { return paid(); });
    EXPECT_EQ(sent, (std::vector{"source", "target"})) << "the primary first";
    EXPECT_TRUE(source.asked.empty()) << "there is nothing to compare";
}

TEST_F(ReplayerFateTest, ThePrimaryGetsAWriteWithoutAnAcceptanceAsItsSender) {
    owe_insert_for_both(std::nullopt);
    name_sender(std::nullopt);
    start();
    loop.until([this] { return paid(); });
    EXPECT_EQ(retried_as, (decltype(retried_as){{routing::Side::source, "alice"}}));
    EXPECT_TRUE(source.sent_at.empty());
    EXPECT_EQ(target.sent_at.size(), 1U);
}

TEST_F(ReplayerFateTest, AWriteThatItsSenderMayNotSendIsResynced) {
    owe_insert_for_both(std::nullopt);
    name_sender(ErrorCode::unauthorized);
    start();
    loop.until([this] { return paid(); });
    EXPECT_TRUE(source.sent_at.empty() && target.sent_at.empty());
    EXPECT_FALSE(source.asked.empty());
    EXPECT_EQ(replayer->counts().rejected, 0U);
}

TEST_F(ReplayerFateTest, AWriteWithoutAnAcceptanceOrASenderIsResynced) {
    owe_insert_for_both(std::nullopt);
    start();
    loop.until([this] { return !source.asked.empty() && paid(); });
    EXPECT_TRUE(source.sent_at.empty() && target.sent_at.empty());
}

TEST_F(ReplayerFateTest, ALoggedBatchWithoutAnAcceptanceIsResynced) {
    enter(routing::Phase::shadow_sync);
    Bytes frame, payload;
    cql::encode_query(frame, {}, "INSERT INTO app.rows (k, v) VALUES (4, 1)", {});
    encode_owed_batch(testing::kAccepted.value(), {order}, frame, frame, {}, payload);
    // The inner kind follows the outer one, the source's frame and the number of list writes.
    ASSERT_EQ(std::exchange(payload.at(1 + 4 + frame.size() + 4), 10), 14);
    loop.on([&] { journal->append(1, kScope, payload, [this](auto id) { journal->release(id.value()); }); });
    start();
    loop.until([this] { return !source.asked.empty() && paid(); });
    EXPECT_TRUE(source.sent_at.empty() && target.sent_at.empty());
}

TEST_F(ReplayerFateTest, TheShadowGetsNothingBeforeThePrimaryHasIt) {
    answers(source, ErrorCode::unavailable);
    owe_insert_for_both();
    start();
    loop.until([this] { return source.sent_at.size() > 3; });
    EXPECT_TRUE(target.sent_at.empty());
    EXPECT_FALSE(paid());
    answers(source, std::nullopt);
    loop.until([this] { return paid(); });
    EXPECT_EQ(target.sent_at.size(), 1U);
}

TEST_F(ReplayerFateTest, WhatThePrimaryRefusesIsReadBackAndNeverSetAside) {
    options.retry.unclear_attempts = 3;
    for (const auto code : {ErrorCode::invalid, ErrorCode::server_error}) {
        source.asked.clear();
        answers(source, code);
        owe_insert_for_both();
        if (!replayer) start();
        loop.until([this] { return paid() && !source.asked.empty(); });
        EXPECT_EQ(replayer->counts().rejected, 0U) << cql::to_string(code);
        EXPECT_TRUE(target.sent_at.empty());
        EXPECT_EQ(source.asked.front().consistency, cql::Consistency::all) << "one replica may have it all the same";
    }
}

TEST_F(ReplayerFateTest, RowsAreLookedAtOnceMore) {
    late_window = Millis(30);
    reopen();
    const auto due = Clock::system().now() + late_window;
    follow_up(order);
    start();
    loop.until([&] { return !source.asked.empty(); });
    EXPECT_GE(Clock::system().now() + Millis(1), due);
    loop.until([&] { return !follow_ups->uncertain_for(routing::ScopeId(kScope)); });
    EXPECT_TRUE(paid());
    EXPECT_EQ(replayer->counts().resyncs, 1U);
}

TEST_F(ReplayerFateTest, AndAgainWhileAReplicaIsAway) {
    late_window = Millis(10);
    reopen();
    source.answer = [](const FakeSession::Asked& asked) -> Result<cql::Rows> {
        if (asked.consistency == cql::Consistency::all) return fail(server_says(ErrorCode::unavailable));
        return cql::Rows();
    };
    auto everywhere = order;
    everywhere.first_read = cql::Consistency::all;
    follow_up(everywhere);
    start();
    EXPECT_TRUE(loop.until([this] {
        return replayer->counts().resyncs > 2 && !follow_ups->uncertain_for(routing::ScopeId(kScope));
    })) << "one replica holds up no switch";
    EXPECT_GT(journal->owed_of(follow_up_stream(routing::Side::target), kScope).entries, 0U);
    const auto at_all = std::ranges::count(source.asked, cql::Consistency::all, &FakeSession::Asked::consistency);
    EXPECT_EQ(at_all, 1) << "whoever is away is not asked every time";
}

TEST_F(ReplayerFateTest, AFollowUpGivesUpOnAReplicaAtItsTime) {
    late_window = Millis(10);
    reopen();
    source.answer = [](const FakeSession::Asked& asked) -> Result<cql::Rows> {
        if (asked.consistency == cql::Consistency::all) return fail(server_says(ErrorCode::unavailable));
        return cql::Rows();
    };
    auto everywhere = order;
    everywhere.first_read = cql::Consistency::all;
    const FollowUpTerms terms{.give_up_at = Clock::system().wall_micros() + 200'000};
    loop.run_void([&] { return follow_ups->add(routing::Side::target, routing::ScopeId(kScope), terms, everywhere); });
    start();
    EXPECT_TRUE(loop.until([this] { return journal->owed_entries() == 0; })) << "a repeat inherits the time";
    EXPECT_GE(Clock::system().wall_micros(), terms.give_up_at);
}

TEST_F(ReplayerFateTest, ACancelTakesWhatWasRememberedOfItsEntries) {
    answers(target, ErrorCode::unavailable);
    Bytes frame, payload;
    cql::encode_query(frame, {}, "INSERT INTO app.rows (k, v) VALUES (4, 1)", {});
    encode_owed_statement(testing::kAccepted, "app", {}, {order}, frame, payload);
    loop.on([&] { journal->append(1, kScope, payload, [this](auto id) { journal->release(id.value()); }); });
    start();
    loop.until([this] { return replayer->counts().paused; });
    journal->forget_scope(kScope);
    loop.until([this] { return !replayer->counts().paused; });
}

TEST_F(ReplayerFateTest, AnUnconfirmedWriteDoesNotFollowATruncate) {
    control.was_emptied = [](const Rows& rows) { return rows.table == "rows"; };
    owe_insert_for_both();
    start();
    loop.until([this] { return replayer->counts().resyncs == 1 && paid(); });
    EXPECT_TRUE(source.sent_at.empty());
    EXPECT_TRUE(target.sent_at.empty());
}

}  // namespace
}  // namespace penumbra::sync
