#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "sync/reconcile/reconciler.h"
#include "sync/scan/split.h"

namespace penumbra::sync {

/// Reads these rows again, and reports or repairs those that differ.
using Examine = std::function<Task<Status>(std::vector<RowKey> suspects)>;
/// What becomes of a row that differs only in cells that are about to expire.
enum class ExpiringRows : std::uint8_t { ignored, examined };

/// Walks the rows of both clusters side by side, by token, partition key and clustering order, and hands those that
/// differ to `examine`, some dozens at a time. Without it they go to Reconciler::examine(). A partition of which one
/// cluster cannot read everything is recorded as unread, and rows of it that only the other cluster shows are no
/// differences.
Task<Status> compare_split(SplitRun* run, Fix fix, Examine examine = nullptr,
                           ExpiringRows expiring = ExpiringRows::ignored);

}  // namespace penumbra::sync
