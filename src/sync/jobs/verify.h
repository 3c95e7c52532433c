#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <vector>

#include "base/result.h"
#include "runtime/async.h"
#include "runtime/task.h"
#include "sync/io/options.h"
#include "sync/jobs/view_check.h"
#include "sync/rows/report.h"
#include "sync/rows/treatment.h"
#include "sync/scan/progress_meter.h"
#include "sync/scan/scan_options.h"

namespace penumbra::sync {

enum class Repair : std::uint8_t { no, yes };

struct VerifyOptions {
    WorkOptions work;
    ScanOptions scan;
    Repair repair = Repair::no;
    /// Any background shard. If empty, each partition gets WorkOptions::treatment. The LossGuard may lower either. With
    /// Repair::no nothing is changed in any case.
    TreatmentOf treatment_of;
    /// When the verify that this one resumes was stopped or failed, in microseconds. It has not waited for its
    /// expiries.
    std::int64_t interrupted_at = 0;
    WantedViews views = {};
};

/// A member's part of a verify: the first comparison of one split. It leaves the rows that may differ.
Task<Status> verify_leased_split(SplitRun* run, LeaveRow leave);

/// Compares a scope on both clusters: each cell's value, write time and expiry. What differs is looked at again,
/// without requests in between, before it counts. With repair the shadow is then made equal, and a row counts as
/// repaired once it was read again. Lives on the shard of the pair; only snapshot() is for any thread.
class Verify {
  public:
    Verify(Pair pair, VerifyOptions options);
    Verify(const Verify&) = delete;

    /// Once. Missing tables and columns are differences, not failures. Errc::cancelled after `stop`.
    Task<Result<Report>> run(StopSignal& stop);
    Progress snapshot() const;

  private:
    /// Counts the schemas' differences in the report. Returns the tables that can be compared.
    std::vector<ShapePtr> compare_schemas(Report& report);
    /// These three run on the split's shard.
    Task<Status> verify_split(SplitRun* run);
    Task<Status> examine(SplitRun* run, std::vector<RowKey> keys, bool* is_blamed);
    void note(Extent::Tables& tables, const Extent::TableName& table, const std::vector<TokenRange>& ranges);

    const Pair pair_;
    VerifyOptions options_;
    ProgressMeter meter_;
    std::atomic<std::uint64_t> differing_splits_{0};
    std::mutex mutex_;  ///< guards the rest
    Extent::Tables unequal_;
    /// Rows of a suspect primary whose differences a pending write or an expiry may explain. They count if other rows
    /// show a loss.
    Extent::Tables undecided_;
    Extent::Tables unnamed_;  ///< see Report::unnamed
    std::atomic<bool> shows_loss_{false};
};

}  // namespace penumbra::sync
