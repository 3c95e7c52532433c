#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/session.h"
#include "cql/types/uuid.h"
#include "runtime/task.h"

namespace penumbra::sync {

/// In milliseconds. A client's TRUNCATE empties one cluster after the other within this time.
inline constexpr std::int64_t kOneTruncate = 60'000;

/// Runs a SELECT on one node.
using SelectOnNode = std::function<Task<Result<cql::Rows>>(std::string text, std::vector<cql::Cell> values)>;

/// When the table was last truncated, in milliseconds. Empty if it never was, or does not exist.
Task<Result<std::optional<std::int64_t>>> last_truncation(SelectOnNode select, bool is_scylla, std::string keyspace,
                                                          std::string table);

/// The same for all tables with one read, by their ids.
using Truncations = std::map<cql::Uuid, std::int64_t>;
Task<Result<Truncations>> last_truncations(SelectOnNode select, bool is_scylla);

}  // namespace penumbra::sync
