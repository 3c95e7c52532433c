#include "schema/schema_ledger.h"

#include <utility>

#include <fmt/format.h>

namespace penumbra::schema {

namespace {

constexpr std::int64_t kLedgerFormat = 2;
constexpr auto* kTables =
    "CREATE TABLE changes (id INTEGER PRIMARY KEY, cluster TEXT NOT NULL, statement TEXT NOT NULL, "
    "keyspace TEXT NOT NULL, at INTEGER NOT NULL, state TEXT NOT NULL, error TEXT NOT NULL, "
    "primary_table TEXT NOT NULL, other_table TEXT NOT NULL, creator TEXT NOT NULL DEFAULT '');"
    "CREATE TABLE tables (cluster TEXT NOT NULL, keyspace TEXT NOT NULL, name TEXT NOT NULL, identity TEXT NOT NULL, "
    "PRIMARY KEY (cluster, keyspace, name)) WITHOUT ROWID;"
    "CREATE TABLE removals (keyspace TEXT NOT NULL, name TEXT NOT NULL, at INTEGER NOT NULL, "
    "PRIMARY KEY (keyspace, name));";

Result<routing::Side> side_named(std::string_view name) {
    for (const auto side : {routing::Side::source, routing::Side::target}) {
        if (routing::to_string(side) == name) return side;
    }
    return fail(Errc::corrupt, fmt::format("'{}' is neither source nor target", name));
}

using Query = storage::Database::Query;

template <class T>
Result<std::vector<T>> read_all(Query query, Result<T> (*read_row)(const Query&)) {
    std::vector<T> all;
    for (;;) {
        TRY(const bool has_row, query.step());
        if (!has_row) return all;
        TRY(auto row, read_row(query));
        all.push_back(std::move(row));
    }
}

Result<OwedSchemaChange> read_change(const Query& query) {
    OwedSchemaChange change;
    change.id = static_cast<std::uint64_t>(query.integer(0));
    TRY(change.to, side_named(query.text(1)));
    change.statement = query.text(2);
    change.keyspace = query.text(3);
    change.at = query.integer(4);
    TRY(change.state, parse_owed_state(query.text(5)));
    change.error = query.text(6);
    TRY(change.primary_table, cql::Uuid::parse(query.text(7)));
    TRY(change.other_table, cql::Uuid::parse(query.text(8)));
    change.creator = query.text(9);
    return change;
}

Status write_change(storage::Database& db, const OwedSchemaChange& change) {
    auto query = db.query(
        "INSERT OR REPLACE INTO changes (id, cluster, statement, keyspace, at, state, error, primary_table, "
        "other_table, creator) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)");
    return query.bind(static_cast<std::int64_t>(change.id))
        .bind(routing::to_string(change.to))
        .bind(change.statement)
        .bind(change.keyspace)
        .bind(change.at)
        .bind(to_string(change.state))
        .bind(change.error)
        .bind(to_string(change.primary_table))
        .bind(to_string(change.other_table))
        .bind(change.creator)
        .run();
}

Result<SeenTable> read_table(const Query& query) {
    TRY(const auto side, side_named(query.text(0)));
    return SeenTable{side, query.text(1), query.text(2), query.text(3)};
}

Status write_tables(storage::Database& db, const std::vector<SeenTable>& tables) {
    TRY(auto transaction, db.begin());
    for (const auto& table : tables) {
        const bool gone = table.identity.empty();
        auto query = db.query(gone ? "DELETE FROM tables WHERE cluster = ? AND keyspace = ? AND name = ?"
                                   : "INSERT OR REPLACE INTO tables (cluster, keyspace, name, identity) VALUES (?, ?, "
                                     "?, ?)");
        query.bind(routing::to_string(table.side)).bind(table.keyspace).bind(table.name);
        if (!gone) query.bind(table.identity);
        TRY(query.run());
    }
    return transaction.commit();
}

Result<Removal> read_removal(const Query& query) {
    return Removal{{query.text(0), query.text(1)}, query.integer(2)};
}

Status write_removal(storage::Database& db, const Removal& removal) {
    TRY(auto transaction, db.begin());
    auto insert = db.query(
        "INSERT INTO removals VALUES (?, ?, ?) ON CONFLICT (keyspace, name) DO UPDATE SET at = max(at, excluded.at)");
    TRY(insert.bind(removal.object.keyspace).bind(removal.object.name).bind(removal.at).run());
    // One row more than EmptiedTables keeps tells it up to which time it has forgotten.
    auto trim = db.query("DELETE FROM removals WHERE at < (SELECT at FROM removals ORDER BY at DESC LIMIT 1 OFFSET ?)");
    TRY(trim.bind(static_cast<std::int64_t>(EmptiedTables::kKept)).run());
    return transaction.commit();
}

}  // namespace

Result<std::unique_ptr<SchemaLedger>> SchemaLedger::open(const std::filesystem::path& directory) {
    TRY(auto db, storage::Database::open_in_format(directory / "schema.db", kLedgerFormat, kTables));
    return std::unique_ptr<SchemaLedger>(new SchemaLedger(std::move(db)));
}

Task<Result<std::vector<OwedSchemaChange>>> SchemaLedger::changes() {
    return worker_.run([this] {
        return read_all(db_.query("SELECT id, cluster, statement, keyspace, at, state, error, primary_table, "
                                  "other_table, creator FROM changes ORDER BY id"),
                        read_change);
    });
}

Task<Status> SchemaLedger::put(OwedSchemaChange change) {
    return worker_.run([this, change = std::move(change)] { return write_change(db_, change); });
}

Task<Status> SchemaLedger::remove(std::uint64_t id) {
    return worker_.run([this, id] {
        auto query = db_.query("DELETE FROM changes WHERE id = ?");
        return query.bind(static_cast<std::int64_t>(id)).run();
    });
}

Task<Result<std::vector<SeenTable>>> SchemaLedger::tables() {
    return worker_.run(
        [this] { return read_all(db_.query("SELECT cluster, keyspace, name, identity FROM tables"), read_table); });
}

Task<Status> SchemaLedger::put_tables(std::vector<SeenTable> tables) {
    return worker_.run([this, tables = std::move(tables)] { return write_tables(db_, tables); });
}

Task<Result<std::vector<Removal>>> SchemaLedger::removals() {
    return worker_.run([this] { return read_all(db_.query("SELECT keyspace, name, at FROM removals"), read_removal); });
}

Task<Status> SchemaLedger::put_removal(Removal removal) {
    return worker_.run([this, removal = std::move(removal)] { return write_removal(db_, removal); });
}

}  // namespace penumbra::schema
