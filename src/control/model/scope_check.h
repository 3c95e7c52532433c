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
Status check_patterns(const cql::Schema& schema, const routing::Scope& scope,
                      const routing::TenantColumns& tenant_column);

/// Errc::conflict: a row would belong to both. A table without the tenant column has no row of a named tenant.
Status check_overlap(const cql::Schema& schema, const routing::Scope& fresh, const Migration& other,
                     const routing::TenantColumns& tenant_column);

using Migrations = std::map<routing::ScopeId, Migration>;

/// Whether a migration of whole tables covers a table in which a migration of named tenants could have rows.
bool shares_tables_with_tenants(const cql::Schema& schema, const Migration& migration, const Migrations& migrations,
                                const routing::TenantColumns& tenant_column);

/// A migration of named tenants that gets its rows in `tables` if a migration of whole tables gives them up.
struct NextOwner {
    const Migration* migration;
    std::vector<const cql::Table*> tables;
};
std::vector<NextOwner> next_owners(const cql::Schema& schema, const Migration& migration, const Migrations& migrations,
                                   const routing::TenantColumns& tenant_column);

/// Errc::conflict if the migration must keep its rows, because another owner would serve them from the wrong cluster.
Status check_release(const cql::Schema& schema, const Migration& migration, const Migrations& migrations,
                     const routing::TenantColumns& tenant_column);

/// Whether a scope of all tenants has a table out of which a complete migration has moved tenants. It is a rest then.
bool follows_complete_tenants(const cql::Schema& schema, const routing::Scope& fresh, const Migrations& migrations,
                              const routing::TenantColumns& tenant_column);

/// Errc::conflict if other rules would move rows into or out of a migration that has begun, or into two migrations.
Status check_rule_change(const cql::Schema& schema, const routing::TenantColumns& before,
                         const routing::TenantColumns& after, const Migrations& migrations);

/// Whether a started migration divides the partitions of a table that `fresh` covers. The other tenants of that table
/// can only move the same way: see Scope::splits_partitions.
bool has_split_partitions(const cql::Schema& schema, const routing::Scope& fresh, const Migrations& migrations,
                          const routing::TenantColumns& tenant_column);

}  // namespace penumbra::control
