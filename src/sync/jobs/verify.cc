#include "sync/jobs/verify.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "sync/reconcile/compare.h"
#include "sync/rows/schema_check.h"
#include "sync/scan/scan.h"

namespace penumbra::sync {

namespace {

/// Repairs the rows, and then compares them as a verify without repair would.
Task<Status> repair_and_confirm(SplitRun* run, Reconciler* reconciler, Seconds tolerance, std::vector<RowKey> keys) {
    auto& report = run->work.report;
    const auto differences_before = report.differences;
    const auto repaired_before = report.repaired;
    AWAIT_OK(reconciler->examine(run->split.shape, keys));
    if (report.repaired == repaired_before) co_return ok();
    Work again(run->work.pair, run->work.options, run->work.stop);
    again.patience_for_ends = run->work.patience_for_ends;
    Reconciler confirming(again, tolerance, Fix::report);
    AWAIT_OK(confirming.examine(run->split.shape, std::move(keys)));
    run->work.patience_for_ends = again.patience_for_ends;
    const auto left = again.report.differences;
    const auto found = std::max(report.differences - differences_before, left);
    report.differences = differences_before + found;
    report.repaired = repaired_before + found - left;
    co_return ok();
}

/// The split counts in `differing` from its first difference until it has ended with all of them repaired.
Task<Status> verify_split(SplitRun* run, Repair repair, Seconds tolerance, std::atomic<std::uint64_t>* differing) {
    bool is_counted = false;
    const auto of_job = run->work.options.on_difference;
    run->work.options.on_difference = [&is_counted, &of_job, differing] {
        if (!std::exchange(is_counted, true) && ++*differing == 1 && of_job) of_job();
    };
    Reconciler reconciler(run->work, tolerance, repair == Repair::yes ? Fix::repair : Fix::report);
    auto examiner = examiner_of(reconciler, run->split.shape);
    if (repair == Repair::yes) {
        examiner.examine = [run, &reconciler, tolerance](std::vector<RowKey> keys) {
            return repair_and_confirm(run, &reconciler, tolerance, std::move(keys));
        };
    }
    auto compared = co_await compare_split(run, &examiner);
    run->work.options.on_difference = of_job;
    if (is_counted && compared && run->work.report.is_clean()) --*differing;
    co_return compared;
}

Task<Status> leave_all(const LeaveRow* leave, std::vector<RowKey> keys) {
    for (const auto& key : keys) {
        CO_TRY((*leave)(key));
    }
    co_return ok();
}

}  // namespace

Task<Status> verify_leased_split(SplitRun* run, LeaveRow leave) {
    Reconciler reconciler(run->work, VerifyOptions().expiry_tolerance, Fix::report);
    auto examiner = examiner_of(reconciler, run->split.shape);
    // The leader must also see rows with ignored cells, because it waits for their expiry.
    examiner.is_suspect = [run, is_suspect = examiner.is_suspect](auto... row) {
        return is_suspect(row...) || std::exchange(run->work.report.ignored_until, 0) > run->work.wall_seconds();
    };
    examiner.examine = [&leave](std::vector<RowKey> keys) { return leave_all(&leave, std::move(keys)); };
    auto compared = co_await compare_split(run, &examiner);
    co_return compared;
}

Verify::Verify(Pair pair, VerifyOptions options) : pair_(std::move(pair)), options_(std::move(options)) {
    options_.work.note = &note_;
}

Progress Verify::snapshot() const {
    auto progress = meter_.snapshot();
    progress.waits = note_.text();
    progress.has_differences = differing_splits_ > 0;
    return progress;
}

Task<Result<Report>> Verify::run(StopSignal& stop) {
    Work work(pair_, options_.work, stop);
    work.report.sample = options_.scan.sample;
    AWAIT_OK(work.know_schemas());
    const auto from = pair_.from.schema();
    const auto to = pair_.to.schema();
    auto problems = check_schema(*from, *to, pair_.scope, pair_.tenant_column);
    for (const auto* table : tables_in_scope(*to, pair_.scope, pair_.tenant_column)) {
        if (from->table(table->keyspace, table->name) != nullptr) continue;
        work.report.skips_shadow_table = true;
        if (options_.is_primary_unconfirmed) problems.push_back(table->cql_name() + " exists only on this cluster");
    }
    std::vector<ShapePtr> shapes;
    for (const auto* table : tables_in_scope(*from, pair_.scope, pair_.tenant_column)) {
        const auto* other = to->table(table->keyspace, table->name);
        if (other == nullptr) continue;  // it is among the problems
        auto shape = TableShape::make(*table, *other, pair_.scope, pair_.tenant_column);
        if (shape) {
            shapes.push_back(std::move(shape).value());
        } else {
            problems.push_back(
                fmt::format("the rows of {} were not compared: {}", table->cql_name(), shape.error().what));
        }
    }
    for (auto& problem : problems) {
        work.report.count_difference(DifferenceKind::schema);
        Difference sample;
        sample.kind = DifferenceKind::schema;
        (pair_.primary == routing::Side::source ? sample.target : sample.source) = std::move(problem);
        work.report.add_sample(std::move(sample));
    }

    const auto handler = [this](SplitRun* run) {
        return verify_split(run, options_.repair, options_.expiry_tolerance, &differing_splits_);
    };
    Scan scan(work, options_.scan, Reads::both, handler, &meter_);
    AWAIT_OK(scan.run(std::move(shapes)));
    // A switch may follow at once, and must not show a cell that the verify has ignored.
    const auto left = Seconds(work.report.ignored_until) - Micros(work.wall_micros());
    if (left > Micros(0)) co_await sleep(std::min<Nanos>(left, options_.expiry_tolerance), &stop);
    co_return std::move(work.report);
}

}  // namespace penumbra::sync
