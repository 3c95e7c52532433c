#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cql/schema/schema.h"
#include "routing/scope.h"

namespace penumbra::control {

/// What a scope means for the tables that are there today. Views follow their tables and are not named.
struct ScopeTables {
    struct Left {
        std::string table;
        std::string why;
    };
    std::vector<std::string> moved;  ///< keyspace.table
    std::vector<Left> left;
};

ScopeTables tables_of(const cql::Schema& schema, const routing::Scope& scope, std::string_view tenant_column);

}  // namespace penumbra::control
