#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cql/types/cell.h"
#include "sim/store/catalog.h"

namespace penumbra::sim {

/// fromJson()
Result<cql::Cell> from_json(const cql::DataType& type, std::string_view json);

/// The document of an INSERT JSON, with one value for each of Table::columns.
struct JsonRow {
    std::vector<cql::Cell> values;
    std::vector<bool> is_given;
};
Result<JsonRow> row_from_json(const Table& table, std::string_view json);

/// toJson()
std::string json_of(const cql::DataType& type, const cql::Cell& value);
/// Fails for a type that json_of() spells differently from Cassandra.
Status check_json_output(const cql::DataType& type);

}  // namespace penumbra::sim
