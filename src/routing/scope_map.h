#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cql/schema/schema.h"
#include "routing/scope.h"
#include "routing/tenant_table.h"

namespace penumbra::routing {

/// Which migration each row of a schema belongs to. It has no phases, so routers share it across switches.
///
/// Its size is tenants plus tables, not their product. All tables with one type of tenant column share a TenantTable.
/// Migrations that cover the same tables share a *selector*, and a table has one bit for each selector.
/// Migrations are numbered in the order of add().
class ScopeMap {
  public:
    struct Table {
        const cql::Table* table = nullptr;
        const cql::Table* base = nullptr;  ///< a view is routed like its base table
        const cql::ColumnDef* tenant_column = nullptr;
        std::string separator = {};   ///< see TenantKey
        std::size_t tenant_type = 0;  ///< requires a tenant column
        std::vector<bool> selectors = {};
        std::vector<bool> claims = {};  ///< by selector: it takes named tenants, or would with another tenant key
        bool has_named_tenants = false;
        std::optional<std::uint32_t> whole = std::nullopt;  ///< the migration that takes all other rows
    };

    /// Without a schema no table is known. An empty `tenant_column` allows no named tenants.
    ScopeMap(cql::SchemaPtr schema, TenantColumns tenant_column);

    /// A tenant that is no value of a table's tenant column has no rows there. `warnings` names it, and may be null.
    void add(std::string_view name, const Scope& scope, std::vector<std::string>* warnings);

    const cql::SchemaPtr& schema() const { return schema_; }
    const TenantColumns& tenant_column() const { return tenant_column_; }
    /// All but system tables.
    const std::vector<Table>& tables() const { return tables_; }
    /// The position in tables().
    std::optional<std::size_t> find(std::string_view keyspace, std::string_view name) const;
    const TenantTable& tenants(const Table& table) const { return types_[table.tenant_type].tenants; }
    /// By migration.
    const std::vector<std::uint32_t>& selectors() const { return selector_of_; }
    std::size_t selector_count() const { return selectors_.size(); }
    /// The patterns and flags of a migration's scope. Of its tenants, only Scope::all_tenants() is valid.
    const Scope& outline(std::size_t migration) const { return *outlines_[selector_of_[migration]]; }

  private:
    struct TenantType {
        cql::TypePtr type;
        TenantTable tenants = {};
    };

    /// `fits`, by tenant type: whether any tenant of the scope is a value of it.
    std::uint32_t selector_for(const Scope& scope, const std::vector<bool>& fits);
    void warn(std::string_view name, const Scope& scope, std::size_t type, std::string_view tenant, const Error& why,
              std::vector<std::string>& warnings) const;

    cql::SchemaPtr schema_;
    TenantColumns tenant_column_;
    std::vector<Table> tables_;  ///< sorted by the address of `table`
    std::vector<TenantType> types_;
    std::map<std::string, std::uint32_t> selectors_;
    std::vector<std::uint32_t> selector_of_;
    std::vector<std::shared_ptr<const Scope>> outlines_;  ///< by selector
};
using ScopeMapPtr = std::shared_ptr<const ScopeMap>;

}  // namespace penumbra::routing
