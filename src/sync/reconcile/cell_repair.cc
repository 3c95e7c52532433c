#include "sync/reconcile/cell_repair.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/inject.h"
#include "base/log.h"
#include "sync/evidence/shadow_values.h"
#include "sync/reconcile/element_expiry.h"
#include "sync/reconcile/list_repair.h"
#include "sync/reconcile/row_markers.h"

namespace penumbra::sync {

namespace {

std::vector<const CellImage*> all_cells(const RowImage& row) {
    std::vector<const CellImage*> cells;
    cells.reserve(row.cells.size());
    for (const auto& cell : row.cells) cells.push_back(&cell);
    return cells;
}

void warn_of_unsaved(const Error& error) {
    thread_local LogLimit limit{Seconds(60)};
    Log("sync")
        .limited(limit, Shard::here().now())
        .warn("a repair or resync continues without saving old values", {kv("error", error)});
}

/// Of the shadow's cells whose write it has applied later than the primary, so that they expire later. Null if none.
const CellImage* newest_late_cell(const std::vector<CellDifference>& differences) {
    const CellImage* newest = nullptr;
    for (const auto& one : differences) {
        const bool is_late = one.kind == DifferenceKind::expiry && one.is_conflict() && one.primary->expires != 0 &&
                             one.shadow->written == one.primary->written;
        if (is_late && (newest == nullptr || one.shadow->written > newest->written)) newest = one.shadow;
    }
    return newest;
}

/// The write of the shadow's cell `late` may also have left a row marker and elements, whose TTL no read shows. They
/// would outlast the repaired cells as a part of a row. These writes end them with the row, unless that would be a
/// guess.
std::vector<Write> plan_hidden_expiries(const Evidence& evidence, const TableShape& shape, const Suspect& suspect,
                                        const CellImage& late, WriteTimes at) {
    const auto& table = shape.table();
    const auto rule = evidence.ttl_rules->find(table.keyspace, table.name);
    RowImage hidden;
    std::int64_t last = 0;
    for (const auto& cell : suspect.primary->cells) {
        if (!cell.written) {
            if (rule && rule->kind == TtlRule::Kind::row) hidden.cells.push_back(cell);
            continue;
        }
        if (cell.expires == 0 || cell.expires >= late.expires) return {};
        last = std::max(last, cell.expires);
    }
    if (last <= at.now_seconds) return {};
    for (auto& element : hidden.cells) element.expires = last;
    at.all = late.written.value() + 1;
    at.key_only_expires = last;
    // After an UPDATE with a TTL, the marker may be that of an older INSERT without one.
    const bool may_be_update =
        evidence.observations->contains({Observation::Kind::cell_removal, table.keyspace, table.name});
    return plan_writes(shape, suspect.key, all_cells(hidden), may_be_update ? Marker::none : Marker::by_insert, at)
        .writes;
}

}  // namespace

WriteTimes CellRepair::times(const TableShape& shape, const RowKey& key) const {
    const auto& expires = work_.options.key_only_expires;
    return {work_.wall_seconds(), work_.pair.unknown_timestamp, {}, expires ? expires(shape, key) : 0};
}

void CellRepair::note_guessed_marker(const TableShape& shape, const Suspect& suspect, const WriteTimes& at) const {
    const RowMarkers markers(work_);
    if (at.key_only_expires != 0 || !is_key_only(suspect.key, *suspect.primary)) return;
    if (markers.is_read(shape, suspect.key, *suspect.primary)) return;
    markers.record_guesses(shape, {suspect.key}, at.all.value_or(at.unknown));
}

bool CellRepair::may_delete_at(std::optional<std::int64_t> timestamp) const {
    return timestamp <= work_.latest_clock();
}

void CellRepair::refuse_deletion(const TableShape& shape, const RowKey& key, const CellImage& cell) {
    ++work_.report.refused;
    work_.report.add_sample(
        {shape.cql_name(), shape.key_text(key), shape.cell_name(cell), DifferenceKind::refused},
        routing::other(work_.pair.primary),
        fmt::format(
            "only the shadow has a cell from the future, and its tombstone would hide later writes; `penumbra verify` "
            "shows the row or cell; delete it through the proxy with USING TIMESTAMP {}, or retry after that time",
            cell.written.value_or(0)));
}

Task<Status> CellRepair::save_for_undo(ShapePtr shape, Suspects suspects) {
    auto* undo = work_.options.evidence.undo;
    if (!undo) co_return ok();
    const auto shadow = routing::other(work_.pair.primary);
    const bool is_copy = work_.options.copied_side.value_or(routing::Side::target) == shadow;
    std::optional<std::int64_t> guessed_until;
    const bool was_hidden = work_.from.times() == ElementTimes::hidden ||
                            work_.options.evidence.observations->holds_for(Observation::guessed_timestamps_on(shadow),
                                                                           shape->table().keyspace, shape->table().name,
                                                                           work_.pair.scope_id);
    if (is_copy && was_hidden) guessed_until = work_.pair.unknown_timestamp;
    std::vector<UndoEntry> entries;
    for (auto& suspect : *suspects) {
        if (!suspect.shadow) continue;
        CO_TRY(auto of_row, undo_entries(*shape, suspect.key, *suspect.shadow, rows_.differences_of(*shape, suspect),
                                         shadow, guessed_until));
        for (auto& entry : of_row) {
            const auto& includes_pending = work_.options.includes_pending;
            entry.includes_pending =
                includes_pending && includes_pending({entry.keyspace, entry.table, entry.partition});
            // TableShape reads older cells at this time. A restore at it would undo the deletions in between.
            const auto is_raised = [&](const auto& cleanup) { return entry.timestamp == cleanup.cleaned_at + 1; };
            if (std::ranges::any_of(work_.pair.scope.cleaned, is_raised)) entry.timestamp.reset();
            if (suspect.saved.try_emplace(entry.before_using + entry.after_using).second)
                entries.push_back(std::move(entry));
        }
    }
    if (entries.empty()) co_return ok();
    work_.report.saved_for_undo += entries.size();
    const bool is_required = work_.options.note || work_.options.requires_undo;
    const auto need = is_required ? UndoLog::Need::required : UndoLog::Need::optional;
    auto saved = co_await undo->save(work_.pair.scope_id, std::move(entries), need);
    if (!saved && need == UndoLog::Need::required) co_return fail(std::move(saved).error());
    if (!saved) warn_of_unsaved(saved.error());
    co_return ok();
}

Task<Result<std::vector<std::int64_t>>> CellRepair::save_absences(ShapePtr shape, Suspects suspects, Absences which) {
    std::vector<std::int64_t> ids;
    auto* undo = work_.options.evidence.undo;
    if (!undo || INJECT("sync.forget_absence")) co_return ids;
    std::vector<UndoEntry> entries;
    std::vector<Suspect*> owners;
    for (auto& suspect : *suspects) {
        if (!suspect.primary) continue;
        auto differences = rows_.differences_of(*shape, suspect);
        // A gentle repair writes no list or counter, so it has met no tombstone of theirs.
        if (which == Absences::hidden) std::erase_if(differences, [](const auto& one) { return one.is_whole(); });
        CO_TRY(auto of_row,
               absence_entries(*shape, suspect.key, *suspect.primary, differences, routing::other(work_.pair.primary)));
        for (auto& entry : of_row) {
            if (const auto known = suspect.saved.find(entry.before_using + entry.after_using);
                known != suspect.saved.end()) {
                ids.push_back(known->second);
            } else {
                entries.push_back(std::move(entry));
                owners.push_back(&suspect);
            }
        }
    }
    if (entries.empty()) co_return ids;
    AWAIT_VALUE(auto id, undo->save(work_.pair.scope_id, entries, UndoLog::Need::expendable));
    for (std::size_t i = 0; i < entries.size(); ++i, ++id) {
        owners[i]->saved[entries[i].before_using + entries[i].after_using] = id;
        ids.push_back(id);
    }
    co_return ids;
}

Task<Status> CellRepair::save_deletions(ShapePtr shape, Suspects suspects) {
    if (shape->table().is_counter) co_return ok();
    auto ids = co_await save_absences(shape, suspects, Absences::hidden);
    if (!work_.options.has_only_tombstones) {
        if (!ids) warn_of_unsaved(ids.error());
        co_return ok();
    }
    if (!ids) co_return fail(std::move(ids).error());
    if (ids.value().empty()) co_return ok();
    work_.report.saved_for_undo += ids.value().size();
    AWAIT_OK(work_.options.evidence.undo->confirm(work_.pair.scope_id, std::move(ids).value()));
    co_return ok();
}

Task<Status> CellRepair::date_rows(ShapePtr shape, Suspects suspects) {
    const auto writes_elements = [&](const CellDifference& one) {
        return one.kind == DifferenceKind::missing || (one.primary && one.primary->is_element) ||
               (one.primary_whole && work_.options.under_hold);
    };
    std::vector<RowRef> rows;
    for (auto& suspect : *suspects) {
        // The statement that wrote such a row has told its TTL.
        if (suspect.primary && is_key_only(suspect.key, *suspect.primary) &&
            times(*shape, suspect.key).key_only_expires != 0)
            continue;
        if (suspect.primary &&
            (!suspect.doubts.empty() || std::ranges::any_of(rows_.differences_of(*shape, suspect), writes_elements)))
            rows.push_back({&suspect.key, &*suspect.primary});
    }
    AWAIT_OK(find_expiries(&work_, shape, std::move(rows)));
    co_return ok();
}

Task<Status> CellRepair::repair_gently(ShapePtr shape, Suspects suspects) {
    AWAIT_OK(save_for_undo(shape, suspects));
    if (work_.options.saves_additions) {
        const auto saved = co_await save_absences(shape, suspects, Absences::all);
        if (!saved) warn_of_unsaved(saved.error());
    }
    AWAIT_OK(date_rows(shape, suspects));
    auto writes = std::make_shared<std::vector<KeyedWrite>>();
    for (auto& suspect : *suspects) {
        const auto& key = suspect.key;
        auto own_times = times(*shape, key);
        suspect.is_refused = false;
        if (suspect.primary && work_.holds_back(resync_of(*shape, key))) suspect.written_cells = suspect.primary->cells;
        const auto add = [&](Write write) {
            write.is_checked = true;
            // A deletion, or an element at a guessed time.
            if (!write.ttl_at || write.timestamp == own_times.unknown)
                work_.raise_floor(key, write.timestamp.value_or(0));
            writes->push_back({shape, key, std::move(write), &suspect.is_refused});
        };
        if (suspect.primary && own_times.key_only_expires == 0)
            own_times.key_only_expires = last_list_expiry(*suspect.primary);
        if (suspect.primary) own_times.marker_expires = suspect.primary->marker_expires;
        std::vector<const CellImage*> write, remove;
        for (const auto& difference : rows_.differences_of(*shape, suspect)) {
            if (difference.is_whole() || shape->table().is_counter) continue;  // only under a hold
            switch (difference.kind) {
                case DifferenceKind::missing:
                    note_guessed_marker(*shape, suspect, own_times);
                    for (auto& one :
                         plan_writes(*shape, key, all_cells(*suspect.primary), Marker::by_insert, own_times).writes)
                        add(std::move(one));
                    break;
                case DifferenceKind::extra:
                    if (key.is_static || !may_delete_at(suspect.shadow->newest())) {
                        remove = all_cells(*suspect.shadow);
                    } else {
                        // At the newest time that is seen: it takes the row marker, whose own time nobody can see, and
                        // nothing that a client writes from now on.
                        add(plan_row_delete(*shape, key,
                                            suspect.shadow->newest().value_or(work_.pair.unknown_timestamp)));
                    }
                    break;
                case DifferenceKind::absent:
                    write.push_back(difference.primary);
                    break;
                case DifferenceKind::unexpected:
                    remove.push_back(difference.shadow);
                    break;
                case DifferenceKind::value:
                case DifferenceKind::write_time:
                case DifferenceKind::expiry:
                    if (!difference.is_conflict()) write.push_back(difference.primary);
                    break;
                case DifferenceKind::schema:
                case DifferenceKind::refused:
                case DifferenceKind::unread:
                    break;
            }
        }
        if (!write.empty()) {
            for (auto& one : plan_writes(*shape, key, write, Marker::none, own_times).writes) add(std::move(one));
        }
        const auto kept =
            std::ranges::stable_partition(remove, [this](const auto* cell) { return may_delete_at(cell->written); });
        // A row that still differs comes back under a hold, so it is counted once.
        if (!kept.empty() && work_.options.under_hold) refuse_deletion(*shape, key, *kept.front());
        remove.erase(kept.begin(), kept.end());
        for (auto& one : plan_deletes(*shape, key, remove, own_times)) add(std::move(one));
    }
    work_.pass_strays(*writes);
    co_return co_await work_.to.write_all(std::move(writes));
}

Task<Status> CellRepair::force(ShapePtr shape, Suspect* suspect) {
    // First no later than anything that is known of the row: a client's write that waits for the end of the hold may
    // have its timestamp from before, and has to win.
    auto known = work_.options.newest_owed();
    for (const auto* row : {&suspect->primary, &suspect->shadow}) {
        if (*row) known = std::max(known, (*row)->newest());
    }
    // Another cell's time in the future would hide every later write of these cells.
    if (known && *known < work_.latest_clock()) {
        AWAIT_OK(force_at(shape, suspect, *known));
        AWAIT_OK(rows_.read_shadow_row(shape, &suspect->key, &suspect->shadow));
        if (rows_.differences_of(*shape, *suspect).empty()) co_return ok();
    }
    const auto now = work_.wall_micros();
    work_.options.evidence.floors->add_stray(routing::other(work_.pair.primary), suspect->key.token, now, now);
    co_return co_await force_at(shape, suspect, now);
}

Task<Status> CellRepair::force_at(ShapePtr shape, Suspect* suspect, std::int64_t now) {
    const auto& key = suspect->key;
    auto to = std::make_shared<std::vector<KeyedWrite>>();
    const auto add = [&](std::vector<Write> writes) {
        for (auto& one : writes) to->push_back({shape, key, std::move(one)});
    };
    const auto all_at = [&](std::int64_t timestamp) {
        auto at = times(*shape, key);
        at.all = timestamp;
        return at;
    };
    // The primary's cell, at a time that wins on the shadow. The primary keeps its own time: see DiffLimits.
    const auto raise = [&](const CellImage& cell, std::int64_t at) {
        add(plan_writes(*shape, key, {&cell}, Marker::none, all_at(std::max(at, cell.written.value_or(at)))).writes);
    };
    std::vector<std::pair<const WholeImage*, const WholeImage*>> lists;
    bool surplus = false;
    const auto differences = rows_.differences_of(*shape, *suspect);
    for (const auto& difference : differences) {
        if (difference.is_whole()) {
            lists.emplace_back(difference.primary_whole, difference.shadow_whole);
            continue;
        }
        switch (difference.kind) {
            case DifferenceKind::missing: {
                // A deletion stands on the shadow that the primary never saw.
                auto at_now = all_at(now);
                at_now.marker_expires = suspect->primary->marker_expires;
                if (const auto last = suspect->primary->last_expiry(); last != 0 && !at_now.marker_expires)
                    at_now.marker_expires = last;
                note_guessed_marker(*shape, *suspect, at_now);
                add(plan_writes(*shape, key, {}, Marker::by_insert, at_now).writes);
                for (const auto& cell : suspect->primary->cells) raise(cell, now);
                // The static columns have no marker: if they are all lists, nothing else creates their row.
                for (const auto& whole : suspect->primary->wholes) lists.emplace_back(&whole, nullptr);
                break;
            }
            case DifferenceKind::extra:
                add(plan_deletes(*shape, key, all_cells(*suspect->shadow), all_at(now)));
                for (const auto& whole : suspect->shadow->wholes) lists.emplace_back(nullptr, &whole);
                surplus = !key.is_static;
                break;
            case DifferenceKind::absent:
                raise(*difference.primary, now);
                break;
            case DifferenceKind::unexpected:
                add(plan_deletes(*shape, key, {difference.shadow}, all_at(now)));
                break;
            case DifferenceKind::write_time:
                // A table with CDC has refused the primary's own time. A time in the future cannot be lowered.
                if (!difference.is_conflict()) raise(*difference.primary, now);
                break;
            case DifferenceKind::value:
            case DifferenceKind::expiry:
                raise(*difference.primary, difference.shadow->written && difference.primary->written
                                               ? std::max(*difference.shadow->written, *difference.primary->written) + 1
                                               : now);
                break;
            case DifferenceKind::schema:
            case DifferenceKind::refused:
            case DifferenceKind::unread:
                break;
        }
    }
    if (const auto* late = newest_late_cell(differences))
        add(plan_hidden_expiries(work_.options.evidence, *shape, *suspect, *late, times(*shape, key)));
    for (const auto& one : *to) work_.raise_floor(key, one.write.timestamp.value_or(0));
    work_.pass_strays(*to);
    AWAIT_OK(work_.to.write_all(to));
    for (const auto& [primary, shadow] : lists) {
        AWAIT_OK(repair_list(&rows_, shape, suspect, primary, shadow));
    }
    if (surplus) {
        AWAIT_OK(remove_bare(shape, suspect, now));
    }
    co_return ok();
}

/// A row that the primary lost with its last cell has no tombstone there, and a client may write to it with a time from
/// before that: it must not have one here either, but for a marker.
Task<Status> CellRepair::remove_bare(ShapePtr shape, Suspect* suspect, std::int64_t now) {
    AWAIT_OK(rows_.read_shadow_row(shape, &suspect->key, &suspect->shadow));
    if (!suspect->shadow || !suspect->shadow->cells.empty() || !suspect->shadow->wholes.empty()) co_return ok();
    work_.raise_floor(suspect->key, now);
    KeyedWrite write{shape, suspect->key, plan_row_delete(*shape, suspect->key, now)};
    co_return co_await work_.to.write(std::move(write));
}

}  // namespace penumbra::sync
