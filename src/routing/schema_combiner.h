#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "routing/borrowed_schema.h"
#include "routing/router.h"

namespace penumbra::routing {

/// Makes the schema of successive routers. It is that of the metadata side, but a table comes from the other cluster if
/// a migration with that primary moves it, and either moves all its tenants or the metadata side lacks it.
/// A cluster with a pending change of a table does not serve it, so the definition comes from the cluster that does.
///
/// A table that only the metadata side has stays, because an unknown table would take the default route.
/// The schemas are compared once for each pair, and a result keeps its address while it is valid.
class SchemaCombiner {
  public:
    struct Input {
        Side metadata_side = Side::source;
        cql::SchemaPtr metadata, other;  ///< null while unknown
        TenantColumns tenant_column;
        std::span<const MigrationRoute> routes;
        std::function<const Scope&(std::size_t)> scope;  ///< by position in `routes`
        std::size_t unchanged = 0;                       ///< so many leading scopes are those of the last call
        std::span<const ClosedTable> closed = {};
    };
    struct Combined {
        cql::SchemaPtr schema;
        BorrowedSchemaPtr borrowed = nullptr;  ///< null if `schema` is that of one cluster
    };

    Combined combine(const Input& input);

  private:
    enum class Standing : std::uint8_t { irrelevant, other_is_primary, complete };

    void compare(const Input& input);
    /// These two return false if nothing has changed that the result depends on.
    bool follow_closures(const Input& input);
    bool follow_migrations(const Input& input);
    Side author_of(const cql::Table& table, const Router& router) const;
    BorrowedSchema choose(const Input& input) const;

    cql::SchemaPtr metadata_, other_;
    TenantColumns tenant_column_;
    cql::SchemaPtr differing_;                              ///< the other cluster's tables that differ, without views
    std::set<std::string> differing_keyspaces_;             ///< missing, or with other types or functions
    std::set<std::pair<Side, const cql::Table*>> lagging_;  ///< of `differing_`: the cluster does not serve it
    bool depends_on_tenants_ = false;                       ///< a migration of named tenants can change the result
    std::shared_ptr<ScopeMap> scopes_;                      ///< of `differing_`
    std::vector<bool> is_whole_;                            ///< by migration of `scopes_`
    std::vector<Standing> standings_;                       ///< the same
    Combined combined_;
};

}  // namespace penumbra::routing
