#pragma once

#include "sync/reconcile/row_comparer.h"

namespace penumbra::sync {

/// Whether the caller compares the row again. If not, a list that stays different counts as Report::unknown_fate.
enum class LastLook : std::uint8_t { by_caller, none };

/// Whether the shadow, as it was read, has the same list.
bool has_equal(const TableShape& shape, const Suspect& suspect, const WholeImage& whole);
/// Requires a hold. Makes one list equal; either image may be null.
Task<Status> repair_list(RowComparer* rows, ShapePtr shape, Suspect* suspect, const WholeImage* primary,
                         const WholeImage* shadow, LastLook last_look = LastLook::by_caller);
/// Requires a hold. Writes the primary's lists of these neighbouring rows where the shadow has others.
Task<Status> copy_lists(RowComparer* rows, ShapePtr shape, Suspects suspects);

}  // namespace penumbra::sync
