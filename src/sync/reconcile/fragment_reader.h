#pragma once

#include <vector>

#include "sync/reconcile/element_expiry.h"

namespace penumbra::sync {

/// Whether MUTATION_FRAGMENTS exists on this cluster and is safe for this table.
bool shows_fragments(const cql::SchemaPtr& schema, const cql::Table& table);

/// Sets the write time and expiry of collection elements from the fragments of a local quorum of the primary's
/// replicas. The read that returned `rows` has left them on a quorum, so one of those replicas has the newest cell.
///
/// It also sets the markers of key-only rows. A fragment shows a marker that has expired like a permanent one. So a
/// marker that seems to outlive the row's cells is undated.
///
/// `rows` must be in the table's order. All elements are undated if the server refuses the statement or answers in an
/// unknown format.
Task<Result<UndatedRows>> date_by_fragments(Work* work, ShapePtr shape, std::vector<RowRef> rows);

}  // namespace penumbra::sync
