#pragma once

#include <memory>

#include "sync/sample/sample_context.h"

namespace penumbra::sync {

/// Compares all proven rows of one table, for all scopes. It only reads.
Task<Status> compare_table(const SampleContext* context, Extent::TableName name, std::shared_ptr<ReadBudget> budget,
                           StopSignal* stop);
/// Compares one partition, and returns whether it differs. Errc::conflict if a pending write may explain that.
Task<Result<bool>> compare_partition(const SampleContext* context, routing::ScopeId id, OwedResync partition,
                                     StopSignal* stop);

}  // namespace penumbra::sync
