#include "sync/evidence/undo_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/tests/excess.h"
#include "cluster/tests/support/loop.h"
#include "storage/tests/temp_directory.h"
#include "sync/reconcile/reconciler.h"
#include "sync/tests/fake_table.h"
#include "sync/tests/permissive_guard.h"

namespace penumbra::sync {

namespace {

class UndoLogTest : public ::testing::Test {
  protected:
    void open(std::uint64_t bytes = 1'000'000, Nanos retention = Seconds(3600)) {
        undo.reset();
        undo = UndoLog::open(directory.path(), {bytes, retention}).value();
    }
    Result<std::int64_t> save(std::string statement, UndoLog::Need need = UndoLog::Need::required) {
        UndoEntry entry;
        entry.partition = {1};
        entry.before_using = std::move(statement);
        return loop.run<Result<std::int64_t>>([&] { return undo->save(routing::ScopeId(1), {entry}, need); });
    }
    Result<std::int64_t> save_entries(std::uint32_t scope, std::size_t count) {
        const std::vector<UndoEntry> entries(count);
        return loop.run<Result<std::int64_t>>(
            [&] { return undo->save(routing::ScopeId(scope), entries, UndoLog::Need::required); });
    }
    std::vector<UndoEntry> list(std::uint32_t scope = 1) {
        return loop.run<Result<std::vector<UndoEntry>>>([&] { return undo->list(routing::ScopeId(scope), 0, 100); })
            .value();
    }

    storage::testing::TempDirectory directory;
    cluster::testing::Loop loop;
    std::unique_ptr<UndoLog> undo;
};

TEST_F(UndoLogTest, KeepsEntriesOverARestartUntilTheirRetentionEnds) {
    open();
    ASSERT_TRUE(save("UPDATE t"));
    open();
    EXPECT_THAT(list(), ::testing::ElementsAre(::testing::Field(&UndoEntry::before_using, "UPDATE t")));
    EXPECT_TRUE(list(2).empty());
    open(1'000'000, Nanos(0));
    EXPECT_TRUE(list().empty());
}

TEST_F(UndoLogTest, AbsencesMakeRoomUnlessConfirmed) {
    open();
    const routing::ScopeId scope(1);
    const auto save_absences = [&](std::size_t count) {
        UndoEntry entry;
        entry.before_using = std::string(10'000, 'a');
        entry.is_absence = entry.includes_pending = true;
        const std::vector entries(count, entry);
        return loop.run<Result<std::int64_t>>([&] { return undo->save(scope, entries, UndoLog::Need::expendable); });
    };
    EXPECT_EQ(save_absences(2).value(), 1);
    ASSERT_TRUE(loop.run<Status>([&] { return undo->confirm(scope, {2}); }));
    EXPECT_EQ(save("UPDATE t").value(), 3);
    EXPECT_EQ(save_absences(200).value(), 4);
    const auto kept = list();
    ASSERT_LT(kept.size(), 30U);
    EXPECT_EQ(kept.at(0).id, 2);
    EXPECT_TRUE(kept[0].is_absence && !kept[0].includes_pending);
    EXPECT_FALSE(kept.at(1).is_absence);

    ASSERT_TRUE(loop.run<Result<std::int64_t>>([&] { return undo->remove(scope, 1, INT64_MAX); }));
    EXPECT_TRUE(list().empty());
}

TEST_F(UndoLogTest, AFullLogRefusesAndLosesNothing) {
    const Excess excess;
    open();
    ASSERT_TRUE(save(std::string(600'000, 'a')));
    EXPECT_FALSE(save("small", UndoLog::Need::optional));
    const auto refused = save(std::string(600'000, 'b'));
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().what, ::testing::HasSubstr("undo.quota"));
    EXPECT_EQ(list().size(), 1U);
    EXPECT_GT(excess.of(Capacity::undo_bytes), 0U);
}

TEST_F(UndoLogTest, ALargeRepairLeavesRoomForOtherMigrations) {
    open();
    ASSERT_TRUE(save_entries(2, 1001));
    ASSERT_TRUE(save(std::string(800'000, 'a')));
    EXPECT_FALSE(save_entries(2, 1));
    EXPECT_TRUE(save_entries(3, 1));
}

TEST_F(UndoLogTest, AFullLogTakesExpiriesInPlaceOfTheOldestOnes) {
    const Excess excess;
    open();
    ASSERT_TRUE(save(std::string(900'000, 'r')));
    for (const char row : std::string_view("abcde")) {
        ASSERT_TRUE(save(std::string(100'000, row), UndoLog::Need::expendable));
        open();
    }
    std::string kept;
    for (const auto& entry : list()) kept += entry.before_using.front();
    EXPECT_EQ(kept, "rcde");
    EXPECT_EQ(excess.of(Capacity::undo_expiries), 2U);
}

TEST(UndoEntry, RestoresOnlyTheRemainingTtl) {
    UndoEntry entry;
    entry.before_using = "UPDATE t";
    entry.after_using = " SET v = 1 WHERE k = 1";
    entry.expires = 100;
    EXPECT_EQ(entry.statement(5, 40), "UPDATE t USING TIMESTAMP 5 AND TTL 60 SET v = 1 WHERE k = 1");
    EXPECT_EQ(entry.statement(5, 100), "");
    EXPECT_EQ(entry.statement(5, 99), "") << "it may be the replay of an expired write";
}

TEST_F(UndoLogTest, AResyncGoesOnWhenTheLogIsFull) {
    open(1);
    testing::FakeSession from, to;
    testing::FakeTable shadow;
    auto& surplus = shadow.row(7, 1);
    to.answer = [&](const auto& asked) -> Result<cql::Rows> {
        if (asked.text.starts_with("SELECT")) return shadow.answer(asked);
        surplus.deleted = true;
        return cql::Rows();
    };
    auto options = testing::permissive_work();
    options.evidence.undo = undo.get();
    NoTraffic traffic;
    RangeLock range_lock;
    std::optional<StopSignal> stop;
    std::optional<Work> work;
    std::optional<Reconciler> reconciler;
    const RowKey key{cql::murmur3_token(cql::encode_int(7)), cql::encode_int(7), false, {cql::encode_int(1)}};
    EXPECT_TRUE(loop.run<Status>([&] {
        work.emplace(Pair{from, to, traffic, range_lock, routing::ScopeId(1), {}, ""}, options, stop.emplace());
        return reconciler.emplace(*work, Fix::repair).examine(testing::FakeTable::shape(), {key});
    }));
    EXPECT_TRUE(surplus.deleted);
    EXPECT_TRUE(list().empty());
    loop.on([&] {
        reconciler.reset();
        work.reset();
        stop.reset();
    });
}

}  // namespace

}  // namespace penumbra::sync
