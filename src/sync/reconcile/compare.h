#pragma once

#include "sync/io/row_stream.h"
#include "sync/reconcile/equalizer.h"
#include "sync/reconcile/work.h"
#include "sync/rows/report.h"

namespace penumbra::sync {

/// Walks the rows of both clusters side by side, by token, partition key and clustering order, and hands those that
/// differ to the equalizer, some dozens at a time. Holds one page of each. A partition of which one cluster cannot read
/// everything is told in `unread`, and rows of it that only the other one shows are no differences.
Task<Status> compare_streams(Work* work, Equalizer* equalizer, ShapePtr shape, RowStream primary, RowStream shadow,
                             DiffLimits tolerance, Pace* pace, ProgressMeter* meter,
                             std::vector<Work::Unread>* unread);

}  // namespace penumbra::sync
