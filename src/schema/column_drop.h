#pragma once

#include <set>
#include <string>

#include "cql/schema/schema.h"
#include "schema/owed_schema.h"

namespace penumbra::schema {

/// A pending ALTER TABLE .. DROP, as a cluster gets it late.
struct ColumnDrop {
    std::string text;  ///< empty if no column has to go
    /// A column comes back, so the statement has the time of the primary's DROP and later values survive.
    bool is_dated = false;
};

/// A column that the primary has again is dropped only if it is in `added_later`. Otherwise a resync removes its old
/// values, which works only for rows whose authority is the primary.
ColumnDrop plan_column_drop(const OwedSchemaChange& change, const cql::Schema& primary, const cql::Schema& there,
                            const std::set<std::string>& added_later);

}  // namespace penumbra::schema
