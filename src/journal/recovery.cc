#include "journal/recovery.h"

#include <algorithm>

#include "journal/loader.h"

namespace penumbra::journal {

Status Recovery::apply(Segment& segment, const Record& record) {
    const auto& header = record.header;
    segment.count(header);
    if (header.kind == RecordKind::closed) return ok();
    const auto entries = index_.lock();
    auto& ledger = entries->ledger(stream_, header.scope);
    if (is_entry(header.kind) || header.kind == RecordKind::moved) return add_entry(*entries, ledger, segment, record);
    if (header.kind == RecordKind::retry) {
        entries->retry_all(ledger);
        return ok();
    }
    auto note = decode_set_aside(record.payload);
    if (!note) return fail(damaged_record(segment.path, record.offset, "the note has no entry id"));
    return apply_note(*entries, ledger, header, std::move(note).value());
}

Status Recovery::add_entry(Entries& entries, Ledger& ledger, Segment& segment, const Record& record) {
    const auto stored = entry_in(record);
    if (!stored) return fail(damaged_record(segment.path, record.offset, "the moved entry is malformed"));
    const EntryId id(stored->sequence);
    const bool is_moved = record.header.kind == RecordKind::moved;
    if (is_moved) {
        TRY(drop(entries, ledger, id));
    }
    if (entries.find(id)) return fail(damaged_record(segment.path, record.offset, "duplicate sequence number"));
    entries.accept(ledger);
    const NewEntry added{.id = id,
                         .ledger = &ledger,
                         .at = {&segment, static_cast<std::uint32_t>(record.offset), record.header.length},
                         .appended_at = record.header.appended_at,
                         .tags = index_.tags_of(stored->payload)};
    if (is_moved) {
        auto& entry = entries.add(added);
        entry.is_moved = true;
        entries.set_aside(entry, {std::string(stored->reason), stored->set_aside_at});
    } else {
        entries.add_released(added);
    }
    return ok();
}

Status Recovery::apply_note(Entries& entries, Ledger& ledger, const RecordHeader& header, SetAsideNote note) {
    const EntryId id(note.sequence);
    if (header.kind == RecordKind::forget_before) return forget(entries, ledger, id);
    if (header.kind == RecordKind::forget_one) return drop(entries, ledger, id);
    TRY(auto* const entry, resident(entries, ledger, id));
    // The entry was settled or moved, and its segment was deleted before this one.
    if (!entry) return ok();
    if (header.kind == RecordKind::retry_one) {
        entries.retry(*entry);
    } else if (entry->state != EntryState::set_aside) {
        entries.set_aside(*entry, {std::move(note.reason), header.appended_at});
    }
    return ok();
}

Result<Entry*> Recovery::resident(Entries& entries, Ledger& ledger, EntryId id) {
    if (auto* const entry = entries.find(id)) return entry->ledger == &ledger ? entry : nullptr;
    for (auto& queue : ledger.queues) {
        auto* const run = queue.run_of(id);
        if (!run) continue;
        TRY(const auto found, rows(*run->segment, id, id));
        if (found.empty()) return fail(damaged_record(run->segment->path, run->offset, "a pending record is missing"));
        const auto& row = found.front();
        const NewEntry entry{
            id, &ledger, {run->segment, row.offset, row.length}, row.appended_at, tags_in_run(*run, row.tags)};
        return &entries.unspill(queue, *run, entry);
    }
    return static_cast<Entry*>(nullptr);
}

Status Recovery::drop(Entries& entries, Ledger& ledger, EntryId id) {
    for (auto& queue : ledger.queues) {
        auto* const run = queue.run_of(id);
        if (!run || !run->is_uniform()) continue;
        entries.drop_spilled(ledger, queue, *run, id, run->any_tags());  // needs no read
        return ok();
    }
    TRY(auto* const entry, resident(entries, ledger, id));
    if (entry) entries.drop(*entry);
    return ok();
}

Status Recovery::forget(Entries& entries, Ledger& ledger, EntryId first_kept) {
    entries.drop_runs(ledger, first_kept);
    entries.drop_before(ledger, first_kept, SIZE_MAX);
    for (auto& queue : ledger.queues) {
        if (queue.runs.empty() || queue.runs.front().first >= first_kept) continue;
        const auto straddling = queue.runs.front();
        TRY(const auto found, rows(*straddling.segment, straddling.first, straddling.last));
        for (const auto& row : found) {
            auto* const run = row.scope == ledger.scope ? queue.run_of(row.id) : nullptr;
            if (!run) continue;
            run->offset = row.offset;
            run->first = row.id;
            run->appended_at = row.appended_at;
            if (row.id >= first_kept) break;
            entries.drop_spilled(ledger, queue, *run, row.id, tags_in_run(*run, row.tags));
        }
    }
    return ok();
}

Result<std::span<const Recovery::Row>> Recovery::rows(const Segment& segment, EntryId first, EntryId last) {
    constexpr std::size_t kCachedTables = 3;
    constexpr std::size_t kReadBytes = 256 << 10;
    if (const auto cached = std::ranges::find(tables_, &segment, &Table::segment); cached != tables_.end()) {
        tables_.splice(tables_.begin(), tables_, cached);
    } else {
        if (tables_.size() == kCachedTables) tables_.pop_back();
        tables_.push_front({.segment = &segment});
    }
    auto& table = tables_.front();
    while (table.end < segment.indexed_end && (table.rows.empty() || table.rows.back().id < last)) {
        TRY(const auto chunk, SegmentReader(segment).chunk(table.end, kReadBytes));
        for (const auto& record : chunk.records) {
            const auto& header = record.header;
            if (!is_entry(header.kind)) continue;
            table.rows.push_back({EntryId(header.sequence),
                                  header.appended_at,
                                  static_cast<std::uint32_t>(record.offset),
                                  header.length,
                                  header.scope,
                                  {}});
            if (is_intact(record)) table.rows.back().tags = index_.tags_of(record.payload);
        }
        table.end = chunk.end;
    }
    return std::span<const Row>(std::ranges::lower_bound(table.rows, first, {}, &Row::id),
                                std::ranges::upper_bound(table.rows, last, {}, &Row::id));
}

}  // namespace penumbra::journal
