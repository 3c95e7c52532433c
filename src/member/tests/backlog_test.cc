#include "member/backlog.h"

#include <gtest/gtest.h>

#include "proxy/tests/support/world.h"
#include "storage/tests/temp_directory.h"
#include "sync/tests/accepted.h"

namespace penumbra::member {
namespace {

class BacklogTest : public ::testing::Test {
  protected:
    static constexpr routing::ScopeId kScope{3};
    static constexpr std::uint8_t kTarget = 1;

    BacklogTest() {
        migration_.id = kScope;
        migration_.phase = routing::Phase::shadow_sync;
    }

    std::unique_ptr<journal::Journal> open(const char* name) const {
        journal::Options options{.directory = directory_.path() / name};
        if (std::string_view(name) == "journal") sync::tag_entries(options);
        return journal::Journal::open(options, Clock::system()).value();
    }
    static BacklogItem write_at(std::int64_t at, BacklogItem::Kind kind = BacklogItem::Kind::pending) {
        BacklogItem item{kind, {{}, kTarget, kScope.value(), at}};
        sync::encode_owed_statement(sync::testing::kAccepted, "", {}, {{"app", "rows", Bytes(4, 7)}}, Bytes(16, 0),
                                    item.payload);
        if (kind == BacklogItem::Kind::rejected) item.reason = "too large";
        return item;
    }
    static BacklogItem with_head(BacklogItem item) {
        Bytes head;
        sync::DefaultTtls::append(head, "app", "rows", 60);
        item.payload.insert(item.payload.begin(), head.begin(), head.end());
        return item;
    }
    static BacklogItem resync_at(std::int64_t at) {
        BacklogItem item{BacklogItem::Kind::pending, {{}, kTarget, kScope.value(), at}};
        sync::encode_owed_resync({"app", "rows", Bytes(4, 7)}, item.payload);
        return item;
    }
    Backlog::Context context(bool is_awaited) const {
        return {[this](routing::ScopeId) { return &migration_; }, [is_awaited](routing::ScopeId) { return is_awaited; },
                is_awaited};
    }
    void receive(const BacklogItems& sent, bool is_awaited) {
        const auto items = decode_backlog(encode(sent)).value();
        const auto known = context(is_awaited);
        ASSERT_TRUE(loop_.run<Status>([&] { return backlog_.add(&items, &known); }));
    }
    BacklogItems held() {
        return loop_.run<Result<BacklogItems>>([this] { return backlog_.read(); }).value();
    }

    decltype(proxy::testing::World::loop) loop_;
    storage::testing::TempDirectory directory_;
    std::unique_ptr<journal::Journal> journal_ = open("journal"), records_ = open("failover");
    sync::RangeOrders ranges_{*journal_, 1 << 20};
    sync::FollowUps follow_ups_{*journal_};
    schema::OwedSchema schema_;
    Backlog backlog_{{*journal_, *records_, ranges_, follow_ups_, schema_}};
    control::Migration migration_;
};

TEST_F(BacklogTest, AnAwaitedJournalArrivesUnchangedAndBeforeYoungerEntries) {
    receive({write_at(250), resync_at(300)}, true);
    receive({write_at(50, BacklogItem::Kind::rejected), write_at(100)}, true);
    ASSERT_TRUE(loop_.run<Status>([this] { return backlog_.restore_order({{kScope.value(), 100}}); }));
    const auto items = held();
    EXPECT_EQ(encode(items), encode(BacklogItems{write_at(50, BacklogItem::Kind::rejected), write_at(100),
                                                 write_at(250), resync_at(300)}));
    EXPECT_EQ(backlog_.scopes({kScope, routing::ScopeId(4)}), fleet::Scopes{kScope});
    loop_.run_void([&] { return backlog_.remove(&items); });
    EXPECT_TRUE(backlog_.is_empty());
}

TEST_F(BacklogTest, PendingAndRejectedWritesKeepTheirDefaultTtls) {
    const BacklogItems sent{with_head(write_at(50, BacklogItem::Kind::rejected)), with_head(write_at(100))};
    receive(sent, true);
    const auto items = held();
    ASSERT_EQ(items.size(), 2U);
    EXPECT_EQ(items[0].reason, "too large");
    for (const auto& item : items) EXPECT_EQ(sync::DefaultTtls::decode(item.payload).value().of("app", "rows"), 60);
}

TEST_F(BacklogTest, ARetriedWriteStaysOne) {
    auto retried = write_at(50);
    retried.entry.is_retried = true;
    receive({retried, write_at(100)}, true);
    const auto items = held();
    ASSERT_EQ(items.size(), 2U);
    for (const auto& item : items) {
        EXPECT_EQ(item.kind, BacklogItem::Kind::pending);
        EXPECT_EQ(item.entry.is_retried, item.entry.appended_at == 50);
    }
}

TEST_F(BacklogTest, OwnStatementsOfALostTermBecomeResyncs) {
    receive({write_at(100)}, true);
    const auto until = backlog_.next_id();
    receive({write_at(200)}, true);
    const auto known = context(false);
    ASSERT_TRUE(loop_.run<Status>([&] { return backlog_.review(until, &known); }));
    const auto items = held();
    ASSERT_EQ(items.size(), 2U);
    EXPECT_EQ(items[0].payload, write_at(200).payload);
    EXPECT_EQ(std::get<sync::OwedResync>(sync::decode_owed(items[1].payload).value()).table, "rows");
}

TEST_F(BacklogTest, ALateWriteForTheNewPrimaryIsListedAndNotResyncedAway) {
    migration_.phase = routing::Phase::target_primary;
    migration_.sync.failed_over_at = 200;
    receive({write_at(100)}, false);
    EXPECT_EQ(journal_->owed_entries(), 0U);
    EXPECT_EQ(sync::AtRiskLog(*records_).count(kScope), 1U);
}

TEST_F(BacklogTest, ACompletedMigrationTakesNothing) {
    migration_.phase = routing::Phase::target_only;
    receive({write_at(100)}, true);
    EXPECT_TRUE(backlog_.is_empty());
}

TEST_F(BacklogTest, SchemaChangesKeepTheirOrderAndComeOnce) {
    for (const std::int64_t at : {200, 100}) {
        const schema::OwedSchemaChange change{.statement = "TRUNCATE app.rows", .at = at};
        ASSERT_TRUE(loop_.run<Status>([&] { return schema_.adopt(change); }));
    }
    receive(held(), true);
    const auto changes = schema_.list(routing::Side::target);
    ASSERT_EQ(changes.size(), 2U);
    EXPECT_EQ(changes[0].at, 100);
}

TEST_F(BacklogTest, EachReceiverLearnsOnceWhenATableWasEmptied) {
    const schema::Removal removal{{"app", "rows"}, 200};
    ASSERT_TRUE(loop_.run<Status>([&] { return schema_.adopt(removal); }));
    const auto sent = held();
    const auto items = decode_backlog(encode(sent)).value();
    schema::OwedSchema next_schema;
    Backlog next({*journal_, *records_, ranges_, follow_ups_, next_schema});
    const auto known = context(true);
    ASSERT_TRUE(loop_.run<Status>([&] { return next.add(&items, &known); }));
    EXPECT_TRUE(next_schema.was_emptied_since("app", "rows", 200));
    EXPECT_FALSE(next_schema.was_emptied_since("app", "rows", 201));
    EXPECT_TRUE(next.is_empty()) << "a removal is no follow-up";
    loop_.run_void([&] { return backlog_.remove(&sent); });
    EXPECT_TRUE(held().empty());
    backlog_.rewind();
    EXPECT_EQ(held().size(), 1U);
}

TEST_F(BacklogTest, TheResyncOfALateEntryKeepsItsFootprint) {
    const sync::Footprint footprint{sync::column_bit("events"), 0, false};
    auto item = resync_at(100);
    Bytes head;
    footprint.append_to(head);
    item.payload.insert(item.payload.begin(), head.begin(), head.end());
    receive({item}, false);
    const auto items = held();
    ASSERT_EQ(items.size(), 1U);
    EXPECT_NE(items[0].entry.tags & sync::tag::kReversed, 0);
    EXPECT_EQ(sync::Footprint::decode(items[0].payload).value(), footprint);
}

TEST_F(BacklogTest, AFollowUpKeepsItsBytesAndItsTime) {
    const sync::FollowUpTerms terms{.not_before = 100, .give_up_at = 200, .list_timestamp = 50};
    const sync::Rows row{"app", "rows", Bytes(4, 7)};
    const sync::Footprint footprint{sync::column_bit("events"), 0, false};
    loop_.run_void([&] { return follow_ups_.add(routing::Side::target, kScope, terms, row, footprint); });
    EXPECT_EQ(backlog_.scopes({kScope}), fleet::Scopes{kScope});
    const auto sent = held();
    loop_.run_void([&] { return backlog_.remove(&sent); });
    EXPECT_TRUE(backlog_.is_empty());
    receive(sent, true);
    const auto received = held();
    ASSERT_EQ(received.size(), 1U);
    EXPECT_EQ(received[0].entry.stream, sync::follow_up_stream(routing::Side::target));
    EXPECT_EQ(received[0].payload, sent.at(0).payload);
    EXPECT_EQ(sync::Footprint::decode(received[0].payload).value(), footprint);
    EXPECT_EQ(received[0].entry.appended_at, sent.at(0).entry.appended_at);
}

TEST_F(BacklogTest, AWriteFromBeforeATruncateDoesNotReachTheNewPrimary) {
    migration_.phase = routing::Phase::target_primary;
    migration_.sync.failed_over_at = 150;
    BacklogItem truncated{BacklogItem::Kind::pending, {{}, 0, kScope.value(), 200}};
    sync::encode_owed_resync({"app", "rows", {}}, truncated.payload);
    receive({truncated}, true);
    receive({write_at(100)}, true);
    EXPECT_EQ(journal_->owed_of(kTarget, kScope.value()).entries, 0U);
    EXPECT_EQ(sync::AtRiskLog(*records_).count(kScope), 1U);
}

TEST_F(BacklogTest, EachReceiverGetsTheCoverageBeforeTheEffects) {
    receive({write_at(100), write_at(110, BacklogItem::Kind::record)}, true);
    for (int receiver = 0; receiver < 2; ++receiver) {
        backlog_.rewind();
        const auto first = held();
        ASSERT_EQ(first.at(0).kind, BacklogItem::Kind::record);
        loop_.run_void([&] { return backlog_.remove(&first); });
        EXPECT_EQ(held().at(0).kind, BacklogItem::Kind::pending);
    }
}

}  // namespace
}  // namespace penumbra::member
