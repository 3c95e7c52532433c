#pragma once

#include <optional>
#include <string_view>

#include "cql/language/statement.h"

namespace penumbra::proxy {

/// The column that names the object of a row in this table of system_schema. It is empty for the tables about
/// keyspaces. Nothing for a table that Penumbra does not know.
std::optional<std::string_view> object_column_of(std::string_view table);

/// Whether this SELECT of system_schema returns plain columns, so that rows of two clusters can be put together.
bool is_plain_schema_select(const cql::Statement& select);

}  // namespace penumbra::proxy
