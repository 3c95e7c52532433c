#pragma once

#include <cstddef>
#include <vector>

#include "cql/types/cell.h"
#include "cql/types/type.h"

namespace penumbra::sim {

/// The elements of a valid composite value. Keys and values of a map alternate.
std::vector<cql::Cell> split(const cql::DataType& type, BytesView value);
/// The inverse. Sorts a set or a map.
Bytes join(const cql::DataType& type, const std::vector<cql::Cell>& elements);

/// The path of a field's cell in a user type that is not frozen.
Bytes field_path(std::size_t field);

/// The element of a set, map, list or user type. `key` is the set's element, the map's key, the list's index as an
/// int, or a field_path(). Null if there is none.
cql::Cell element_at(const cql::DataType& type, const cql::Cell& value, BytesView key);

}  // namespace penumbra::sim
