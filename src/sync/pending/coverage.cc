#include "sync/pending/coverage.h"

#include <algorithm>

#include "base/capacities.h"
#include "runtime/shard.h"
#include "sync/pending/payload.h"

namespace penumbra::sync {

namespace {

/// u8 done, i64 sequence, then each row as a run. A record without rows is about the whole scope, and may end with the
/// i64 oldest sequence.
Bytes encode_coverage(const Coverage::Rows& rows, bool is_done) {
    Bytes record;
    Writer out(record);
    out.u8(is_done ? 1 : 0);
    out.i64(rows.sequence);
    if (rows.rows.empty()) out.i64(rows.oldest);
    for (const auto& row : rows.rows) {
        Bytes encoded;
        encode_owed_resync(row, encoded);
        write_run(out, BytesView(encoded));
    }
    return record;
}

Result<std::int64_t> sequence_of(BytesView record) {
    Reader in(record);
    TRY(in.u8());
    return in.i64();
}

}  // namespace

Status Coverage::Snapshot::add(BytesView record) {
    Reader in(record);
    TRY(const auto is_done, in.u8());
    TRY(const auto sequence, in.i64());
    const auto raise = [at = sequence](std::int64_t& mark) { mark = std::max(mark, at); };
    if (in.rest().empty()) raise(in_doubt_until_);
    if (in.left() == sizeof(std::int64_t)) {  // shorter than any row
        TRY(const auto oldest, in.i64());
        attempted_.emplace_back(oldest, sequence);
    }
    while (!in.rest().empty()) {
        TRY(const auto encoded, read_run(in));
        TRY(const auto decoded, decode_owed(encoded));
        const auto* row = std::get_if<OwedResync>(&decoded);
        if (!row) return fail(Errc::malformed, "a coverage record has no row");
        raise(is_done != 0 ? rows_[*row].done : rows_[*row].begun);
        raise(touched_[{row->keyspace, row->table, row->partition_key}]);
        raise(touched_[{row->keyspace, row->table}]);
    }
    return ok();
}

Coverage::Verdict Coverage::Snapshot::of(const EffectWrite& write, std::int64_t sequence) const {
    auto in_doubt_until = in_doubt_until_;
    for (const auto& [oldest, until] : attempted_) {
        if (oldest <= sequence) in_doubt_until = std::max(in_doubt_until, until);
    }
    if (!write.is_one_row) {
        const auto found = touched_.find({write.row.keyspace, write.row.table, write.row.partition_key});
        if (found != touched_.end()) in_doubt_until = std::max(in_doubt_until, found->second);
    } else if (const auto found = rows_.find(write.row); found != rows_.end()) {
        if (sequence < found->second.done) return Verdict::covered;
        in_doubt_until = std::max(in_doubt_until, found->second.begun);
    }
    return sequence < in_doubt_until ? Verdict::in_doubt : Verdict::missing;
}

bool Coverage::is_needed(routing::Side shadow, routing::ScopeId scope) const {
    return pending_.owed_of(static_cast<std::uint8_t>(shadow), scope.value()).tagged(tag::kDelta) > 0;
}

Task<void> Coverage::record_begin(Rows rows) {
    const auto entry = co_await append_released(&records_, static_cast<std::uint8_t>(rows.shadow), rows.scope.value(),
                                                encode_coverage(rows, false));
    if (!entry && unrecorded_until_.exchange(next_effect_sequence()) == 0)
        log_.warn("a resync cannot be recorded; a failover will list pending list and counter writes as at risk",
                  {kv("error", entry.error())});
}

Task<void> Coverage::begin(Rows rows) {
    if (!rows.rows.empty()) co_await record_begin(std::move(rows));
}

void Coverage::done(const Rows& rows) {
    if (rows.rows.empty()) return;
    // Without this record the rows stay in doubt, which is safe.
    records_.append(static_cast<std::uint8_t>(rows.shadow), rows.scope.value(), encode_coverage(rows, true),
                    [records = &records_](const Result<journal::EntryId>& entry) {
                        if (entry) records->release(entry.value());
                    });
}

Coverage::Snapshot Coverage::snapshot(routing::Side shadow, routing::ScopeId scope) const {
    Snapshot snapshot;
    if (!is_needed(shadow, scope)) return snapshot;
    snapshot.in_doubt_until_ = unrecorded_until_;
    for (const auto& entry : records_.owed_by_scope(static_cast<std::uint8_t>(shadow), scope.value())) {
        const auto record = records_.read(entry.id);
        const auto added = record ? snapshot.add(record.value()) : Status(fail(record.error()));
        if (added) continue;
        log_.error("a coverage record is damaged; list and counter writes are at risk", {kv("error", added.error())});
        snapshot.in_doubt_until_ = next_effect_sequence();
    }
    return snapshot;
}

Task<void> Coverage::attempt(routing::Side shadow, routing::ScopeId scope, std::int64_t sequence) {
    return record_begin({shadow, scope, next_effect_sequence(), {}, sequence});
}

bool Coverage::prune(routing::Side shadow, const std::function<bool(routing::ScopeId)>& is_suspended) {
    // A replay may move an entry to the end of the journal, where it looks younger than it is.
    constexpr std::int64_t kMargin = Micros(std::chrono::hours(1)).count();
    constexpr std::size_t kPerCall = 131'072;
    const auto stream = static_cast<std::uint8_t>(shadow);
    const auto records = records_.owed(stream, kPerCall);
    std::map<routing::ScopeId, std::vector<journal::EntryInfo>> by_scope;
    for (const auto& record : records) by_scope[routing::ScopeId(record.scope)].push_back(record);
    for (const auto& [scope, of_scope] : by_scope) {
        if (is_suspended && is_suspended(scope)) continue;
        const auto pending = pending_.owed_of(stream, scope.value());
        std::vector<journal::EntryId> old;
        for (const auto& record : of_scope) {
            if (pending.tagged(tag::kDelta) == 0 || record.appended_at + kMargin < pending.oldest_appended_at) {
                records_.settle(record.id);
            } else if (record.appended_at < pending.oldest_appended_at) {
                old.push_back(record.id);
            }
        }
        if (records.size() > capacities().coverage_records && old.size() > 1) fold(shadow, scope, std::move(old));
    }
    return !records.empty();
}

void Coverage::fold(routing::Side shadow, routing::ScopeId scope, std::vector<journal::EntryId> records) {
    Rows all{shadow, scope};
    for (const auto id : records) {
        const auto record = records_.read(id);
        const auto sequence = record ? sequence_of(record.value()) : Result<std::int64_t>(fail(record.error()));
        // A damaged record puts every effect until now in doubt, as it does in snapshot().
        all.sequence = std::max(all.sequence, sequence ? sequence.value() : next_effect_sequence());
        count_exceeded(Capacity::coverage_records);
    }
    records_.append(static_cast<std::uint8_t>(shadow), scope.value(), encode_coverage(all, false),
                    [journal = &records_, replaced = std::move(records)](const Result<journal::EntryId>& entry) {
                        if (!entry) return;  // The records stay, and the next prune() tries again.
                        journal->release(entry.value());
                        for (const auto id : replaced) journal->settle(id);
                    });
}

}  // namespace penumbra::sync
