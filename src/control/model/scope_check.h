#pragma once

#include <map>
#include <string_view>

#include "base/result.h"
#include "control/model/migration.h"
#include "cql/schema/schema.h"
#include "routing/scope.h"

/// Whether a new migration's scope means what its author thinks. Pure.
namespace penumbra::control {

/// Errc::invalid_argument: a table pattern that names nothing that could move, with what was probably meant.
Status check_patterns(const cql::Schema& schema, const routing::Scope& scope, std::string_view tenant_column);

/// Errc::conflict: a row would belong to both. A table without the tenant column has no row of a named tenant.
Status check_overlap(const cql::Schema& schema, const routing::Scope& fresh, const Migration& other,
                     std::string_view tenant_column);

using Migrations = std::map<routing::ScopeId, Migration>;

/// Where complete migrations have moved tenants out of tables that a migration of all tenants would cover, the scope
/// becomes the tables beside them, by name: copied once more, or made equal to the source, these tenants would lose
/// what they wrote since. Otherwise the scope as it is.
Result<routing::Scope> without_moved(const cql::Schema& schema, routing::Scope fresh, const Migrations& migrations,
                                     std::string_view tenant_column);

/// Whether a started migration divides the partitions of a table that `fresh` covers. The other tenants of that table
/// can only move the same way: see Scope::splits_partitions.
bool has_split_partitions(const cql::Schema& schema, const routing::Scope& fresh, const Migrations& migrations,
                          std::string_view tenant_column);

}  // namespace penumbra::control
