#pragma once

#include <string_view>

#include "cql/language/statement.h"
#include "cql/schema/schema.h"

namespace penumbra::proxy {

/// Whether the SELECT returns nothing but the number of rows.
bool counts_rows(const cql::Statement& select);

/// The feature of a SELECT that prevents a merge of the rows of two clusters. Empty if they can be merged.
std::string_view merge_obstacle(const cql::Statement& select, const cql::Table& table, const cql::Schema& schema,
                                std::string_view tenant_column);

}  // namespace penumbra::proxy
