#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cql/language/statement.h"
#include "cql/schema/schema.h"

namespace penumbra::cql::ddl {

/// Whether a schema is as a statement wants it, as far as names tell.
enum class Effect : std::uint8_t {
    there,        ///< what it creates is there, what it drops is not
    missing,      ///< the other way round
    cannot_tell,  ///< it changes options, or something that a Schema does not hold
};

/// `keyspace`: what completes the statement's names, empty if nothing.
Effect effect_of(const Statement& statement, std::string_view keyspace, const Schema& schema);

/// The index that a CREATE INDEX or a DROP INDEX is about. Null if the schema lacks it.
const Index* index_of(const Statement& statement, std::string_view keyspace, const Schema& schema);

/// Whether rows or values are gone once it was carried out: DROP of a keyspace, table, column or type, and TRUNCATE.
bool removes_data(const Statement& statement);

/// Whether it drops or renames a column, or renames a field of a type. An older write may then be refused, or find
/// another column or field under that name.
bool removes_names(const Statement& statement);

/// Whether rows cannot be kept equal where one cluster refused it: it makes, changes or drops a keyspace, a table, its
/// columns or a type. The rest (indexes, views, functions, options) a comparison of the schemas finds.
bool is_kept(const Statement& statement);

/// The columns that an ALTER TABLE names behind ADD or DROP.
std::vector<std::string> altered_columns(const Statement& statement);

/// The old and the new names in an ALTER TABLE .. RENAME.
std::vector<std::pair<std::string, std::string>> renamed_columns(const Statement& statement);

/// CREATE .. IF NOT EXISTS and DROP .. IF EXISTS of what is so already.
bool changes_nothing(const Statement& statement, std::string_view keyspace, const Schema& schema);

}  // namespace penumbra::cql::ddl
