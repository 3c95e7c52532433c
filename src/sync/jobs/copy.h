#pragma once

#include "base/result.h"
#include "runtime/async.h"
#include "runtime/task.h"
#include "sync/io/options.h"
#include "sync/rows/report.h"
#include "sync/scan/progress_meter.h"
#include "sync/scan/scan_options.h"

namespace penumbra::sync {

/// A member's part of a copy: the cells of one split. It leaves the rows with lists.
Task<Status> copy_leased_split(SplitRun* run, LeaveRow leave);

/// Brings everything of a scope from the primary to the shadow, with original write times and what is left of each TTL,
/// while clients write. Start it once every write of the scope is shadowed: what is older it finds, what is newer wins.
/// Running it again does no harm. Lives on the shard of the pair; only snapshot() is for any thread.
class Copy {
  public:
    Copy(Pair pair, WorkOptions options, ScanOptions scan = {});
    Copy(const Copy&) = delete;

    /// Once. Errc::conflict names what check_schema() found; Errc::cancelled after `stop`. The checkpoint stays valid
    /// either way.
    Task<Result<Report>> run(StopSignal& stop);
    Progress snapshot() const { return meter_.snapshot(); }

  private:
    const Pair pair_;
    WorkOptions options_;
    const ScanOptions scan_;
    ProgressMeter meter_;
};

}  // namespace penumbra::sync
