#include "sync/io/truncation.h"

#include <algorithm>

#include "cql/protocol/requests.h"
#include "cql/types/elements.h"
#include "cql/types/scalars.h"
#include "runtime/shard.h"

namespace penumbra::sync {

namespace {

Status add(Truncations& into, cql::CellView table, cql::CellView record) {
    // The record ends with the time. Cassandra puts a position in the commit log before it.
    if (!table.has_value() || !record.has_value() || record.bytes().size() < 8) return ok();
    TRY(const auto id, cql::decode_uuid(table.bytes()));
    TRY(const auto millis, cql::decode_bigint(record.bytes().last(8)));
    into[id] = millis;
    return ok();
}

Result<Truncations> decode_rows(const cql::Rows& rows) {
    Truncations all;
    for (const auto row : rows) {
        TRY(add(all, row["table_uuid"], row["truncated_at"]));
    }
    return all;
}

Result<Truncations> decode_map(const cql::Rows& rows) {
    Truncations all;
    if (rows.empty() || !rows[0]["truncated_at"].has_value()) return all;
    cql::Elements entries(*rows.columns()[0].type, rows[0]["truncated_at"].bytes());
    for (cql::Element key, value;;) {
        TRY(const bool has_key, entries.next(key));
        if (!has_key) return all;
        TRY(const bool has_value, entries.next(value));
        if (!has_value) return all;
        TRY(add(all, key.value, value.value));
    }
}

}  // namespace

Task<Result<std::optional<std::int64_t>>> last_truncation(SelectOnNode select, bool is_scylla, std::string keyspace,
                                                          std::string table) {
    std::vector<cql::Cell> name{cql::encode_text(keyspace), cql::encode_text(table)};
    AWAIT_VALUE(
        const auto tables,
        select("SELECT id FROM system_schema.tables WHERE keyspace_name = ? AND table_name = ?", std::move(name)));
    if (tables.empty()) co_return std::nullopt;
    CO_TRY(auto id, tables[0].blob("id"));
    if (is_scylla) {
        std::vector<cql::Cell> values{std::move(id)};
        AWAIT_VALUE(const auto rows, select("SELECT truncated_at FROM system.truncated WHERE table_uuid = ? LIMIT 1",
                                            std::move(values)));
        if (rows.empty() || !rows[0]["truncated_at"].has_value()) co_return std::nullopt;
        auto at = cql::decode_bigint(rows[0]["truncated_at"].bytes());
        CO_TRY(const auto millis, std::move(at));
        co_return millis;
    }
    CO_TRY(const auto uuid, cql::decode_uuid(id));
    AWAIT_VALUE(const auto all, last_truncations(std::move(select), false));
    if (!all.contains(uuid)) co_return std::nullopt;
    co_return all.at(uuid);
}

Task<Result<Truncations>> last_truncations(SelectOnNode select, bool is_scylla) {
    const std::string text = is_scylla ? "SELECT table_uuid, truncated_at FROM system.truncated"
                                       : "SELECT truncated_at FROM system.local WHERE key = 'local'";
    AWAIT_VALUE(const auto rows, select(text, std::vector<cql::Cell>()));
    co_return is_scylla ? decode_rows(rows) : decode_map(rows);
}

void KnownTruncations::add(const Truncations& of_node) {
    for (const auto& [id, millis] : of_node) latest_[id] = std::max(latest_[id], millis);
}

Task<void> KnownTruncations::ask_all_nodes(GuardedSession session) {
    constexpr Nanos kNodeTimeout = Seconds(2);
    const auto nodes = session.all_nodes();
    if (nodes.size() < 2) co_return;
    const auto by = Deadline::in(Shard::here().clock(), kNodeTimeout);
    std::vector<Task<Result<Truncations>>> reads;
    reads.reserve(nodes.size());
    for (const auto& node : nodes) {
        SelectOnNode select = [session, node, by](const std::string& text, const std::vector<cql::Cell>&) {
            cql::Parameters parameters;
            parameters.consistency = cql::Consistency::one;
            Bytes request;
            cql::encode_query(request, {}, text, parameters);
            return session.select_frame(node, std::move(request), by);
        };
        reads.push_back(last_truncations(std::move(select), session.is_scylla()));
    }
    const auto answers = co_await when_all(std::move(reads));
    for (const auto& answer : answers) {
        if (answer) add(*answer);
    }
}

std::int64_t KnownTruncations::of(const GuardedSession& session, std::string_view keyspace,
                                  std::string_view table) const {
    const auto schema = session.schema();
    const auto* defined = schema ? schema->table(keyspace, table) : nullptr;
    const auto found = defined != nullptr ? latest_.find(defined->id) : latest_.end();
    return found == latest_.end() ? 0 : found->second;
}

void KnownTruncations::keep_only(const cql::Schema& schema) {
    if (latest_.empty()) return;
    Truncations kept;
    for (const auto* table : schema.tables()) kept.insert(latest_.extract(table->id));
    latest_ = std::move(kept);
}

}  // namespace penumbra::sync
