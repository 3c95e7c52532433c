#pragma once

#include <compare>
#include <string>

#include "sync/rows/token_range.h"

namespace penumbra::control {

/// One stored fact about a job's progress. CheckpointRows defines the meaning of its columns.
struct CheckpointRow {
    std::string keyspace;
    std::string table;
    sync::TokenRange range;
    std::string tenant;
    auto operator<=>(const CheckpointRow&) const = default;
};

}  // namespace penumbra::control
