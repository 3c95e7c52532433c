#include "sync/jobs/copy.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "sync/reconcile/compare.h"
#include "sync/reconcile/element_expiry.h"
#include "sync/reconcile/future_cells.h"
#include "sync/reconcile/row_markers.h"
#include "sync/rows/row_writes.h"
#include "sync/rows/schema_check.h"
#include "sync/scan/scan.h"

namespace penumbra::sync {

namespace {

/// Rows with lists or counters go into `wholes`, and those columns are not written here.
Task<Status> write_rows(Work* work, ShapePtr shape, std::vector<RowItem> rows, std::vector<RowItem>* wholes) {
    RowMarkers markers(*work);
    if (work->options.has_gaps && work->options.has_gaps()) {
        AWAIT_OK(markers.fill_gaps(shape, &rows));
    }
    auto writes = std::make_shared<std::vector<KeyedWrite>>();
    WriteTimes times{work->wall_seconds(), work->pair.unknown_timestamp, {}};
    times.replaces_marker = work->options.repeats_copy;
    auto& report = work->report;
    std::vector<RowItem> bare;
    std::vector<const CellImage*> cells;
    InsertTexts inserts;
    writes->reserve(rows.size());
    for (auto& row : rows) {
        report.cells += row.image.wholes.size();
        if (is_key_only(row.key, row.image)) {
            bare.push_back(std::move(row));
            continue;
        }
        times.marker_expires = row.image.marker_expires;
        const auto add = [&](Write write, bool is_last) {
            is_last &= row.image.wholes.empty();
            writes->push_back({shape, is_last ? std::move(row.key) : row.key, std::move(write)});
        };
        const auto count = row.image.cells.size();
        if (auto insert = plan_one_insert(*shape, row.key, row.image.cells, times, inserts)) {
            report.cells += count;
            add(std::move(*insert), true);
        } else if (!shape->table().is_counter) {
            cells.clear();
            std::optional<std::size_t> untimed;
            for (const auto& cell : row.image.cells) {
                cells.push_back(&cell);
                if (cell.is_element && !cell.written && untimed != cell.column) {
                    untimed = cell.column;
                    ++report.collections_without_times;
                }
            }
            auto row_times = times;
            row_times.key_only_expires = last_list_expiry(row.image);
            auto plan = plan_writes(*shape, row.key, cells, Marker::as_before, row_times);
            report.cells += plan.cells;
            report.expired += plan.expired;
            for (auto& write : plan.writes) add(std::move(write), &write == &plan.writes.back());
        }
        if (!row.image.wholes.empty()) wholes->push_back(std::move(row));
    }
    work->pass_strays(*writes);
    AWAIT_OK(work->to.write_all(std::move(writes), RowWriter::Together::yes));
    co_return co_await markers.begin(std::move(shape), std::move(bare));
}

struct CopiedPage {
    bool has_rows = false;
    std::uint64_t rows = 0;  ///< without statics
    std::optional<RowKey> last;
    std::vector<RowItem> wholes;
    ExpirySource expiries = ExpirySource::none;
};

/// Reads and writes one page under the range lock. It waits only for the clusters, since resyncs wait for it.
Task<Result<CopiedPage>> copy_page(SplitRun* run, SplitReader* reader) {
    auto* work = &run->work;
    const auto& shape = run->split.shape;
    const auto guard = work->lock_range(*shape, run->split.range);
    AWAIT_OK(reader->read_page());
    auto page = reader->take_all();
    CopiedPage copied;
    copied.last = std::move(page.last);
    copied.has_rows = !page.rows.empty();
    if (!copied.has_rows) co_return copied;
    AWAIT_OK(work->await_check(shape, run->split.range));
    // Only a verify can lift the protection, and it cannot start beside the copy.
    const auto is_protected = [&](const RowItem& row) { return work->limit_of(*shape, row.key) == Treatment::protect; };
    if (std::ranges::any_of(page.rows, is_protected))
        co_return fail(Errc::conflict,
                       held_back(work->pair.primary).what + "; a verify has to compare the clusters first");
    std::vector<RowRef> refs;
    refs.reserve(page.rows.size());
    const auto now = work->wall_seconds();
    for (auto& row : page.rows) {
        note_future_cells(*work, *shape, row.image, now);
        refs.push_back({&row.key, &row.image});
        copied.rows += row.key.is_static ? 0 : 1;
    }
    const bool is_range = run->split.partitions.empty() && run->split.method != ReadMethod::filter;
    AWAIT_VALUE(copied.expiries,
                find_expiries(work, shape, std::move(refs), is_range ? Between::nothing : Between::other_partitions));
    AWAIT_OK(write_rows(work, shape, std::move(page.rows), &copied.wholes));
    co_return copied;
}

/// Returns the rows that it could not read. A Work of its own keeps the rows out of the copy's counts.
Task<Result<decltype(SplitRun::unread)>> repair_split(SplitRun* run) {
    Work work(run->work.pair, run->work.options, run->work.stop);
    work.options.copied_side.reset();  // A copy does not see pending writes, so it must end no row.
    SplitRun again(work, run->split);
    AWAIT_OK(compare_split(&again, Fix::repair));
    co_return std::move(again.unread);
}

Task<Status> copy_split(SplitRun* run) {
    auto& work = run->work;
    // Only a comparison tells which rows the shadow lacks. The copy meets the unreadable rows again.
    if (work.options.saves_additions) {
        AWAIT_OK(repair_split(run));
    }
    Reconciler reconciler(work, Fix::repair);
    auto reader = run->read_primary();
    bool may_have_restored = false;
    while (reader.needs_page()) {
        co_await reader.wait_for_budget();
        const auto read_at = work.wall_micros();
        AWAIT_VALUE(auto page, copy_page(run, &reader));
        // ScyllaDB purges a tombstone only when its commit log has let go of it. That rarely happens within seconds,
        // and the verify finds such a row.
        const bool was_quick = work.pair.to.is_scylla() && Micros(work.wall_micros() - read_at) < kExpiryTolerance;
        may_have_restored |= page.has_rows && !was_quick && work.outlived_tombstones(*run->split.shape, read_at);
        // These are read anew, under a hold.
        AWAIT_OK(reconciler.bring_wholes(run->split.shape, std::move(page.wholes), page.expiries));
        run->count(page.rows);
        if (page.last && !may_have_restored && !reader.has_holes()) run->advance(*page.last);
    }
    run->close(reader, work.pair.primary);
    if (!may_have_restored) co_return ok();
    AWAIT_VALUE(run->unread, repair_split(run));
    co_return ok();
}

/// The tables of the scope that are not in `known` yet.
Result<std::vector<ShapePtr>> new_tables(const Pair& pair, std::set<std::string>& known) {
    std::vector<ShapePtr> shapes;
    const auto from = pair.from.schema();
    const auto to = pair.to.schema();
    for (const auto* table : tables_in_scope(*from, pair.scope, pair.tenant_column)) {
        const auto* other = to->table(table->keyspace, table->name);
        // Made a moment ago: every write to it has reached both clusters, or is owed.
        if (other == nullptr || !known.insert(table->cql_name()).second) continue;
        TRY(auto shape, TableShape::make(*table, *other, pair.scope, pair.tenant_column));
        shapes.push_back(std::move(shape));
    }
    return shapes;
}

}  // namespace

Task<Status> copy_leased_split(SplitRun* run, LeaveRow leave) {
    auto reader = run->read_primary();
    while (reader.needs_page()) {
        co_await reader.wait_for_budget();
        AWAIT_VALUE(const auto page, copy_page(run, &reader));
        for (const auto& row : page.wholes) {
            CO_TRY(leave(row.key));
        }
        run->count(page.rows);
        if (page.last && !reader.has_holes()) run->advance(*page.last);
    }
    run->close(reader, run->work.pair.primary);
    co_return ok();
}

Copy::Copy(Pair pair, WorkOptions options, ScanOptions scan)
    : pair_(std::move(pair)), options_(std::move(options)), scan_(std::move(scan)) {
    options_.note = meter_.note();
}

Task<Result<Report>> Copy::run(StopSignal& stop) {
    Work work(pair_, options_, stop);
    LiveTables live(work);
    AWAIT_OK(live.await_changes());
    const auto problems =
        check_schema(*pair_.from.schema(), *pair_.to.schema(), pair_.scope, pair_.tenant_column, Derived::ignored);
    if (!problems.empty())
        co_return fail(Errc::conflict,
                       fmt::format("the schemas differ: {}. {}", fmt::join(problems, "; "), kSchemaRemedy));

    // Requests that began before the scope was shadowed have ended when it says so; what they wrote we then read.
    AWAIT_OK(work.settle());
    Scan scan(work, scan_, Reads::primary, copy_split, &meter_);
    std::set<std::string> tables;
    for (;;) {
        // Tables that were made meanwhile are of the scope too.
        AWAIT_OK(live.await_changes());
        CO_TRY(auto shapes, new_tables(pair_, tables));
        if (shapes.empty()) co_return std::move(work.report);
        AWAIT_OK(scan.run(std::move(shapes)));
    }
}

}  // namespace penumbra::sync
