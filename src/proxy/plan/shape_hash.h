#pragma once

#include <cstdint>
#include <string_view>

#include "cql/language/statement.h"

namespace penumbra::proxy {

/// Equal for statements that differ only in their values and in the lengths of their lists. `statement` is no batch.
/// `keyspace` is that of its table. It allocates nothing.
std::uint64_t shape_hash(const cql::Statement& statement, std::string_view keyspace);

}  // namespace penumbra::proxy
