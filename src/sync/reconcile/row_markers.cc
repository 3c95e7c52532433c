#include "sync/reconcile/row_markers.h"

#include <algorithm>
#include <array>

#include "sync/evidence/shadow_values.h"
#include "sync/io/row_stream.h"
#include "sync/io/truncation.h"
#include "sync/rows/row_writes.h"

namespace penumbra::sync {

namespace {

/// A client's write of a moment ago may carry the time of a clock that is behind.
constexpr std::int64_t kStillMoving = 10'000'000;
/// Both clusters are emptied one after the other when clients say TRUNCATE.
constexpr std::int64_t kOneTruncate = 60'000;  // ms

bool is_bare(const std::optional<RowImage>& row) {
    return row && row->cells.empty() && row->wholes.empty();
}

}  // namespace

bool RowMarkers::may_have_ended(const TableShape& shape, const RowKey& key, const std::optional<RowImage>& primary,
                                const std::optional<RowImage>& shadow) const {
    if (!work_.options.source_known_until || key.is_static || shape.table().is_counter) return false;
    const bool source_answers = work_.pair.primary == routing::Side::source;
    return is_bare(source_answers ? shadow : primary) && !(source_answers ? primary : shadow);
}

bool RowMarkers::may_end_soon(const std::optional<RowImage>& primary, const std::optional<RowImage>& shadow) {
    return (is_bare(primary) && !shadow) || (is_bare(shadow) && !primary);
}

Task<Result<std::vector<RowKey>>> RowMarkers::missing(ShapePtr shape, std::vector<RowKey> keys) {
    std::vector<RowKey> out;
    for (std::size_t begin = 0; begin < keys.size(); begin += work_.options.writes_in_flight) {
        const auto count = std::min(work_.options.writes_in_flight, keys.size() - begin);
        std::vector<Task<Result<std::optional<RowImage>>>> reads;
        for (std::size_t i = begin; i < begin + count; ++i)
            reads.push_back(read_row(shape, &work_.to, work_.to_times, keys[i]));
        auto rows = co_await when_all(std::move(reads));
        for (std::size_t i = 0; i < count; ++i) {
            CO_TRY(const auto row, std::move(rows[i]));
            if (!row) out.push_back(std::move(keys[begin + i]));
        }
    }
    co_return out;
}

Task<Status> RowMarkers::begin(ShapePtr shape, std::vector<RowKey> keys) {
    for (const auto at : marker_times(work_.pair.unknown_timestamp)) {
        if (keys.empty()) co_return ok();
        const WriteTimes times{work_.wall_seconds(), work_.pair.unknown_timestamp, at};
        auto writes = std::make_shared<std::vector<KeyedWrite>>();
        for (const auto& key : keys) {
            for (auto& write : plan_writes(*shape, key, {}, Marker::by_insert, times).writes)
                writes->push_back({shape, key, std::move(write)});
        }
        AWAIT_OK(work_.to.write_all(std::move(writes)));
        AWAIT_VALUE(keys, missing(shape, std::move(keys)));
    }
    co_return ok();  // what is still missing was deleted since: the clients' deletion is on both clusters
}

Task<Status> RowMarkers::fill_gaps(ShapePtr shape, const std::vector<RowItem>* rows) {
    for (auto row = rows->begin(); row != rows->end();) {
        std::vector<Task<Status>> tasks;
        for (; row != rows->end() && tasks.size() < work_.options.writes_in_flight; ++row) {
            const auto& cells = row->image.cells;
            const auto earliest = std::ranges::min_element(
                cells, {}, [](const CellImage& cell) { return cell.written.value_or(INT64_MAX); });
            if (!row->key.is_static && earliest != cells.end() && earliest->written > work_.pair.unknown_timestamp)
                tasks.push_back(fill_gap(shape, &row->key, &*earliest));
        }
        AWAIT_OK(all_succeed(std::move(tasks)));
    }
    co_return ok();
}

Task<Status> RowMarkers::fill_gap(ShapePtr shape, const RowKey* key, const CellImage* earliest) {
    AWAIT_VALUE(const auto shadow, read_row(shape, &work_.to, work_.to_times, *key));
    // A marker with a TTL must not replace one that the shadow may have without.
    if (shadow && (shadow->newest() >= earliest->written || earliest->expires != 0)) co_return ok();
    const WriteTimes times{work_.wall_seconds(), work_.pair.unknown_timestamp};
    auto writes = std::make_shared<std::vector<KeyedWrite>>();
    for (auto& write : plan_writes(*shape, *key, {earliest}, Marker::by_insert, times).writes)
        writes->push_back({shape, *key, std::move(write)});
    auto written = co_await work_.to.write_all(std::move(writes));
    co_return written;
}

Task<Status> RowMarkers::end(ShapePtr shape, const RowKey* key, std::optional<RowImage>* primary,
                             std::optional<RowImage>* shadow, std::int64_t read_at) {
    const bool source_answers = work_.pair.primary == routing::Side::source;
    if (!source_answers) {
        // What the source has not got yet is no reason to delete anything where clients read.
        if (work_.options.oldest_owed && work_.options.oldest_owed() != 0) co_return ok();
        AWAIT_VALUE(const bool remembers, source_remembers(shape));
        if (!remembers) co_return ok();
    }
    auto purpose = WritePurpose::repair(work_.pair.scope_id, routing::Side::target);
    auto until = std::min(*work_.options.source_known_until, work_.wall_micros() - kStillMoving);
    if (!source_answers) {
        const auto proven = co_await work_.options.evidence.guard->expiry(work_.pair.scope_id, read_at);
        if (!proven) {
            ++work_.report.markers_left;
            co_return ok();
        }
        purpose = *proven;
        // No marker of a copy is later, and every marker of a shadowed client write is.
        until = std::min(until, work_.pair.unknown_timestamp);
    }
    RowWriter target(source_answers ? work_.pair.to : work_.pair.from, purpose, work_.options, work_.stop,
                     work_.report);
    if (!source_answers) target.ask(work_.options.all_replicas);
    if (!target.may_write(*shape, *key)) {
        ++work_.report.markers_left;
        co_return ok();
    }
    AWAIT_OK(save_for_undo(shape, key));
    const auto times = source_answers ? work_.to_times : work_.from_times;
    auto& image = source_answers ? *shadow : *primary;
    for (const auto at : marker_times(until)) {
        KeyedWrite write{shape, *key, plan_row_delete(*shape, *key, at)};
        AWAIT_OK(target.write(std::move(write)));
        AWAIT_VALUE(image, read_row(shape, &target, times, *key));
        if (image) continue;
        ++work_.report.markers_ended;
        co_return ok();
    }
    ++work_.report.markers_left;
    co_return ok();
}

Task<Status> RowMarkers::save_for_undo(ShapePtr shape, const RowKey* key) {
    auto* undo = work_.options.evidence.undo;
    if (!undo) co_return ok();
    const std::vector<CellDifference> whole_row(1, {DifferenceKind::extra});
    auto made = undo_entries(*shape, *key, {}, whole_row, routing::Side::target);
    CO_TRY(auto entries, std::move(made));
    auto saved = co_await undo->save(work_.pair.scope_id, std::move(entries), UndoLog::Need::expiry);
    if (saved) ++work_.report.saved_for_undo;
    co_return saved;
}

Task<Result<bool>> RowMarkers::source_remembers(ShapePtr shape) {
    const auto& name = shape->cql_name();
    if (const auto known = remembers_.find(name); known != remembers_.end()) co_return known->second;
    const bool source_answers = work_.pair.primary == routing::Side::source;
    AWAIT_VALUE(const auto source, truncated_at(source_answers ? &work_.from : &work_.to, shape));
    bool remembers = !source || *source < work_.pair.unknown_timestamp / 1000;
    if (!remembers) {
        AWAIT_VALUE(const auto target, truncated_at(source_answers ? &work_.to : &work_.from, shape));
        remembers = target && *target > *source - kOneTruncate;
    }
    remembers_[name] = remembers;
    co_return remembers;
}

Task<Result<std::optional<std::int64_t>>> RowMarkers::truncated_at(Requester* side, const ShapePtr& shape) {
    const auto select = [side](std::string text, std::vector<cql::Cell> values) {
        return side->read(std::move(text), std::move(values), {}, 0, cql::Consistency::one);
    };
    return last_truncation(select, side->session().is_scylla(), shape->table().keyspace, shape->table().name);
}

}  // namespace penumbra::sync
