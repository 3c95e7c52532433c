#pragma once

#include <cstdint>

#include "base/result.h"
#include "runtime/async.h"
#include "runtime/task.h"
#include "sync/io/options.h"
#include "sync/rows/report.h"
#include "sync/scan/progress_meter.h"
#include "sync/scan/scan_options.h"

namespace penumbra::sync {

/// Deletes the rows of a scope from one cluster. Lives on the shard of the pair; only snapshot() is for any thread.
///
/// Each partition gets one tombstone at `timestamp`, so a deletion that arrives late cannot remove what is copied there
/// afterwards. The split is then read again, and rows with later timestamps are deleted one by one.
class Cleanup {
  public:
    /// Both sessions of `pair` are those of the cluster to clean, and its `primary` names that cluster.
    Cleanup(Pair pair, WorkOptions options, ScanOptions scan, std::int64_t timestamp);
    Cleanup(const Cleanup&) = delete;

    /// Once. Errc::cancelled after `stop`. The checkpoint stays valid.
    Task<Result<Report>> run(StopSignal& stop);
    Progress snapshot() const { return meter_.snapshot(); }

  private:
    const Pair pair_;
    WorkOptions options_;
    const ScanOptions scan_;
    const std::int64_t timestamp_;
    ProgressMeter meter_;
};

}  // namespace penumbra::sync
