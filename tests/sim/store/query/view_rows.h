#pragma once

#include "sim/store/data/replica.h"
#include "sim/store/query/context.h"

namespace penumbra::sim {

/// Derives the rows of a materialized view from its base table, so no replica has a view of its own. A view that is
/// not built yet has only the rows with a timestamp after its creation. See also Context::views_lost_at.
Result<Replica> view_rows(const Table& view, const Context& context);

}  // namespace penumbra::sim
