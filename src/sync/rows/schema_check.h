#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cql/schema/schema.h"
#include "routing/scope.h"
#include "sync/rows/extent.h"

namespace penumbra::sync {

/// The tables that hold rows of the scope: covered by it, no views, no system keyspaces, nothing that a server keeps
/// for itself, and for named tenants only those with the tenant column.
std::vector<const cql::Table*> tables_in_scope(const cql::Schema& schema, const routing::Scope& scope,
                                               const routing::TenantColumns& tenant_column);

/// The views of those tables, with the ones behind the indexes of ScyllaDB.
std::vector<const cql::Table*> views_in_scope(const cql::Schema& schema, const routing::Scope& scope,
                                              const routing::TenantColumns& tenant_column);

/// Whether indexes and views count. They may be suspended during a copy.
enum class Derived : std::uint8_t { required, ignored };

struct SchemaProblem {
    Extent::TableName table;  ///< for a function, the first table of its keyspace
    std::string text;         ///< empty if an earlier problem says it for this table too
};

/// What stops rows of the scope from being kept on both clusters, or `to` from answering as `from` does, a sentence
/// each: a keyspace, table, column, index, view or function that is missing, a column that only `to` has, another type,
/// key or lifetime. Empty: nothing does.
std::vector<SchemaProblem> schema_problems(const cql::Schema& from, const cql::Schema& to, const routing::Scope& scope,
                                           const routing::TenantColumns& tenant_column,
                                           Derived derived = Derived::required);
/// Their texts.
std::vector<std::string> check_schema(const cql::Schema& from, const cql::Schema& to, const routing::Scope& scope,
                                      const routing::TenantColumns& tenant_column, Derived derived = Derived::required);

constexpr std::string_view kSchemaRemedy =
    "`penumbra schema copy` adds what is missing, and lists what is left to do by hand";

}  // namespace penumbra::sync
