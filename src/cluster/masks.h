#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cql/protocol/rows.h"

namespace penumbra::cluster {

/// Columns by keyspace and table.
using MaskedColumns = std::map<std::pair<std::string, std::string>, std::vector<std::string>>;

/// Which columns `user` reads as masks. `masks`: of system_schema.column_masks; `rights`: what LIST ALL PERMISSIONS OF
/// the user says, those of its roles included. Without any right nothing is masked: authorization is off then. Null:
/// the rights are unknown, so every mask counts.
Result<MaskedColumns> masked_columns(const cql::Rows& masks, const cql::Rows* rights);

}  // namespace penumbra::cluster
