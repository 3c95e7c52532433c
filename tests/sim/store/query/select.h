#pragma once

#include "sim/store/query/select_plan.h"

namespace penumbra::sim {

/// Reads one page, with the values and the paging state of `context.options`.
Result<ResultSet> run_select(const SelectPlan& plan, const Context& context);

/// `SELECT *` of one partition, without a statement.
std::vector<ResultRow> select_all(const Table& table, const PartitionKey& key, const PartitionPtr& partition,
                                  std::int64_t seconds);

}  // namespace penumbra::sim
