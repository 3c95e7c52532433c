#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "sync/reconcile/reconciler.h"
#include "sync/scan/split.h"

namespace penumbra::sync {

/// Decides about the rows of a comparison.
struct Examiner {
    /// A row that one cluster lacks is null. `now` is in seconds.
    std::function<bool(const RowItem* primary, const RowItem* shadow, std::int64_t now)> is_suspect;
    /// Reads these rows again, and reports or repairs those that differ.
    std::function<Task<Status>(std::vector<RowKey> suspects)> examine;
};
Examiner examiner_of(Reconciler& reconciler, const ShapePtr& shape);

/// Walks the rows of both clusters side by side, by token, partition key and clustering order, and hands those that
/// differ to the examiner, some dozens at a time. A partition of which one cluster cannot read everything is recorded
/// as unread, and rows of it that only the other cluster shows are no differences.
Task<Status> compare_split(SplitRun* run, const Examiner* examiner);

}  // namespace penumbra::sync
