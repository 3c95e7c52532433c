#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "proxy/plan/plan.h"

namespace penumbra::proxy {

/// How a statement may leave rows without cells and without a marker of their own: see sync::CellRemovals.
struct CellRemoval {
    /// The columns of the primary key. Empty if the text does not name the rows, or they do not tell their scope.
    std::vector<ValueList> key;
    std::size_t partition_columns = 0;
    bool removes_always = false;
    std::optional<ValueSource> ttl;
    std::int32_t default_ttl = 0;

    /// False if only a bound null removes a cell.
    bool is_possible() const { return removes_always || ttl || default_ttl > 0; }
    /// The least time until a row may be without cells. Nothing if these values remove none.
    std::optional<std::int32_t> seconds_until(const cql::ValuesView& values) const;
};

/// Null if the statement cannot do that.
std::shared_ptr<const CellRemoval> cell_removal_of(const cql::Statement& statement, const cql::Table& table,
                                                   const PlanPart& part, const ValueFinder& finder);

}  // namespace penumbra::proxy
