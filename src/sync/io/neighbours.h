#pragma once

#include <optional>
#include <vector>

#include "sync/io/requester.h"
#include "sync/rows/table_shape.h"

namespace penumbra::sync {

/// read_row() for all_succeed().
Task<Status> read_alone(ShapePtr shape, Requester* from, ElementTimes times, const RowKey* key,
                        std::optional<cql::Consistency> level, std::optional<RowImage>* into);

/// Rows as they are now, nothing where the cluster has none: what read_row() says of each, by few requests where they
/// stand beside one another, as those of a page do. `keys`: in the table's order. Should many other rows stand between
/// them after all, or their tombstones, each is read by itself. `level`: if not as the run reads.
Task<Result<std::vector<std::optional<RowImage>>>> read_neighbours(ShapePtr shape, Requester* from, ElementTimes times,
                                                                   std::vector<RowKey> keys,
                                                                   std::optional<cql::Consistency> level = {});

}  // namespace penumbra::sync
