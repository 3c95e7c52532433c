#pragma once

#include <string>
#include <vector>

#include "cql/schema/schema.h"

namespace penumbra::cql::ddl {

/// A sentence for each column that both tables index, but with another class, analyzer or similarity, so that a search
/// may find other rows. Names and tuning do not count. An index that Penumbra has suspended is not compared.
std::vector<std::string> index_mismatches(const Table& table, const Table& twin);

}  // namespace penumbra::cql::ddl
