#pragma once

#include "sim/store/data/replica.h"

namespace penumbra::sim {

/// A table of system_schema or system_virtual_schema.
bool describes_schema(const Table& table);
/// The rows of such a table.
Replica schema_rows(const Table& table, const Catalog& catalog);

}  // namespace penumbra::sim
