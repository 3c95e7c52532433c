#include "upgrade/files/databases.h"

#include <system_error>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/log.h"
#include "cql/language/parser.h"
#include "storage/sqlite.h"

namespace penumbra::upgrade {

namespace {

using storage::Database;

Status convert_database(const std::filesystem::path& file, Status (*convert)(Database&)) {
    std::error_code error;
    if (!std::filesystem::exists(file, error))
        return error ? Status(fail(system_error("stat", file.native(), error.value()))) : ok();
    TRY(auto db, Database::open(file));
    auto done = convert(db);
    // The checkpoint also syncs a commit that a killed process has only written.
    if (done) done = db.execute("PRAGMA wal_checkpoint(TRUNCATE)");
    if (!done) return fail(std::move(done).error().in(file.native()));
    return ok();
}

Status run_in_transaction(Database& db, const std::string& sql) {
    TRY(auto transaction, db.begin());
    TRY(db.execute(sql));
    return transaction.commit();
}

Result<bool> has_table(Database& db, std::string_view name) {
    return db.query("SELECT 1 FROM sqlite_master WHERE name = ?").bind(name).step();
}

Status convert_ledger(Database& db) {
    TRY(const auto format, db.number("PRAGMA user_version"));
    if (format != 1) return ok();
    TRY(const auto has_creator, db.number("SELECT 1 FROM pragma_table_info('changes') WHERE name = 'creator'"));
    std::string sql = has_creator != 0 ? "" : "ALTER TABLE changes ADD COLUMN creator TEXT NOT NULL DEFAULT '';";
    sql +=
        "CREATE TABLE IF NOT EXISTS removals (keyspace TEXT NOT NULL, name TEXT NOT NULL, at INTEGER NOT NULL, "
        "PRIMARY KEY (keyspace, name)); PRAGMA user_version = 2";
    return run_in_transaction(db, sql);
}

/// Puts an empty table of format 2 beside the old ones. It continues their ids, even if the newest entry is gone.
constexpr const char* kBeginUndoMove = R"sql(
CREATE TABLE IF NOT EXISTS with_pending (id INTEGER PRIMARY KEY);
CREATE TABLE IF NOT EXISTS table_ids (id INTEGER PRIMARY KEY, table_id TEXT);
CREATE TABLE IF NOT EXISTS expiries (id INTEGER PRIMARY KEY, total INTEGER);
DROP TRIGGER IF EXISTS entry_deleted;
DROP TRIGGER IF EXISTS table_id_deleted;
DROP TRIGGER IF EXISTS expiry_deleted;
DROP INDEX IF EXISTS entries_by_scope;
DROP INDEX IF EXISTS entries_by_age;
ALTER TABLE entries RENAME TO old_entries;
CREATE TABLE entries (
    id INTEGER PRIMARY KEY AUTOINCREMENT, scope INTEGER NOT NULL, expendable_total INTEGER, saved_at INTEGER NOT NULL,
    cluster INTEGER NOT NULL, keyspace TEXT NOT NULL, tbl TEXT NOT NULL, partition_key TEXT NOT NULL,
    before_using TEXT NOT NULL, after_using TEXT NOT NULL, written INTEGER, expires INTEGER NOT NULL,
    is_counter INTEGER NOT NULL, includes_pending INTEGER NOT NULL, table_id TEXT NOT NULL,
    is_absence INTEGER NOT NULL) STRICT;
CREATE INDEX entries_by_scope ON entries (scope, id);
CREATE INDEX entries_by_age ON entries (saved_at);
CREATE INDEX expendable_entries ON entries (expendable_total) WHERE expendable_total IS NOT NULL;
UPDATE sqlite_sequence SET name = 'entries' WHERE name = 'old_entries';
PRAGMA user_version = 2;
)sql";

/// Moves the entries up to an id. Format 1 stored an absence under the scope -1 - scope.
constexpr std::string_view kMoveUndoEntries = R"sql(
INSERT INTO entries
    SELECT id, max(scope, -1 - scope), total, saved_at, cluster, keyspace, tbl, partition_key, before_using,
        after_using, written, expires, is_counter, id IN with_pending, coalesce(table_id, ''), scope < 0
    FROM old_entries LEFT JOIN table_ids USING (id) LEFT JOIN expiries USING (id) WHERE id <= {0};
DELETE FROM old_entries WHERE id <= {0};
DELETE FROM with_pending WHERE id <= {0};
DELETE FROM table_ids WHERE id <= {0};
DELETE FROM expiries WHERE id <= {0};
)sql";

/// The last id of the next transaction, or 0 if no entry is left. Each transaction reuses the pages of the last one.
Result<std::int64_t> next_undo_batch(Database& db) {
    constexpr std::int64_t kBatchBytes = 1 << 20;
    auto sizes = db.query(
        "SELECT id, 160 + length(partition_key) + length(CAST(before_using AS BLOB)) + "
        "length(CAST(after_using AS BLOB)) FROM old_entries ORDER BY id");
    std::int64_t last = 0;
    for (std::int64_t bytes = 0; bytes < kBatchBytes; bytes += sizes.integer(1)) {
        TRY(const bool has_row, sizes.step());
        if (!has_row) break;
        last = sizes.integer(0);
    }
    return last;
}

Status convert_undo_log(Database& db) {
    // A crash in the first start of an earlier release may have left the table with format 0.
    TRY(const auto format, db.number("PRAGMA user_version"));
    TRY(const bool has_entries, has_table(db, "entries"));
    if (format < 2 && has_entries) {
        // The pages of the indexes have no values. Erasing them would need as much space in the write-ahead log.
        TRY(const auto erases, db.number("PRAGMA secure_delete"));
        TRY(db.execute("PRAGMA secure_delete = OFF"));
        TRY(run_in_transaction(db, kBeginUndoMove));
        TRY(db.execute(fmt::format("PRAGMA secure_delete = {}", erases)));
    }
    TRY(const bool is_moving, has_table(db, "old_entries"));
    if (!is_moving) return ok();
    Log("upgrade").info("converting the undo log");
    for (;;) {
        TRY(const auto last, next_undo_batch(db));
        if (last == 0) break;
        TRY(run_in_transaction(db, fmt::format(kMoveUndoEntries, last)));
    }
    return run_in_transaction(
        db, "DROP TABLE old_entries; DROP TABLE with_pending; DROP TABLE table_ids; DROP TABLE expiries");
}

Status wipe_prepared(Database& db) {
    TRY(const bool has_statements, has_table(db, "statements"));
    if (!has_statements) return ok();
    std::vector<std::int64_t> secrets;
    for (auto rows = db.query("SELECT number, text FROM statements");;) {
        TRY(const bool has_row, rows.step());
        if (!has_row) break;
        const auto text = rows.text(1);
        if (cql::parse(text).kind == cql::StatementKind::access_control) secrets.push_back(rows.integer(0));
    }
    // The user_version is 1 while free pages may have a password.
    if (!secrets.empty()) {
        TRY(run_in_transaction(db, fmt::format("DELETE FROM statements WHERE number IN ({}); PRAGMA user_version = 1",
                                               fmt::join(secrets, ","))));
    }
    TRY(const auto has_traces, db.number("PRAGMA user_version"));
    return has_traces != 0 ? db.execute("VACUUM; PRAGMA user_version = 0") : ok();
}

}  // namespace

Status upgrade_schema_ledger(const std::filesystem::path& file) {
    return convert_database(file, convert_ledger);
}

Status upgrade_undo_log(const std::filesystem::path& file) {
    return convert_database(file, convert_undo_log);
}

Status wipe_role_statements(const std::filesystem::path& file) {
    auto wiped = convert_database(file, wipe_prepared);
    // The file is a cache, and PreparedStore replaces a damaged one.
    return !wiped && wiped.error().code == Errc::corrupt ? ok() : wiped;
}

}  // namespace penumbra::upgrade
