#include "control/store/state_tables.h"

#include <algorithm>
#include <array>
#include <string_view>

#include <fmt/format.h>

namespace penumbra::control {

namespace {

constexpr int kVersion = 1;
/// The same tables, of a state that has moved away or has not wholly come.
constexpr int kMovedVersion = 2;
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

constexpr std::array kTables{"notes", "migrations", "jobs", "portions", "audit"};

/// Names of a table's columns, and those of them that make its key, in order.
struct Columns {
    std::vector<std::string> all;
    std::vector<std::string> key;
};

Result<Columns> columns_of(storage::Database& db, std::string_view table) {
    Columns columns;
    auto query = db.query("SELECT name, pk FROM pragma_table_info(?) ORDER BY cid");
    query.bind(table);
    for (;;) {
        TRY(const bool row, query.step());
        if (!row) return columns;
        columns.all.push_back(query.text(0));
        // Every key of ours is the first columns in their order.
        if (query.integer(1) > 0) columns.key.push_back(query.text(0));
    }
}

/// The SQL that makes a row's key and its JSON; `row` is "NEW.", "OLD." or nothing.
std::string key_sql(std::string_view table, const Columns& columns, std::string_view row) {
    auto sql = fmt::format("'{}'", table);
    for (const auto& column : columns.key) sql += fmt::format(" || '/' || {}{}", row, column);
    return sql;
}
std::string json_sql(const Columns& columns, std::string_view row) {
    std::string pairs;
    for (const auto& column : columns.all)
        pairs += fmt::format("{}'{}', {}{}", pairs.empty() ? "" : ", ", column, row, column);
    return fmt::format("json_object({})", pairs);
}

}  // namespace

Status make_tables(storage::Database& db) {
    int version = 0;
    {
        auto query = db.query("PRAGMA user_version");
        TRY(const bool row, query.step());
        if (row) version = static_cast<int>(query.integer(0));
    }
    if (version > kMovedVersion) {
        return fail(Errc::unsupported,
                    fmt::format("written by a newer penumbra (version {} of its tables, this one knows {})", version,
                                kMovedVersion));
    }
    if (version > 0) return ok();
    TRY(auto transaction, db.begin());
    TRY(db.execute(kSchema));
    TRY(db.execute(fmt::format("PRAGMA user_version = {}", kVersion)));
    return transaction.commit();
}
Status mark_as_moved(storage::Database& db, bool moved) {
    return db.execute(fmt::format("PRAGMA user_version = {}", moved ? kMovedVersion : kVersion));
}

Status delete_rows(storage::Database& db) {
    for (const std::string_view table : kTables) {
        TRY(db.execute(fmt::format("DELETE FROM {}{}", table, table == "notes" ? " WHERE key <> 'moving_from'" : "")));
    }
    return ok();
}

Result<std::vector<StoredRow>> read_rows(storage::Database& db) {
    std::vector<StoredRow> rows;
    const auto read = [&](std::string_view sql) -> Status {
        auto query = db.query(sql);
        for (;;) {
            TRY(const bool row, query.step());
            if (!row) return ok();
            rows.push_back({query.text(0), query.text(1)});
        }
    };
    for (const auto* table : kTables) {
        TRY(const auto columns, columns_of(db, table));
        TRY(read(fmt::format("SELECT {}, {} FROM {}", key_sql(table, columns, ""), json_sql(columns, ""), table)));
    }
    TRY(read("SELECT 'sequence/' || name, seq FROM sqlite_sequence"));
    return rows;
}

Result<std::string> RowWriter::statement_for(const std::string& table) {
    if (const auto known = statements_.find(table); known != statements_.end()) return known->second;
    std::string sql;  // stays empty for a table of a later version
    if (std::ranges::find(kTables, table) != kTables.end()) {
        TRY(const auto columns, columns_of(db_, table));
        std::string names, values;
        for (const auto& column : columns.all) {
            names += fmt::format("{}{}", names.empty() ? "" : ", ", column);
            values += fmt::format("{}json_extract(?1, '$.{}')", values.empty() ? "" : ", ", column);
        }
        sql = fmt::format("INSERT OR REPLACE INTO {} ({}) VALUES ({})", table, names, values);
    }
    statements_.emplace(table, sql);
    return sql;
}

Status RowWriter::put(const StoredRow& row) {
    const auto slash = row.key.find('/');
    const auto table = row.key.substr(0, slash);
    if (table == "sequence") {
        // SQLite's own table, which has no key and no triggers.
        const auto name = row.key.substr(slash + 1);
        auto removed = db_.query("DELETE FROM sqlite_sequence WHERE name = ?");
        TRY(removed.bind(name).run());
        auto query = db_.query("INSERT INTO sqlite_sequence (name, seq) VALUES (?, CAST(? AS INTEGER))");
        TRY(query.bind(name).bind(row.json).run());
        auto noting = db_.query("SELECT 1 FROM sqlite_schema WHERE name = 'changes'");
        TRY(const bool noted, noting.step());
        if (!noted) return ok();
        auto note = db_.query("INSERT INTO changes (key, before, after) VALUES (?1, ?2, ?2)");
        return note.bind(row.key).bind(row.json).run();
    }
    TRY(const auto sql, statement_for(table));
    if (sql.empty()) return ok();
    auto query = db_.query(sql);
    if (auto put = query.bind(row.json).run(); !put) return fail(std::move(put).error().in(row.key));
    return ok();
}

Status note_changes(storage::Database& db) {
    // Without recursive triggers a REPLACE does not tell of the row that it removes.
    TRY(
        db.execute("PRAGMA recursive_triggers = ON; CREATE TABLE changes (id INTEGER PRIMARY KEY, key TEXT NOT NULL, "
                   "before TEXT, after TEXT, all_below INTEGER NOT NULL DEFAULT 0)"));
    for (const std::string_view table : kTables) {
        TRY(const auto columns, columns_of(db, table));
        const auto trigger = [&](std::string_view event, const std::string& values) {
            return db.execute(fmt::format(
                "CREATE TRIGGER {0}_{1} AFTER {1} ON {0} BEGIN INSERT INTO changes (key, before, after, all_below) "
                "VALUES {2}; END",
                table, event, values));
        };
        const auto key = key_sql(table, columns, "NEW.");
        const auto fresh = json_sql(columns, "NEW.");
        const auto old = json_sql(columns, "OLD.");
        const bool counts = columns.key == std::vector<std::string>{"id"};
        TRY(trigger("INSERT", fmt::format("({}, NULL, {}, 0){}", key, fresh,
                                          counts ? fmt::format(", ('sequence/{}', NEW.id, NEW.id, 0)", table) : "")));
        TRY(trigger("UPDATE", fmt::format("({}, {}, {}, 0)", key, old, fresh)));
        // Portions are many, and are forgotten by scope.
        TRY(trigger("DELETE", table == "portions"
                                  ? "('portions/' || OLD.scope || '/', NULL, NULL, 1)"
                                  : fmt::format("({}, {}, NULL, 0)", key_sql(table, columns, "OLD."), old)));
    }
    return ok();
}

Result<std::vector<RowChange>> take_changes(storage::Database& db) {
    std::vector<RowChange> changes;
    std::map<std::string, std::size_t, std::less<>> places;
    {
        auto query = db.query("SELECT key, before, after, all_below FROM changes ORDER BY id");
        for (;;) {
            TRY(const bool row, query.step());
            if (!row) break;
            const auto [place, fresh] = places.emplace(query.text(0), changes.size());
            if (fresh) changes.push_back({query.text(0), query.optional_text(1), std::nullopt, query.integer(3) != 0});
            changes[place->second].after = query.optional_text(2);
        }
    }
    TRY(db.execute("DELETE FROM changes"));
    return changes;
}

}  // namespace penumbra::control
