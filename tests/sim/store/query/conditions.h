#pragma once

#include <optional>
#include <span>

#include "sim/store/query/write_plan.h"
#include "sim/store/result_set.h"

namespace penumbra::sim {

/// One statement of a conditional write, with the row that it names.
struct ConditionalPart {
    const WritePlan* plan;
    Scope scope;
    std::optional<Clustering> row;  ///< nothing: the static row, or a range
};

enum class InBatch : std::uint8_t { no, yes };

/// Reads the partition and returns Cassandra's answer: `[applied]`, and the current values if a condition failed.
Result<ResultSet> check_conditions(std::span<const ConditionalPart> parts, const PartitionKey& key, InBatch in_batch);

}  // namespace penumbra::sim
