#pragma once

#include <optional>
#include <string>
#include <vector>

#include "sim/store/query/relations.h"
#include "sim/store/result_set.h"

namespace penumbra::sim {

/// A SELECT that Cassandra would prepare.
struct SelectPlan {
    TablePtr table;
    std::vector<Expression> selectors;
    std::vector<ResultColumn> columns;
    Where where;
    std::optional<Expression> limit;
    std::optional<Expression> per_partition_limit;
    std::string index;  ///< the secondary index that serves it, if any
    bool distinct = false;
    bool json = false;  ///< all selectors become one JSON object
    bool aggregates = false;
    std::size_t group_size = 0;  ///< the number of key columns that GROUP BY compares
    bool reversed = false;
    /// The columns of ORDER BY, if it has to sort the rows of several partitions.
    std::vector<std::size_t> sort_by;
};

Result<SelectPlan> plan_select(const cql::Statement& select, TermCompiler& compiler);

}  // namespace penumbra::sim
