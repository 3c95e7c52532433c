#include "sync/evidence/undo_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "storage/tests/temp_directory.h"

namespace penumbra::sync {

namespace {

class UndoLogTest : public ::testing::Test {
  protected:
    void open(std::uint64_t bytes = 1'000'000, Nanos retention = Seconds(3600)) {
        undo.reset();
        undo = UndoLog::open(directory.path(), {bytes, retention}).value();
    }
    Status save(std::string statement, UndoLog::Need need = UndoLog::Need::required) {
        UndoEntry entry;
        entry.partition = {1};
        entry.before_using = std::move(statement);
        return loop.run<Status>([&] { return undo->save(routing::ScopeId(1), {entry}, need); });
    }
    Status save_entries(std::uint32_t scope, std::size_t count) {
        const std::vector<UndoEntry> entries(count);
        return loop.run<Status>([&] { return undo->save(routing::ScopeId(scope), entries, UndoLog::Need::required); });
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

TEST_F(UndoLogTest, AFullLogRefusesAndLosesNothing) {
    open();
    ASSERT_TRUE(save(std::string(600'000, 'a')));
    EXPECT_FALSE(save("small", UndoLog::Need::optional));
    const auto refused = save(std::string(600'000, 'b'));
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().what, ::testing::HasSubstr("undo.quota"));
    EXPECT_EQ(list().size(), 1U);
}

TEST_F(UndoLogTest, ALargeRepairLeavesRoomForOtherMigrations) {
    open();
    ASSERT_TRUE(save_entries(2, 1001));
    ASSERT_TRUE(save(std::string(800'000, 'a')));
    EXPECT_FALSE(save_entries(2, 1));
    EXPECT_TRUE(save_entries(3, 1));
}

TEST_F(UndoLogTest, AFullLogTakesExpiriesInPlaceOfTheOldestOnes) {
    open();
    ASSERT_TRUE(save(std::string(900'000, 'r')));
    for (const char row : std::string_view("abcde")) {
        ASSERT_TRUE(save(std::string(100'000, row), UndoLog::Need::expiry));
        open();
    }
    std::string kept;
    for (const auto& entry : list()) kept += entry.before_using.front();
    EXPECT_EQ(kept, "rcde");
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

}  // namespace

}  // namespace penumbra::sync
