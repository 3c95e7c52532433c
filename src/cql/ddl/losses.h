#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cql/ddl/dialect.h"
#include "cql/schema/schema.h"

namespace penumbra::cql::ddl {

/// Something that a table has on one cluster and lacks on the other, while its rows fit into both.
struct Loss {
    /// Every kind but `other` requires the operator's consent.
    enum class Kind : std::uint8_t { masks, encryption, row_ttl, other };
    Kind kind = Kind::other;
    std::string what;  ///< with its consequence, and without the table's name
};

/// The masks, encryption and per-row TTL of `table` that `twin` lacks.
std::vector<Loss> lost_protections(const Table& table, const Table& twin);

/// Those, and every other option, extension, trigger and kind of index that `to` lacks or has in another way. If `to`
/// lacks the table, only what no statement of missing_statements() mentions.
std::vector<Loss> losses_of(const Table& table, const Schema& from, const Schema& to, const Dialect& dialect);

}  // namespace penumbra::cql::ddl
