#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "cql/protocol/rows.h"
#include "sync/rows/table_shape.h"

/// ScyllaDB 2026.2 shows the write time and TTL of one element of a set, map or UDT, but not of a whole collection. So
/// the elements are read first, and their times with a second SELECT.
namespace penumbra::sync {

struct ElementLookup {
    std::string text;
    std::vector<cql::Cell> values;
};

/// How many of the first `elements` one SELECT asks for.
std::size_t elements_per_lookup(std::span<CellImage* const> elements);
ElementLookup plan_element_lookup(const TableShape& shape, const RowKey& key, std::span<CellImage* const> elements);
/// Sets the value, write time and expiry of each element. One that is gone by now expires at `now_seconds`.
Status take_element_lookup(const TableShape& shape, const cql::Rows& answer, std::int64_t now_seconds,
                           std::span<CellImage* const> elements);

}  // namespace penumbra::sync
