#include "control/store/sqlite_backend.h"

#include <fmt/ranges.h>

#include "control/store/row_json.h"
#include "control/store/state_format.h"

namespace penumbra::control {

namespace {

constexpr std::string_view kStateFile = "state.db";
// STRICT: a text in a number's place is an error when it is written, not when it is read.
constexpr const char* kSchema = R"sql(
CREATE TABLE notes (key TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT;
CREATE TABLE migrations (
    id INTEGER PRIMARY KEY AUTOINCREMENT,   -- AUTOINCREMENT: an id is never given out twice, also after a deletion
    name TEXT NOT NULL UNIQUE,
    tenants TEXT NOT NULL, allow TEXT NOT NULL, deny TEXT NOT NULL,
    phase TEXT NOT NULL, epoch INTEGER NOT NULL,
    created_at INTEGER NOT NULL, shadow_since INTEGER,
    copy_state TEXT NOT NULL, copy_rows INTEGER NOT NULL, copy_finished_at INTEGER,
    verify_state TEXT NOT NULL, verify_rows INTEGER NOT NULL, verify_differences INTEGER NOT NULL,
    verify_started_at INTEGER, verify_finished_at INTEGER,
    last_from TEXT, last_to TEXT, last_wait_nanos INTEGER, last_held INTEGER, last_at INTEGER) STRICT;
CREATE TABLE jobs (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    kind TEXT NOT NULL, repair INTEGER NOT NULL, scope INTEGER NOT NULL, migration TEXT NOT NULL, state TEXT NOT NULL,
    started_at INTEGER NOT NULL, finished_at INTEGER,
    done INTEGER NOT NULL, total INTEGER NOT NULL, report TEXT NOT NULL, error TEXT NOT NULL) STRICT;
CREATE TABLE portions (
    scope INTEGER NOT NULL, keyspace TEXT NOT NULL, tbl TEXT NOT NULL, first INTEGER NOT NULL, last INTEGER NOT NULL, tenant TEXT NOT NULL,
    PRIMARY KEY (scope, keyspace, tbl, first, last, tenant)) STRICT, WITHOUT ROWID;
CREATE TABLE audit (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    at INTEGER NOT NULL, migration TEXT NOT NULL, command TEXT NOT NULL, from_phase TEXT, to_phase TEXT, gates TEXT NOT NULL,
    forced INTEGER NOT NULL, reason TEXT NOT NULL, outcome TEXT NOT NULL, error TEXT NOT NULL,
    epoch INTEGER, wait_nanos INTEGER, held INTEGER NOT NULL) STRICT;
CREATE INDEX audit_by_migration ON audit (migration, id);
)sql";

/// 0 in a new file. The tables are the same in all formats.
Result<std::uint64_t> read_format(storage::Database& db) {
    auto query = db.query("PRAGMA user_version");
    TRY(const bool found, query.step());
    const auto format = static_cast<std::uint64_t>(found ? query.integer(0) : 0);
    TRY(check_format(format));
    return format;
}

Status write_format(storage::Database& db) {
    return db.execute(fmt::format("PRAGMA user_version = {}", kStateFormat));
}

Status make_tables(storage::Database& db) {
    TRY(const auto format, read_format(db));
    if (format > 0) return ok();
    TRY(auto transaction, db.begin());
    TRY(db.execute(kSchema));
    TRY(write_format(db));
    return transaction.commit();
}

/// "portions/7/" gives "portions" and "7".
std::pair<std::string_view, std::string_view> table_and_id(std::string_view key) {
    const auto table = key.substr(0, key.find('/'));
    key.remove_prefix(std::min(table.size() + 1, key.size()));
    return {table, key.substr(0, key.find('/'))};
}

Status collect_rows(storage::Database::Query& query, Rows& rows) {
    for (;;) {
        TRY(const bool found, query.step());
        if (!found) return ok();
        rows.emplace(query.text(0), query.text(1));
    }
}

/// The key is "portions/" and the columns. Only the last column may contain a slash.
Status remove_checkpoint(storage::Database& db, std::string_view key) {
    auto query = db.query(
        "DELETE FROM portions WHERE scope = ? AND keyspace = ? AND tbl = ? AND first = ? AND last = ? AND tenant = ?");
    key.remove_prefix(kCheckpointRows.size());
    for (int column = 0; column < 5; ++column) {
        const auto value = key.substr(0, key.find('/'));
        query.bind(value);
        key.remove_prefix(std::min(value.size() + 1, key.size()));
    }
    return query.bind(key).run();
}

}  // namespace

bool SqliteBackend::exists(const std::filesystem::path& directory) {
    std::error_code unknown;
    return std::filesystem::exists(directory / kStateFile, unknown);
}

Result<std::unique_ptr<SqliteBackend>> SqliteBackend::open(const std::filesystem::path& directory) {
    const auto file = directory / kStateFile;
    // SQLite removes its log when it closes the file, so a remaining log shows a crash.
    std::error_code unknown;
    const bool was_cut_off = std::filesystem::exists(file.string() + "-wal", unknown);
    TRY(auto db, storage::Database::open(file));
    db.keep_log(was_cut_off);
    if (auto made = make_tables(db); !made) return fail(std::move(made).error().in(file.string()));
    return over(std::move(db), was_cut_off);
}

Result<std::unique_ptr<SqliteBackend>> SqliteBackend::snapshot(const std::filesystem::path& directory) {
    TRY(auto db, storage::Database::open_to_read(directory / kStateFile));
    TRY(db.execute("BEGIN"));
    TRY(read_format(db));
    return over(std::move(db), false);
}

Result<std::unique_ptr<SqliteBackend>> SqliteBackend::over(storage::Database db, bool was_cut_off) {
    std::unique_ptr<SqliteBackend> backend(new SqliteBackend(std::move(db), was_cut_off));
    for (const auto* name : {"notes", "migrations", "jobs", "portions", "audit"}) {
        TRY(backend->describe(name));
    }
    backend->tables_["sequence"] = {{"name"}, "SELECT 'sequence/' || name, seq FROM sqlite_sequence", {}};
    return backend;
}

Status SqliteBackend::describe(const std::string& name) {
    auto& table = tables_[name];
    std::string key;
    std::vector<std::string> members;
    auto query = db_.query("SELECT name, pk FROM pragma_table_info(?) ORDER BY cid");
    query.bind(name);
    for (;;) {
        TRY(const bool found, query.step());
        if (!found) break;
        const auto& column = table.columns.emplace_back(query.text(0));
        members.push_back(fmt::format("'{0}', {0}", column));
        if (query.integer(1) > 0) key += fmt::format(" || '/' || {}", column);
    }
    if (members.empty()) return fail(Errc::corrupt, fmt::format("{} lacks the table {}", kStateFile, name));
    table.select = fmt::format("SELECT '{0}'{1}, json_object({2}) FROM {0}", name, key, fmt::join(members, ", "));
    table.insert = fmt::format("INSERT OR REPLACE INTO {} VALUES (:{})", name, fmt::join(table.columns, ", :"));
    return ok();
}

Result<Rows> SqliteBackend::routing_rows() {
    Rows rows;
    for (const auto& range : kRoutingRanges) {
        const auto [name, first] = table_and_id(range.from);
        const auto& table = tables_.find(name)->second;
        auto query = db_.query(first.empty() ? table.select : table.select + " WHERE key >= ?");
        if (!first.empty()) query.bind(first);
        TRY(collect_rows(query, rows));
    }
    return rows;
}

Result<Rows> SqliteBackend::scan(std::string_view prefix) {
    const auto [wanted, id] = table_and_id(prefix);
    Rows rows;
    for (const auto& [name, table] : tables_) {
        if (!prefix.empty() && name != wanted) continue;
        const auto filter =
            name == "notes" ? " WHERE instr(key, ?) = 1" : fmt::format(" WHERE {} = ?", table.columns.front());
        auto query = db_.query(id.empty() ? table.select : table.select + filter);
        if (!id.empty()) query.bind(id);
        TRY(collect_rows(query, rows));
    }
    return rows;
}

Status SqliteBackend::write(const RowChanges& changes) {
    TRY(auto transaction, db_.begin());
    TRY(const auto format, read_format(db_));
    if (format != kStateFormat) {
        TRY(write_format(db_));
    }
    for (const auto& change : changes) {
        TRY(apply(change));
    }
    return transaction.commit();
}

Status SqliteBackend::apply(const RowChange& change) {
    const auto [name, id] = table_and_id(change.key);
    const auto table = tables_.find(name);
    if (table == tables_.end()) {
        return fail(
            Errc::unsupported,
            fmt::format("state store: the row {} is unknown; use the penumbra release that wrote it", change.key));
    }
    if (name == "sequence") {  // SQLite's own table, which has no primary key
        TRY(db_.query("DELETE FROM sqlite_sequence WHERE name = ?").bind(id).run());
        if (!change.after) return ok();
        return db_.query("INSERT INTO sqlite_sequence VALUES (?, CAST(? AS INTEGER))")
            .bind(id)
            .bind(*change.after)
            .run();
    }
    if (change.after) return insert(table->second, change.key, *change.after);
    if (name == "portions" && !change.is_prefix) return remove_checkpoint(db_, change.key);
    if (id.empty()) return db_.execute(fmt::format("DELETE FROM {}", name));
    return db_.query(fmt::format("DELETE FROM {} WHERE {} = ?", name, table->second.columns.front())).bind(id).run();
}

Status SqliteBackend::insert(const Table& table, std::string_view key, std::string_view json) {
    auto query = db_.query(table.insert);
    const auto bind = [&](const boost::json::object& row) {
        for (const auto& column : table.columns) {
            if (row.at(column).is_string()) {
                query.bind(text_column(row, column));
            } else {
                query.bind(optional_column(row, column));
            }
        }
        return ok();
    };
    TRY(decode_row<void>(key, json, bind));
    return query.run();
}

}  // namespace penumbra::control
