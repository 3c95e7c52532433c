#pragma once

#include "sim/store/data/replica.h"
#include "sim/store/query/context.h"

namespace penumbra::sim {

/// Derives the rows of a materialized view from its base table, so a view never differs from its base. A view that is
/// not built yet has only the rows with a timestamp after its creation.
Result<Replica> view_rows(const Table& view, const Context& context);

}  // namespace penumbra::sim
