#pragma once

#include "sync/reconcile/row_comparer.h"

namespace penumbra::sync {

/// Requires a hold, under which both clusters were read. Adds the difference to the shadow's counters, and deletes
/// those that the primary lacks. An update with an unknown outcome counts in Report::unknown_fate.
Task<Status> repair_counters(Work* work, ShapePtr shape, const Suspect* suspect);

}  // namespace penumbra::sync
