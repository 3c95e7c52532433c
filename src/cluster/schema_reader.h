#pragma once

#include <string>

#include "cluster/masks.h"
#include "cluster/session.h"
#include "cql/names/keyspace_map.h"
#include "cql/schema/schema.h"

namespace penumbra::cluster {

/// Rows of system_schema that not every server has.
struct FurtherSchemaRows {
    cql::Rows indexes, functions, aggregates, dropped_columns;
    cql::Rows triggers, column_masks;
    cql::Rows scylla_keyspaces, scylla_tables;
    cql::Features features;
    MaskedColumns masked;  ///< for the user `reader`
    std::string reader;
    std::string rights_error;          ///< see cql::Table
    cql::KeyspaceMapPtr keyspace_map;  ///< that has renamed the rows, or null
};

/// Sets Table::unreadable, unless it is set. `part` is such as "the column v".
void mark_unreadable(cql::Table& table, std::string_view part, const Error& why);

/// Puts a Schema together from the rows of system_schema. A definition that cannot be read is marked, and fails
/// nothing: see cql::Table::unreadable. `lacks_type` is set if one names a type that the rows lack.
Result<cql::SchemaPtr> build_schema(const cql::Rows& keyspaces, const cql::Rows& tables, const cql::Rows& columns,
                                    const cql::Rows& types, const cql::Rows& views,
                                    const FurtherSchemaRows& further = {}, bool* lacks_type = nullptr);

}  // namespace penumbra::cluster
