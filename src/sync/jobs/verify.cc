#include "sync/jobs/verify.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "base/capacities.h"
#include "sync/pending/item.h"
#include "sync/reconcile/compare.h"
#include "sync/rows/schema_check.h"
#include "sync/scan/scan.h"

namespace penumbra::sync {

namespace {

/// Repairs the rows, and then compares them as a verify without repair would.
Task<Status> repair_and_confirm(SplitRun* run, Reconciler* reconciler, std::vector<RowKey> keys) {
    auto& report = run->work.report;
    const auto differences_before = report.differences;
    const auto repaired_before = report.repaired;
    AWAIT_OK(reconciler->examine(run->split.shape, keys));
    if (report.repaired == repaired_before) co_return ok();
    Work again(run->work.pair, run->work.options, run->work.stop);
    again.patience_for_ends = run->work.patience_for_ends;
    Reconciler confirming(again, Fix::report);
    AWAIT_OK(confirming.examine(run->split.shape, std::move(keys)));
    run->work.patience_for_ends = again.patience_for_ends;
    const auto left = again.report.differences;
    const auto found = std::max(report.differences - differences_before, left);
    report.differences = differences_before + found;
    report.repaired = repaired_before + found - left;
    co_return ok();
}

/// Grows when rows are left that require another pass.
std::uint64_t open_findings(const Report& report) {
    return report.differences - std::min(report.differences, report.repaired) + report.refused + report.unknown_fate;
}

Task<Status> leave_all(const LeaveRow* leave, std::vector<RowKey> keys) {
    for (const auto& key : keys) {
        CO_TRY((*leave)(key));
    }
    co_return ok();
}

}  // namespace

Task<Status> verify_leased_split(SplitRun* run, LeaveRow leave) {
    const auto examine = [leave = std::move(leave)](std::vector<RowKey> keys) {
        return leave_all(&leave, std::move(keys));
    };
    // The leader must also see rows with ignored cells, because it waits for their expiry.
    return compare_split(run, Fix::report, examine, ExpiringRows::examined);
}

Verify::Verify(Pair pair, VerifyOptions options) : pair_(std::move(pair)), options_(std::move(options)) {
    options_.work.note = meter_.note();
    if (!options_.work.pending_drift) return;
    options_.work.pending_drift = [this, drift_of_row = options_.work.pending_drift](
                                      const OwedResync& row, ColumnSet columns, std::int64_t written_at) {
        const auto drift = drift_of_row(row, columns, written_at);
        if (drift > Drift::form) note(undecided_, {row.keyspace, row.table}, {tokens_of(row)});
        // The backlog on disk explains a difference, although none of its entries may be for this row.
        const auto& work = options_.work;
        if (drift >= Drift::shadow_behind && !work.owes_resync(row) && !work.has_follow_up(row))
            note(unnamed_, {row.keyspace, row.table}, {tokens_of(row)});
        return drift;
    };
}

Progress Verify::snapshot() const {
    auto progress = meter_.snapshot();
    progress.has_differences = differing_splits_ > 0;
    return progress;
}

void Verify::note(Extent::Tables& tables, const Extent::TableName& table, const std::vector<TokenRange>& ranges) {
    constexpr std::size_t kMaxRanges = 8192;
    const std::lock_guard lock(mutex_);
    auto& tokens = tables[table];
    for (const auto& range : ranges) tokens.add(range);
    if (tokens.ranges().size() <= kMaxRanges) return;
    count_exceeded(Capacity::doubt_ranges);
    tokens.close_gaps(kMaxRanges / 2);
}

Task<Status> Verify::examine(SplitRun* run, std::vector<RowKey> keys, bool* is_blamed) {
    const auto& shape = run->split.shape;
    const Extent::TableName table(shape->table().keyspace, shape->table().name);
    std::map<Treatment, std::vector<RowKey>> groups;
    AWAIT_OK(run->work.await_check(shape, run->split.range));
    for (auto& key : keys) {
        const auto planned = options_.treatment_of ? options_.treatment_of(table, key.token) : options_.work.treatment;
        groups[std::min(planned, run->work.limit_of(*shape, key))].push_back(std::move(key));
    }
    for (auto& group : groups) {
        const auto treatment = group.first;
        std::vector<TokenRange> tokens;
        bool is_suspect = false;
        for (const auto& key : group.second) {
            tokens.push_back(TokenRange::of(key.token));
            is_suspect |= run->work.limit_of(*shape, key) != Treatment::overwrite;
        }
        auto& options = run->work.options;
        options.treatment = treatment == Treatment::report ? Treatment::repair : treatment;
        options.on_difference = [this, is_blamed, treatment] {
            if (treatment == Treatment::protect || std::exchange(*is_blamed, true)) return;
            if (++differing_splits_ == 1 && options_.work.on_difference) options_.work.on_difference();
        };
        const bool repairs = options_.repair == Repair::yes && treatment >= Treatment::add;
        Reconciler reconciler(run->work, repairs ? Fix::repair : Fix::report);
        const auto open_before = open_findings(run->work.report);
        const auto left_before = run->work.report.markers_left;
        auto examining = repairs ? repair_and_confirm(run, &reconciler, std::move(group.second))
                                 : reconciler.examine(shape, std::move(group.second));
        auto examined = co_await std::move(examining);
        if (open_findings(run->work.report) > open_before) {
            note(unequal_, table, tokens);
            if (treatment <= Treatment::add) shows_loss_ = true;
        }
        // A key-only row that seems to have expired may be a write that the primary has lost.
        if (is_suspect && run->work.report.markers_left > left_before) note(undecided_, table, tokens);
        CO_TRY(std::move(examined));
    }
    co_return ok();
}

/// The split counts in `differing_splits_` from its first difference until it has ended with all of them repaired.
Task<Status> Verify::verify_split(SplitRun* run) {
    bool is_blamed = false;
    auto compared = co_await compare_split(
        run, options_.repair == Repair::yes ? Fix::repair : Fix::report,
        [this, run, &is_blamed](std::vector<RowKey> keys) { return examine(run, std::move(keys), &is_blamed); });
    run->work.options.on_difference = nullptr;
    if (is_blamed && compared && run->work.report.is_clean()) --differing_splits_;
    co_return compared;
}

std::vector<ShapePtr> Verify::compare_schemas(Report& report) {
    const auto from = pair_.from.schema();
    const auto to = pair_.to.schema();
    auto problems = schema_problems(*from, *to, pair_.scope, pair_.tenant_column);
    for (const auto* table : tables_in_scope(*to, pair_.scope, pair_.tenant_column)) {
        if (from->table(table->keyspace, table->name) != nullptr) continue;
        report.skips_shadow_table = true;
    }
    std::vector<ShapePtr> shapes;
    for (const auto* table : tables_in_scope(*from, pair_.scope, pair_.tenant_column)) {
        const auto* other = to->table(table->keyspace, table->name);
        if (other == nullptr) continue;  // it is among the problems
        if (options_.scan.rows.tokens_of({table->keyspace, table->name}).empty()) continue;
        auto shape = TableShape::make(*table, *other, pair_.scope, pair_.tenant_column);
        if (shape) {
            shapes.push_back(std::move(shape).value());
        } else {
            problems.push_back(
                {{table->keyspace, table->name},
                 fmt::format("the rows of {} were not compared: {}", table->cql_name(), shape.error().what)});
        }
    }
    for (auto& [table, problem] : problems) {
        if (options_.scan.rows.tokens_of(table).empty()) continue;
        unequal_[table] = TokenSet(TokenRange());
        if (problem.empty() && report.differences > 0) continue;
        report.count_difference(DifferenceKind::schema);
        report.add_sample({"", "", "", DifferenceKind::schema}, routing::other(pair_.primary), std::move(problem));
    }
    return shapes;
}

Task<Result<Report>> Verify::run(StopSignal& stop) {
    Work work(pair_, options_.work, stop);
    work.report.sample = options_.scan.sample;
    LiveTables live(work);
    AWAIT_OK(live.await_changes());
    auto shapes = compare_schemas(work.report);
    for (const auto& shape : shapes) note_preloaded_elements(work, shape->table());
    const Extent of_schemas(std::exchange(unequal_, {}));
    Extent::Tables compared;
    for (const auto& shape : shapes) compared[{shape->table().keyspace, shape->table().name}] = TokenSet(TokenRange());
    Scan scan(work, options_.scan, Reads::both, [this](SplitRun* run) { return verify_split(run); }, &meter_);
    AWAIT_OK(scan.run(std::move(shapes)));
    const auto& read = options_.scan.rows;
    const Extent differing(std::move(unequal_));
    if (shows_loss_) work.report.undecided = Extent(std::move(undecided_)) - differing;
    const auto unequal = differing | work.report.undecided;
    work.report.unequal = work.report.unread > 0 ? read : read & (unequal | of_schemas);
    work.report.unnamed = Extent(std::move(unnamed_)) - work.report.unequal;
    if (work.report.unread == 0) work.report.schema_only = (read & of_schemas & Extent(std::move(compared))) - unequal;
    // An empty extent must mean that only views differ.
    if (!work.report.is_clean() && work.report.unequal.empty()) work.report.unequal = read;
    auto of_views = options_.work;
    of_views.on_difference = [this] {
        if (++differing_splits_ == 1 && options_.work.on_difference) options_.work.on_difference();
    };
    AWAIT_OK(check_shadow_views(pair_, std::move(of_views), options_.scan, options_.views, &stop, &work.report));
    // A switch may follow at once, and must not show a cell that the verify has ignored.
    const auto ignored_until =
        std::max<Micros>(Seconds(work.report.ignored_until), Micros(options_.interrupted_at) + kExpiryTolerance);
    if (const auto left = ignored_until - Micros(work.wall_micros()); left > Micros(0)) {
        co_await sleep(std::min<Nanos>(left, kExpiryTolerance), &stop);
        if (stop.requested()) co_return fail(Errc::cancelled, "stopped");
    }
    co_return std::move(work.report);
}

}  // namespace penumbra::sync
