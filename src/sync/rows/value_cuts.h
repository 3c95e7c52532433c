#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "cql/types/type.h"

namespace penumbra::sync {

/// Values that cut what lies between two others into pieces of about one size by their numbers, times or first
/// characters: ascending, each above `low` and below `high`. A bound that is missing is the type's own. None where
/// there is no room, and for types that have no such measure (decimals, addresses, tuples). Pure.
std::vector<Bytes> cut_between(const cql::DataType& type, const std::optional<Bytes>& low,
                               const std::optional<Bytes>& high, std::size_t pieces);

/// Whether no value lies between the two: `high` is the whole number after `low`, or the first of all if there is none.
bool adjacent(const cql::DataType& type, const std::optional<Bytes>& low, const Bytes& high);

}  // namespace penumbra::sync
