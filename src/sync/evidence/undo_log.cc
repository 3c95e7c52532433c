#include "sync/evidence/undo_log.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/capacities.h"
#include "cql/types/value.h"

namespace penumbra::sync {

namespace {

constexpr std::int64_t kUndoFormat = 2;
/// Only an entry of Need::expendable has `expendable_total`: the sum of the sizes of all such entries up to it.
constexpr const char* kUndoSchema = R"sql(
CREATE TABLE entries (
    id INTEGER PRIMARY KEY AUTOINCREMENT, scope INTEGER NOT NULL, expendable_total INTEGER, saved_at INTEGER NOT NULL,
    cluster INTEGER NOT NULL, keyspace TEXT NOT NULL, tbl TEXT NOT NULL, partition_key TEXT NOT NULL,
    before_using TEXT NOT NULL, after_using TEXT NOT NULL, written INTEGER, expires INTEGER NOT NULL,
    is_counter INTEGER NOT NULL, includes_pending INTEGER NOT NULL, table_id TEXT NOT NULL,
    is_absence INTEGER NOT NULL) STRICT;
CREATE INDEX entries_by_scope ON entries (scope, id);
CREATE INDEX entries_by_age ON entries (saved_at);
CREATE INDEX expendable_entries ON entries (expendable_total) WHERE expendable_total IS NOT NULL;
)sql";

std::int64_t stored_size(const UndoEntry& entry) {
    constexpr std::int64_t kOverhead = 160;  // numbers, the table's id and the indexes
    return kOverhead + std::ssize(entry.keyspace) + std::ssize(entry.table) + 2 * std::ssize(entry.partition) +
           std::ssize(entry.before_using) + std::ssize(entry.after_using);
}

}  // namespace

std::string UndoEntry::statement(std::int64_t write_time, std::int64_t now_seconds) const {
    if (is_counter) return before_using + after_using;
    if (before_using.starts_with("DELETE"))
        return fmt::format("{} USING TIMESTAMP {}{}", before_using, write_time, after_using);
    // The replay of an expired write has a TTL of one second, and the read of an expiry can add another one.
    constexpr std::int64_t kReplayedLife = 2;
    if (expires != 0 && expires <= now_seconds + kReplayedLife) return {};
    return fmt::format("{} USING TIMESTAMP {} AND TTL {}{}", before_using, write_time,
                       expires == 0 ? 0 : expires - now_seconds, after_using);
}

Result<std::unique_ptr<UndoLog>> UndoLog::open(const std::filesystem::path& directory, Limits limits) {
    TRY(auto db, storage::Database::open_in_format(directory / "undo.db", kUndoFormat, kUndoSchema));
    return std::unique_ptr<UndoLog>(new UndoLog(std::move(db), limits));
}

Status UndoLog::expire() {
    const std::int64_t oldest =
        limits_.clock->wall_micros() - std::chrono::duration_cast<Micros>(limits_.retention).count();
    return db_.query("DELETE FROM entries WHERE saved_at < ?").bind(oldest).run();
}

Status UndoLog::insert_entry(routing::ScopeId scope, const UndoEntry& entry, std::int64_t now,
                             std::optional<std::int64_t> expendable_total) {
    auto query = db_.query("INSERT INTO entries VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)");
    query.bind(std::int64_t{scope.value()}).bind(expendable_total).bind(now);
    query.bind(static_cast<std::int64_t>(entry.cluster)).bind(entry.keyspace).bind(entry.table);
    query.bind("0x" + to_hex(entry.partition)).bind(entry.before_using).bind(entry.after_using);
    query.bind(entry.timestamp).bind(entry.expires).bind(std::int64_t{entry.is_counter});
    query.bind(std::int64_t{entry.includes_pending}).bind(entry.table_id).bind(std::int64_t{entry.is_absence});
    return query.run();
}

/// Drops the oldest expendable entries past their share.
Status UndoLog::insert_expendable(routing::ScopeId scope, const UndoEntry& entry, std::int64_t now) {
    TRY(const auto before, db_.number("SELECT max(expendable_total) FROM entries WHERE expendable_total IS NOT NULL"));
    const auto total = before + stored_size(entry);
    TRY(insert_entry(scope, entry, now, total));
    const auto last_dropped = std::min(before, total - static_cast<std::int64_t>(limits_.bytes / 4));
    TRY(db_.query("DELETE FROM entries WHERE expendable_total <= ?").bind(last_dropped).run());
    for (auto dropped = db_.changes(); dropped > 0; --dropped) count_exceeded(Capacity::undo_expiries);
    return ok();
}

Result<bool> UndoLog::has_room(routing::ScopeId scope, Need need) {
    if (need == Need::expendable) return true;
    TRY(const auto bytes, db_.number("SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, "
                                     "pragma_freelist_count, pragma_page_size"));
    const auto used = static_cast<std::uint64_t>(bytes);
    if (need == Need::optional) return used <= limits_.bytes / 2;
    if (used <= limits_.bytes / 8 * 7 || used > limits_.bytes) return used <= limits_.bytes;
    // One large repair must not stop those of the other migrations.
    constexpr std::int64_t kFewEntries = 1000;
    auto further = db_.query("SELECT id FROM entries WHERE scope = ? AND expendable_total IS NULL LIMIT 1 OFFSET ?");
    TRY(const bool has_many, further.bind(std::int64_t{scope.value()}).bind(kFewEntries).step());
    return !has_many;
}

Status UndoLog::check_room(routing::ScopeId scope, Need need) {
    TRY(const bool fits, has_room(scope, need));
    if (fits) return ok();
    count_exceeded(Capacity::undo_bytes);
    return fail(
        Errc::conflict,
        "the undo log is full. Raise undo.quota, or free it with `penumbra undo export` and `penumbra undo drop`");
}

Result<std::int64_t> UndoLog::insert(routing::ScopeId scope, const std::vector<UndoEntry>& entries, Need need) {
    TRY(auto transaction, db_.begin());
    TRY(expire());
    const auto now = limits_.clock->wall_micros();
    for (const auto& entry : entries) {
        TRY(need == Need::expendable ? insert_expendable(scope, entry, now) : insert_entry(scope, entry, now, {}));
    }
    TRY(const auto last, db_.number("SELECT last_insert_rowid()"));
    TRY(check_room(scope, need));
    TRY(transaction.commit());
    return last + 1 - std::ssize(entries);
}

Result<std::vector<UndoEntry>> UndoLog::select(routing::ScopeId scope, std::int64_t after, std::size_t limit) {
    TRY(expire());
    auto query = db_.query(
        "SELECT id, saved_at, cluster, keyspace, tbl, partition_key, before_using, after_using, written, expires, "
        "is_counter, includes_pending, table_id, is_absence FROM entries WHERE scope = ? AND id > ? ORDER BY id");
    query.bind(std::int64_t{scope.value()}).bind(after);
    constexpr std::size_t kMaxPageBytes = 4 << 20;
    std::vector<UndoEntry> entries;
    for (std::size_t bytes = 0; entries.size() < limit && bytes < kMaxPageBytes;
         bytes += entries.back().after_using.size()) {
        TRY(const bool found, query.step());
        if (!found) break;
        TRY(auto partition, cql::from_literal(*cql::scalar(cql::TypeKind::blob), query.text(5)));
        entries.push_back({query.integer(0), query.integer(1), static_cast<routing::Side>(query.integer(2)),
                           query.text(3), query.text(4), std::move(partition), query.text(6), query.text(7),
                           query.optional_integer(8), query.integer(9), query.integer(10) != 0, query.integer(11) != 0,
                           query.text(12), query.integer(13) != 0});
    }
    return entries;
}

Task<Result<std::int64_t>> UndoLog::save(routing::ScopeId scope, std::vector<UndoEntry> entries, Need need) {
    return worker_.run([this, scope, entries = std::move(entries), need] { return insert(scope, entries, need); });
}

Task<Status> UndoLog::confirm(routing::ScopeId scope, std::vector<std::int64_t> ids) {
    return worker_.run([this, scope, ids = std::move(ids)]() -> Status {
        TRY(auto transaction, db_.begin());
        for (const auto id : ids) {
            auto query = db_.query("UPDATE entries SET expendable_total = NULL, includes_pending = 0 WHERE id = ?");
            TRY(query.bind(id).run());
        }
        TRY(check_room(scope, Need::required));
        return transaction.commit();
    });
}

Task<Result<std::vector<UndoEntry>>> UndoLog::list(routing::ScopeId scope, std::int64_t after, std::size_t limit) {
    return worker_.run([this, scope, after, limit] { return select(scope, after, limit); });
}

Task<Result<std::int64_t>> UndoLog::remove(routing::ScopeId scope, std::int64_t first, std::int64_t last) {
    return worker_.run([this, scope, first, last]() -> Result<std::int64_t> {
        auto query = db_.query("DELETE FROM entries WHERE scope = ? AND id BETWEEN ? AND ?");
        TRY(query.bind(std::int64_t{scope.value()}).bind(first).bind(last).run());
        return db_.changes();
    });
}

}  // namespace penumbra::sync
