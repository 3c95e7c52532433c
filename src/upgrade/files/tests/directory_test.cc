#include "upgrade/files/directory.h"

#include <fstream>

#include <fcntl.h>
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cluster/tests/support/loop.h"
#include "proxy/client/login_verifiers.h"
#include "proxy/plan/prepared_store.h"
#include "schema/schema_ledger.h"
#include "storage/tests/temp_directory.h"
#include "sync/evidence/last_writes.h"
#include "sync/evidence/undo_log.h"
#include "upgrade/files/tests/sqlite_disk.h"

namespace penumbra::upgrade {
namespace {

using ::testing::HasSubstr;
using Loses = journal::MemoryFileSystem::Loses;

// The tables are those that the releases of README.md created.
constexpr auto* kFirstLedger = R"sql(
CREATE TABLE changes (id INTEGER PRIMARY KEY, cluster TEXT NOT NULL, statement TEXT NOT NULL, keyspace TEXT NOT NULL,
    at INTEGER NOT NULL, state TEXT NOT NULL, error TEXT NOT NULL, primary_table TEXT NOT NULL,
    other_table TEXT NOT NULL);
CREATE TABLE tables (cluster TEXT NOT NULL, keyspace TEXT NOT NULL, name TEXT NOT NULL, identity TEXT NOT NULL,
    PRIMARY KEY (cluster, keyspace, name)) WITHOUT ROWID;
INSERT INTO changes VALUES (4, 'target', 'DROP TABLE t', 'ks', 50, 'refused', 'a view needs it',
    '00000000-0000-0000-0000-000000000000', '00000000-0000-0000-0000-000000000000');
PRAGMA user_version = 1;
)sql";
constexpr auto* kLedgerAdditions = R"sql(
CREATE TABLE removals (keyspace TEXT NOT NULL, name TEXT NOT NULL, at INTEGER NOT NULL, PRIMARY KEY (keyspace, name));
INSERT INTO removals VALUES ('ks', 't', 70);
ALTER TABLE changes ADD COLUMN creator TEXT NOT NULL DEFAULT '';
UPDATE changes SET creator = 'AS ''app'' ';
)sql";
constexpr auto* kFirstUndoLog = R"sql(
CREATE TABLE entries (
    id INTEGER PRIMARY KEY AUTOINCREMENT, scope INTEGER NOT NULL, saved_at INTEGER NOT NULL, cluster INTEGER NOT NULL,
    keyspace TEXT NOT NULL, tbl TEXT NOT NULL, partition_key TEXT NOT NULL, before_using TEXT NOT NULL,
    after_using TEXT NOT NULL, written INTEGER, expires INTEGER NOT NULL, is_counter INTEGER NOT NULL) STRICT;
CREATE INDEX entries_by_scope ON entries (scope, id);
CREATE INDEX entries_by_age ON entries (saved_at);
INSERT INTO entries VALUES (2, 3, 9000000000000000, 1, 'ks', 't', '0x01', 'UPDATE t', ' SET v = 1', 11, 12, 0),
    (9, 3, 1, 1, 'ks', 't', '0x01', 'restored', '', 1, 0, 0);
DELETE FROM entries WHERE id = 9;
PRAGMA user_version = 1;
)sql";
constexpr auto* kUndoAdditions = R"sql(
CREATE TABLE with_pending (id INTEGER PRIMARY KEY) STRICT;
CREATE TRIGGER entry_deleted AFTER DELETE ON entries BEGIN DELETE FROM with_pending WHERE id = old.id; END;
CREATE TABLE table_ids (id INTEGER PRIMARY KEY, table_id TEXT NOT NULL) STRICT;
CREATE TRIGGER table_id_deleted AFTER DELETE ON entries BEGIN DELETE FROM table_ids WHERE id = old.id; END;
CREATE TABLE expiries (id INTEGER PRIMARY KEY, total INTEGER NOT NULL) STRICT;
CREATE TRIGGER expiry_deleted AFTER DELETE ON entries BEGIN DELETE FROM expiries WHERE id = old.id; END;
INSERT INTO entries VALUES (5, -4, 9000000000000000, 0, 'ks', 'u', '0x02', 'DELETE FROM u', ' WHERE k = 2', NULL, 0, 1);
INSERT INTO with_pending VALUES (5);
INSERT INTO table_ids VALUES (5, 'id of u');
INSERT INTO expiries VALUES (5, 200);
)sql";
constexpr auto* kPreparedWithPassword = R"sql(
CREATE TABLE statements (number INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL UNIQUE, keyspace TEXT NOT NULL,
    told TEXT NOT NULL, text TEXT NOT NULL);
INSERT INTO statements VALUES (1, 'a', 'ks', hex(zeroblob(16)), 'ALTER ROLE app WITH PASSWORD = $$hunter2$$'),
    (2, 'b', 'ks', hex(zeroblob(16)), 'SELECT v FROM t WHERE k = ?');
)sql";

class FilesUpgrade : public ::testing::Test {
  protected:
    const std::filesystem::path& path() const { return temporary.path(); }
    /// A new process takes the directory and upgrades it.
    Status start(storage::FileSystem& files = storage::FileSystem::system()) {
        locked.reset();
        locked = storage::StateDirectory::open(path()).value();
        return upgrade_files(*locked, Proxy::single, files);
    }
    void store(const char* file, const std::string& sql) const {
        const auto stored = storage::Database::open(path() / file).value().execute(sql);
        ASSERT_TRUE(stored) << stored.error().what;
    }
    void store_all_databases() const {
        store("schema.db", kFirstLedger);
        store("undo.db", std::string(kFirstUndoLog) + kUndoAdditions);
        store("prepared.db", kPreparedWithPassword);
    }
    void add_undo_entries(int count, int bytes) const {
        store("undo.db", fmt::format("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {}) "
                                     "INSERT INTO entries SELECT NULL, 7, i, 0, 'ks', 't', '0x03', 'UPDATE t', "
                                     "hex(zeroblob({})), i, 0, 0 FROM n;"
                                     "INSERT INTO table_ids SELECT id, hex(id) FROM entries WHERE scope = 7",
                                     count, bytes / 2));
    }
    std::int64_t number(const char* file, std::string_view sql) const {
        return storage::Database::open(path() / file).value().number(sql).value();
    }
    /// The definitions of a database without white space, and with `has_rows` also its content.
    static std::string dump(const std::filesystem::path& file, bool has_rows) {
        auto db = storage::Database::open(file).value();
        auto text = std::to_string(db.number("PRAGMA user_version").value());
        for (auto all = db.query("SELECT sql, type, name FROM sqlite_master ORDER BY name"); all.step().value();) {
            text += all.text(0);
            if (!has_rows || all.text(1) != "table") continue;
            const auto columns = db.number(fmt::format("SELECT count(*) FROM pragma_table_info('{}')", all.text(2)));
            for (auto rows = db.query("SELECT * FROM " + all.text(2)); rows.step().value();) {
                for (int column = 0; column < columns.value(); ++column) text += rows.text(column) + '|';
            }
        }
        std::erase_if(text, [](char c) { return c == ' ' || c == '\n'; });
        return text;
    }
    bool has_password() const {
        return std::ranges::any_of(std::filesystem::directory_iterator(path()), [](const auto& file) {
            return storage::read_whole(file.path()).value().contains("hunter2");
        });
    }
    std::unique_ptr<sync::UndoLog> open_undo_log(std::uint64_t quota = 1 << 20) const {
        return sync::UndoLog::open(path(), {quota, Seconds(60)}).value();
    }
    std::vector<sync::UndoEntry> entries_of(sync::UndoLog& log) {
        return loop.run<Result<std::vector<sync::UndoEntry>>>([&] { return log.list(scope, 0, 100); }).value();
    }
    std::int64_t save(sync::UndoLog& log, sync::UndoLog::Need need) {
        return loop.run<Result<std::int64_t>>([&] { return log.save(scope, {{}}, need); }).value();
    }

    const routing::ScopeId scope{3};
    const sync::UndoEntry value{
        2, 9'000'000'000'000'000, routing::Side::target, "ks", "t", {1}, "UPDATE t", " SET v = 1", 11, 12};
    storage::testing::TempDirectory temporary;
    std::unique_ptr<storage::StateDirectory> locked;
    cluster::testing::Loop loop;
};

TEST_F(FilesUpgrade, ARecordedFormatSkipsTheStep) {
    ASSERT_TRUE(start());
    EXPECT_EQ(storage::read_whole(path() / "format").value(), fmt::format("{}\n", kDirectoryFormat));
    store("undo.db", kFirstUndoLog);
    ASSERT_TRUE(start());
    const auto refused = sync::UndoLog::open(path(), {});
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().what, HasSubstr("Remove the file `format`"));
    std::filesystem::remove(path() / "format");
    ASSERT_TRUE(start());
    EXPECT_EQ(entries_of(*open_undo_log()), std::vector{value});
}

TEST_F(FilesUpgrade, ALaterOrDamagedFormatIsRefusedBeforeAnyChange) {
    store("undo.db", kFirstUndoLog);
    EXPECT_TRUE(check_directory_format(path()));
    for (const auto& [text, advice] : {std::pair("3\n", "start the newer penumbra"), std::pair("", "is damaged")}) {
        std::ofstream(path() / "format") << text;
        for (const auto& refused : {start(), check_directory_format(path())}) {
            ASSERT_FALSE(refused);
            EXPECT_THAT(refused.error().what, HasSubstr(advice));
        }
    }
    EXPECT_EQ(number("undo.db", "PRAGMA user_version"), 1);
}

TEST_F(FilesUpgrade, ALaterDatabaseIsLeftAloneAndRefused) {
    store("schema.db", "PRAGMA user_version = 3");
    ASSERT_TRUE(start());
    const auto refused = schema::SchemaLedger::open(path());
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().what, HasSubstr("Start the newer penumbra"));
}

TEST_F(FilesUpgrade, UpgradedDatabasesHaveTheTablesOfNewOnes) {
    store_all_databases();
    ASSERT_TRUE(start());
    const storage::testing::TempDirectory fresh;
    ASSERT_TRUE(schema::SchemaLedger::open(fresh.path()));
    ASSERT_TRUE(sync::UndoLog::open(fresh.path(), {}));
    for (const auto* file : {"schema.db", "undo.db"}) {
        EXPECT_EQ(dump(path() / file, false), dump(fresh.path() / file, false));
        EXPECT_GT(number(file, "PRAGMA user_version"), 1) << "0.1.0 must refuse it";
    }
}

TEST_F(FilesUpgrade, TheLedgerKeepsItsCreatorsAndRemovals) {
    store("schema.db", std::string(kFirstLedger) + kLedgerAdditions);
    ASSERT_TRUE(start());
    const auto ledger = schema::SchemaLedger::open(path()).value();
    const auto changes = loop.run<Result<std::vector<schema::OwedSchemaChange>>>([&] { return ledger->changes(); });
    EXPECT_EQ(changes.value().at(0).id, 4U);
    EXPECT_EQ(changes.value().at(0).creator, "AS 'app' ");
    EXPECT_EQ(loop.run<Result<std::vector<schema::Removal>>>([&] { return ledger->removals(); }).value().at(0).at, 70);
}

TEST_F(FilesUpgrade, UndoEntriesKeepTheirIdsAndDetails) {
    store("undo.db", std::string(kFirstUndoLog) + kUndoAdditions);
    ASSERT_TRUE(start());
    const sync::UndoEntry absence{.id = 5,
                                  .saved_at = value.saved_at,
                                  .cluster = routing::Side::source,
                                  .keyspace = "ks",
                                  .table = "u",
                                  .partition = {2},
                                  .before_using = "DELETE FROM u",
                                  .after_using = " WHERE k = 2",
                                  .is_counter = true,
                                  .includes_pending = true,
                                  .table_id = "id of u",
                                  .is_absence = true};
    const auto log = open_undo_log(400);
    EXPECT_EQ(entries_of(*log), (std::vector{value, absence}));
    EXPECT_EQ(save(*log, sync::UndoLog::Need::expendable), 10) << "the id of a restored entry is not used again";
    EXPECT_THAT(entries_of(*log), ::testing::ElementsAre(value, ::testing::Field(&sync::UndoEntry::id, 10)))
        << "the absence is still expendable";
}

TEST_F(FilesUpgrade, AnUndoLogThatWasHalfCreatedOpens) {
    store("undo.db",
          std::string(kFirstUndoLog) + "DELETE FROM entries; DROP INDEX entries_by_age; PRAGMA user_version = 0");
    ASSERT_TRUE(start());
    EXPECT_EQ(save(*open_undo_log(), sync::UndoLog::Need::required), 10);
}

TEST_F(FilesUpgrade, APreparedPasswordLeavesTheDisk) {
    store("prepared.db", kPreparedWithPassword);
    ASSERT_TRUE(has_password());
    ASSERT_TRUE(start());
    EXPECT_FALSE(has_password());
    proxy::PreparedRegistry registry(100);
    EXPECT_EQ(proxy::PreparedStore(path(), registry).loaded(), 1U);
}

TEST_F(FilesUpgrade, DamagedPreparedStatementsDoNotStopIt) {
    std::ofstream(path() / "prepared.db") << std::string(10'000, 'x');
    EXPECT_TRUE(start());
}

TEST_F(FilesUpgrade, LoginsWithoutConfirmationsStayUsable) {
    const auto login = cluster::plain_login({"app", "secret"});
    const auto matches = [&] {
        proxy::LoginVerifiers verifiers(path());
        return loop.run<bool>([&] { return verifiers.matches(login); });
    };
    {
        proxy::LoginVerifiers verifiers(path());
        verifiers.remember(login);
        loop.run<std::vector<cluster::LoginPtr>>([&] { return verifiers.review(std::nullopt, 1, 0); });
        loop.run<Unit>([&] { return verifiers.set_watch(proxy::LoginVerifiers::Watch::stopped); });
    }
    ASSERT_TRUE(start());
    EXPECT_FALSE(matches()) << "the stored confirmations decide";

    std::filesystem::remove(path() / "logins" / "confirmed");
    std::filesystem::remove(path() / "format");
    EXPECT_FALSE(matches());
    ASSERT_TRUE(start());
    EXPECT_TRUE(matches());
}

TEST_F(FilesUpgrade, TheCountersOfACrashAreRemoved) {
    const auto name = "/penumbra-writes-1-" + storage::StateDirectory::open(path()).value()->run();
    ASSERT_EQ(::close(::shm_open(name.c_str(), O_RDWR | O_CREAT | O_EXCL, 0600)), 0);
    ASSERT_TRUE(start());
    EXPECT_NE(::shm_unlink(name.c_str()), 0);
    EXPECT_FALSE(sync::LastWrites::of_previous(*locked).unfinished) << "so every scope is in doubt";
}

TEST_F(FilesUpgrade, AFullDiskIsRefusedAndALittleSpaceSuffices) {
    store_all_databases();
    add_undo_entries(24'000, 1000);
    const auto last_run = storage::StateDirectory::open(path()).value()->run();
    testing::SqliteDisk disk(path());
    disk.capacity = disk.used() + (200 << 10);
    const auto refused = start();
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().what, ::testing::AllOf(HasSubstr("undo.db"), HasSubstr("free 16 MB")));

    std::ofstream(path() / "state.reserve") << std::string(8 << 20, '\0');
    disk.capacity += 8 << 20;
    ASSERT_TRUE(start());
    EXPECT_EQ(locked->previous_run(), last_run) << "the last writes of that run still count";
    EXPECT_EQ(number("undo.db", "SELECT count(*) FROM entries WHERE scope = 7 AND table_id = hex(id)"), 24'000);
}

/// SQLite's files are in the directory, and the small files are in memory.
class FilesUpgradeCut : public FilesUpgrade {
  protected:
    std::unique_ptr<journal::MemoryFileSystem> reset_files() const {
        for (const auto& file : std::filesystem::directory_iterator(path())) std::filesystem::remove(file.path());
        std::filesystem::copy(original.path(), path());
        auto files = std::make_unique<journal::MemoryFileSystem>();
        files->add_directory(path() / "logins");
        files->set_contents(path() / "logins" / "verifiers", copy_of(bytes_of("617070 5a17 4a54\n")));
        return files;
    }
    std::string outcome(const journal::MemoryFileSystem& files) const {
        std::string text = has_password() ? "password" : "";
        for (const auto* file : {"schema.db", "undo.db", "prepared.db"}) text += dump(path() / file, true);
        for (const auto* file : {"format", "logins/confirmed"}) text += text_of(files.contents(path() / file));
        return text;
    }
    /// Cuts the power at each file operation for which `is_tried` holds, and after the last one.
    void cut_at_each_operation(const std::function<bool(int)>& is_tried) {
        std::filesystem::copy(path(), original.path());
        const auto uncut = reset_files();
        ASSERT_TRUE(start(*uncut));
        const auto expected = outcome(*uncut);
        bool has_ended = false;
        int cut = 0;
        for (; !has_ended; ++cut) {
            if (!is_tried(cut)) continue;
            for (const auto loses : {Loses::everything, Loses::nothing, Loses::some}) {
                const auto seed = static_cast<std::uint64_t>(cut);
                auto files = reset_files();
                {
                    int operations = 0;
                    testing::SqliteDisk disk(path());
                    disk.fails = [&] { return operations++ >= cut; };
                    files->plan([&](std::size_t, const auto&) { return disk.fails() ? files->die() : 0; });
                    const auto started = start(*files);
                    has_ended = operations <= cut;
                    ASSERT_EQ(started.has_value(), has_ended) << cut;
                    disk.cut_power(loses, seed);
                    files = files->after_crash(loses, seed);
                }
                const auto again = start(*files);
                ASSERT_TRUE(again) << cut << ": " << again.error().what;
                ASSERT_TRUE(outcome(*files) == expected) << cut;
            }
        }
        EXPECT_GT(cut, 100);
    }

    storage::testing::TempDirectory original;
};

TEST_F(FilesUpgradeCut, APowerCutAtAnyFileOperationLosesNothing) {
    store_all_databases();
    cut_at_each_operation([](int) { return true; });
}

TEST_F(FilesUpgradeCut, APowerCutBetweenTheTransactionsOfALargeUndoLogLosesNothing) {
    store_all_databases();
    add_undo_entries(5, 600'000);
    cut_at_each_operation([](int cut) { return cut % 499 == 0; });
}

}  // namespace
}  // namespace penumbra::upgrade
