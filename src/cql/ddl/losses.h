#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cql/ddl/dialect.h"
#include "cql/language/statement.h"
#include "cql/schema/schema.h"

namespace penumbra::cql::ddl {

/// Something that a table has on one cluster and lacks on the other, while its rows fit into both.
struct Loss {
    /// Every kind but `other` requires the operator's consent.
    enum class Kind : std::uint8_t { masks, encryption, row_ttl, constraints, options, other };
    Kind kind = Kind::other;
    std::string what;  ///< with its consequence, and without the table's name
};

/// The masks, encryption and per-row TTL of `table` that `twin` lacks.
std::vector<Loss> lost_protections(const Table& table, const Table& twin);

/// The constraints of `table`, and its options and extensions that Penumbra does not know, which `twin` lacks or has in
/// another way. An option does not count while it has its value in `defaults`.
std::vector<Loss> lost_options(const Table& table, const Table& twin, const OptionValues& defaults = {});
/// The same for the options of a keyspace.
std::vector<Loss> lost_options(const OptionValues& options, const OptionValues& twin,
                               const OptionValues& defaults = {});

/// All of those, and every other option, trigger and kind of index that `to` lacks or has in another way. If `to`
/// lacks the table, only what no statement of missing_statements() mentions.
std::vector<Loss> losses_of(const Table& table, const Schema& from, const SchemaPtr& to, const Dialect& dialect);

/// The ALTER that gives a new table or view on `to` the options that the defaults of `from` have given `table`. Empty
/// if losses_of() would find no difference that it can mend. `create` has made both, and its own options stay.
std::string default_options_statement(const Statement& create, const Table& table, const Schema& from,
                                      const SchemaPtr& to, const Dialect& dialect);

}  // namespace penumbra::cql::ddl
