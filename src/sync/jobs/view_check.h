#pragma once

#include <functional>
#include <utility>

#include "sync/io/options.h"
#include "sync/rows/report.h"
#include "sync/scan/scan_options.h"

namespace penumbra::sync {

/// Which views of the shadow a verify reads.
struct WantedViews {
    bool are_all = false;  ///< without those behind the indexes of ScyllaDB
    /// Rows that nodes of the shadow may have lost. A table stands for its views and indexes too.
    Extent lost = {};
};

/// The last part of a verify, which reads the shadow's views. A row of a view is wrong if it matches neither the
/// shadow's table nor the primary's view. Nothing is written: CQL cannot write to a view. The check has no checkpoint.
///
/// It adds the wrong rows to `report` as differences, and sets Report::wrong_views. It calls
/// WorkOptions::on_difference once for each such view, on any background shard.
Task<Status> check_shadow_views(Pair pair, WorkOptions options, ScanOptions scan, WantedViews wanted, StopSignal* stop,
                                Report* report);

}  // namespace penumbra::sync
