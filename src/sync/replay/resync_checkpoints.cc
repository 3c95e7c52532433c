#include "sync/replay/resync_checkpoints.h"

#include <algorithm>
#include <set>
#include <utility>

#include "runtime/async.h"
#include "runtime/shard.h"
#include "sync/pending/effect.h"
#include "sync/pending/payload.h"

namespace penumbra::sync {

namespace {

/// Keyspace and table as runs; a u32 count of ranges, each two i64; a u32 count of last rows, each an i64 token, its
/// partition key as a run, u8 static, and a u32 count of clustering runs.
void encode_table(Writer& out, const Checkpoint::TableName& name, const TableCheckpoint& table) {
    write_run(out, name.first);
    write_run(out, name.second);
    out.u32(static_cast<std::uint32_t>(table.done.ranges().size()));
    for (const auto& range : table.done.ranges()) {
        out.i64(range.start.value());
        out.i64(range.end.value());
    }
    out.u32(static_cast<std::uint32_t>(table.last_rows.size()));
    for (const auto& [token, key] : table.last_rows) {
        out.i64(token.value());
        write_run(out, BytesView(key.partition));
        out.u8(key.is_static ? 1 : 0);
        out.u32(static_cast<std::uint32_t>(key.clustering.size()));
        for (const auto& value : key.clustering) write_run(out, BytesView(value));
    }
}

Result<RowKey> decode_last_row(Reader& in) {
    TRY(const auto token, in.i64());
    TRY(const auto partition, read_run(in));
    TRY(const auto is_static, in.u8());
    RowKey key{cql::Token(token), copy_of(partition), is_static != 0, {}};
    TRY(const auto columns, in.u32());
    for (std::uint32_t i = 0; i < columns; ++i) {
        TRY(const auto value, read_run(in));
        key.clustering.push_back(copy_of(value));
    }
    return key;
}

Result<Checkpoint::Tables::value_type> decode_table(Reader& in) {
    TRY(auto keyspace, read_text(in));
    TRY(auto name, read_text(in));
    TableCheckpoint table;
    TRY(const auto ranges, in.u32());
    for (std::uint32_t i = 0; i < ranges; ++i) {
        TRY(const auto start, in.i64());
        TRY(const auto end, in.i64());
        table.done.add({cql::Token(start), cql::Token(end)});
    }
    TRY(const auto last_rows, in.u32());
    for (std::uint32_t i = 0; i < last_rows; ++i) {
        TRY(const auto key, decode_last_row(in));
        table.last_rows.emplace(key.token, key);
    }
    return Checkpoint::Tables::value_type(Checkpoint::TableName(std::move(keyspace), std::move(name)),
                                          std::move(table));
}

}  // namespace

bool ResyncCheckpoints::may_resume(journal::EntryId id, std::int64_t appended_at) const {
    const auto request = pending_.released(id);
    if (!request || request->appended_at != appended_at) return false;
    if (const auto spilled = pending_.spilled(stream_, request->scope).untagged; spilled && spilled->id < id)
        return false;
    return std::ranges::none_of(pending_.owed_by_scope(stream_, request->scope),
                                [id](const auto& entry) { return entry.id < id && (entry.tags & tag::kResync) == 0; });
}

/// For each table: the u64 id and the i64 time of its request, then see encode_table().
Result<ResyncCheckpoints::ByEntry> ResyncCheckpoints::decode(BytesView record) const {
    ByEntry checkpoints;
    Reader in(record);
    while (!in.rest().empty()) {
        TRY(const auto id, in.u64());
        TRY(const auto appended_at, in.i64());
        TRY(auto table, decode_table(in));
        if (may_resume(journal::EntryId(id), appended_at)) checkpoints[journal::EntryId(id)].insert(std::move(table));
    }
    return checkpoints;
}

ResyncCheckpoints::ByEntry ResyncCheckpoints::load() {
    const auto records = records_.owed(record_stream(), SIZE_MAX);
    if (records.empty()) return {};
    auto record = records_.read(records.back().id);
    auto decoded = record ? decode(record.value()) : Result<ByEntry>(fail(record.error()));
    if (!decoded) {
        log_.warn("the progress of resyncs cannot be read; they start over", {kv("error", decoded.error())});
        return {};
    }
    stored_ = std::move(record).value();
    return std::move(decoded).value();
}

Task<void> ResyncCheckpoints::store(ByEntry checkpoints) {
    Bytes record;
    Writer out(record);
    std::set<std::uint32_t> scopes;
    for (const auto& [id, tables] : checkpoints) {
        const auto request = pending_.released(id);
        if (!request) continue;
        scopes.insert(request->scope);
        for (const auto& [name, table] : tables) {
            out.u64(id.value());
            out.i64(request->appended_at);
            encode_table(out, name, table);
        }
    }
    const auto older = records_.owed(record_stream(), SIZE_MAX);
    if (record == stored_ && older.empty() == record.empty()) co_return;
    // Otherwise a restart would replay the acknowledged statements that share a segment with the request.
    for (const auto scope : scopes) pending_.seal(stream_, scope);
    stored_ = record;
    if (!record.empty()) {
        const auto appended = co_await append_released(&records_, record_stream(), 0, std::move(record));
        if (!appended)
            log_.limited(failure_limit_, Shard::here().now())
                .warn("the progress of resyncs cannot be stored", {kv("error", appended.error())});
    }
    for (const auto& entry : older) records_.discard(entry.id);
    co_await flush(&records_);
}

}  // namespace penumbra::sync
