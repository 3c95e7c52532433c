#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "base/log.h"
#include "control/model/migration.h"
#include "routing/router.h"
#include "routing/schema_combiner.h"

namespace penumbra::control {

/// Builds the successive routers of one process. It keeps the ScopeMap across a switch and extends it for a new
/// migration. Only another schema, an edit or a deletion resolves all tenants again.
class RouterBuilder {
  public:
    struct Input {
        routing::Epoch epoch{0};
        routing::Phase default_phase = routing::Phase::source_only;
        routing::TenantColumns tenant_column;
        std::vector<const Migration*> migrations = {};  ///< ordered by id
        /// Gets the phases of the migrations. May be empty.
        std::function<routing::Availability(const routing::PhaseSet&)> availability = {};
        std::function<cql::SchemaPtr(routing::Side)> schema = {};  ///< null while unknown
        routing::Closures closures = {};
        routing::OwnershipPtr ownership = nullptr;
    };

    routing::RouterPtr build(const Input& input);
    /// The last router with one migration switched or appended. It ignores `input.migrations`. Null if the change
    /// requires build().
    routing::RouterPtr amend(const Input& input, const Migration& migration);

  private:
    /// A migration of `scopes_`. Its scope can differ only under another epoch.
    struct Mapped {
        routing::ScopeId id;
        routing::Epoch epoch;
        routing::Scope scope;
    };

    /// Whether the mapped migrations are the first of these, with unchanged scopes.
    bool is_prefix_of(std::span<const Migration* const> migrations);
    /// `scope` returns the scope at a position in `routes`. The first `unchanged` ones are those of `mapped_`.
    routing::SchemaCombiner::Combined schema_of(const Input& input, const routing::Availability& availability,
                                                std::span<const routing::MigrationRoute> routes,
                                                std::function<const routing::Scope&(std::size_t)> scope,
                                                std::size_t unchanged);
    void map_scopes(const Input& input, cql::SchemaPtr schema, std::size_t unchanged);
    void extend(routing::ScopeMap scopes, std::span<const Migration* const> migrations);

    routing::SchemaCombiner schemas_;
    routing::ScopeMapPtr scopes_;
    std::vector<Mapped> mapped_;
    std::vector<routing::MigrationRoute> routes_;  ///< as `mapped_`
    Log log_{"control"};
};

}  // namespace penumbra::control
