#pragma once

#include <optional>
#include <span>
#include <vector>

#include "sim/store/query/write_plan.h"
#include "sim/store/result_set.h"

namespace penumbra::sim {

struct BoundWrite {
    const WritePlan* plan;
    std::span<const cql::CellView> values;
};

/// One write, or the writes of a batch.
struct WriteRequest {
    std::vector<BoundWrite> writes = {};
    std::optional<cql::BatchKind> batch = {};
    const Expression* batch_timestamp = nullptr;  ///< its markers refer to the values of the request

    bool is_conditional() const;
};

struct WriteOutcome {
    ResultSet result;
    std::vector<Mutation> mutations;  ///< one for each partition; none if a condition failed
};

/// Refuses the combinations of writes that a batch may not have.
Status check_batch(const WriteRequest& request);

/// Checks the conditions and computes the mutations. The caller applies them.
Result<WriteOutcome> run_write(const WriteRequest& request, const Context& context);

}  // namespace penumbra::sim
