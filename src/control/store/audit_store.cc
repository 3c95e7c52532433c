#include "control/store/audit_store.h"

#include "control/store/record_rows.h"

namespace penumbra::control {

Status AuditStore::load_all() {
    if (has_all_) return ok();
    TRY(auto rows, rows_.backend().scan(kAuditRows));
    TRY(auto notes, rows_.backend().scan(kAuditNoteRows));
    rows.merge(notes);
    TRY(const auto entries, audit_in(rows));
    for (const auto& entry : entries) entries_.try_emplace(entry.id, entry);
    has_all_ = true;
    return ok();
}

void AuditStore::put(Batch& batch, const Rows& before, AuditEntry entry) {
    batch.replace(before, rows_of(entry));
    batch.on_commit.emplace_back([this, stored = std::move(entry)] { entries_[stored.id] = stored; });
}

Result<std::uint64_t> AuditStore::begin(Batch& batch, AuditEntry entry) {
    TRY(const auto id, rows_.next(batch, kLastAuditId));
    entry.id = id;
    put(batch, {}, std::move(entry));
    return id;
}

Status AuditStore::end(Batch& batch, const AuditEntry& entry) {
    if (!entries_.contains(entry.id)) {
        TRY(load_all());
    }
    const auto found = entries_.find(entry.id);
    if (found == entries_.end()) return ok();
    auto ended = found->second;
    ended.gates = entry.gates;
    ended.outcome = entry.outcome;
    ended.error = entry.error;
    ended.epoch = entry.epoch;
    ended.wait = entry.wait;
    ended.held_requests = entry.held_requests;
    put(batch, rows_of(found->second), std::move(ended));
    return ok();
}

Status AuditStore::mark_interrupted() {
    TRY(interrupted_through_, read_number(rows_.routing(), kLastAuditId));
    return ok();
}

Status AuditStore::prune(Batch& batch, WallMicros cutoff, std::size_t limit) {
    TRY(load_all());
    for (const auto& [id, entry] : entries_) {
        if (entry.at >= cutoff || (entry.outcome == "started" && id > interrupted_through_)) continue;
        if (limit-- == 0) break;
        batch.replace(rows_of(entry), {});
        batch.on_commit.emplace_back([this, expired = id] { entries_.erase(expired); });
    }
    return ok();
}

Result<std::vector<AuditEntry>> AuditStore::list(std::optional<std::string_view> migration, std::size_t limit) {
    TRY(load_all());
    std::vector<AuditEntry> found;
    for (const auto& [id, entry] : entries_) {
        if (found.size() == limit) break;
        if (migration && entry.migration != *migration) continue;
        found.push_back(entry);
        if (entry.outcome == "started" && id <= interrupted_through_) found.back().outcome = "interrupted";
    }
    return found;
}

}  // namespace penumbra::control
