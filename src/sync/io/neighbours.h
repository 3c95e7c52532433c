#pragma once

#include <optional>
#include <vector>

#include "sync/io/requester.h"
#include "sync/rows/table_shape.h"

namespace penumbra::sync {

/// Whether the wanted rows of a table are most of its rows.
enum class Density : std::uint8_t { dense, sparse };

/// Rows as they are now, nothing where the cluster has none: what read_row() says of each, by few requests where they
/// stand beside one another, as those of a page do. `keys`: in the table's order. Should many other rows stand between
/// them after all, or their tombstones, or a megabyte, each is read by itself. `level`: if not as the run reads.
///
/// With a `density`, one request also reads rows of several partitions. The first that finds too many other rows sets
/// it to `sparse`, and later calls read each row by its key.
Task<Result<std::vector<std::optional<RowImage>>>> read_neighbours(ShapePtr shape, Requester* from,
                                                                   std::vector<RowKey> keys,
                                                                   std::optional<cql::Consistency> level = {},
                                                                   Density* density = nullptr);

}  // namespace penumbra::sync
