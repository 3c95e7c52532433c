#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "base/strong.h"
#include "cql/schema/schema.h"
#include "routing/phase.h"
#include "routing/route.h"
#include "routing/scope.h"
#include "routing/tenant_table.h"

namespace penumbra::routing {

/// One migration as the router sees it.
struct ScopeRoute {
    ScopeId id;
    std::string name;
    Phase phase = Phase::source_only;
    Scope scope;
    bool has_failed_over = false;
};

/// How the requests for one table find their route.
class TableRoutes {
  public:
    /// Column that holds the tenant; null when the table has none.
    const cql::ColumnDef* tenant_column() const { return tenant_column_ ? &*tenant_column_ : nullptr; }
    /// Route of rows of this tenant (the column's bytes).
    const Route& of_tenant(BytesView tenant) const {
        const auto* found = by_tenant_.find(tenant);
        return found ? *found : others_;
    }
    /// Route of the rows whose tenant no migration names.
    const Route& others() const { return others_; }
    /// False if all rows have the route others().
    bool depends_on_tenant() const { return !by_tenant_.empty(); }
    /// The route of every scope with rows in this table.
    const std::vector<Route>& all() const { return all_; }
    /// The distinct phases of all().
    const std::vector<Phase>& phases() const { return phases_; }

  private:
    friend class Router;
    void add(Route route);

    std::optional<cql::ColumnDef> tenant_column_;
    TenantTable by_tenant_;  // key: the column's bytes
    Route others_;           // tenants that no migration names
    std::vector<Route> all_;
    std::vector<Phase> phases_;
};

/// What the loss of a cluster changes besides the phases.
struct Availability {
    /// Answers logins, system tables and schema changes in place of the default phase's primary.
    std::optional<Side> stand_in = std::nullopt;
    std::optional<Side> retired = std::nullopt;  ///< gets no schema changes any more

    bool operator==(const Availability&) const = default;
};

/// The routing of everything under one epoch: immutable, built by the control plane, one pointer per shard, swapped
/// whole.
class Router {
  public:
    struct Input {
        Epoch epoch{0};
        Phase default_phase = Phase::source_only;
        std::string tenant_column;  ///< empty: no tenants by column
        std::vector<ScopeRoute> migrations;
        cql::SchemaPtr schema;  ///< of metadata_side(): types of tenant columns
        Availability availability = {};
    };
    /// Tenants whose text is no value of a table's tenant column type do not route there; `warnings` says which.
    static std::shared_ptr<const Router> build(Input input, std::vector<std::string>* warnings = nullptr);

    Epoch epoch() const { return input_.epoch; }
    const Route& default_route() const { return default_; }
    Phase default_phase() const { return input_.default_phase; }
    /// Routes of a table; for tables that no migration touches, one that always gives the default route. System
    /// keyspaces go to the default primary alone.
    const TableRoutes& table(std::string_view keyspace, std::string_view name) const;
    const std::vector<ScopeRoute>& migrations() const { return input_.migrations; }
    const std::string& tenant_column() const { return input_.tenant_column; }
    const cql::SchemaPtr& schema() const { return input_.schema; }
    /// Of a statement that may touch anything: not understood, or no table of the schema.
    Phase of_everything() const;
    /// Everything is target_only: nothing of the source is read, written or kept in step any more, and it may be gone.
    bool source_is_done() const;
    bool is_retired(Side side) const {
        return input_.availability.retired == side || (side == Side::source && source_is_done());
    }
    /// The cluster that answers what no table decides.
    Side metadata_side() const { return input_.availability.stand_in.value_or(primary_of(input_.default_phase)); }
    /// Whether any scope or the default is shadowed: schema changes then matter to both clusters.
    bool anything_shadowed() const;

  private:
    Input input_;
    Route default_;
    Route system_;
    TableRoutes untouched_;
    TableRoutes system_table_;
    std::map<std::string, std::map<std::string, TableRoutes, std::less<>>, std::less<>> tables_;
};
using RouterPtr = std::shared_ptr<const Router>;

/// Whether one cluster is the primary in all of these phases.
bool share_primary(std::span<const Phase> phases);
/// Whether a write goes to the same clusters, in the same roles, in all of these phases.
bool share_clusters(std::span<const Phase> phases);

/// The phase that reaches every cluster that one of `phases` uses. It routes rows only if share_clusters() holds, or
/// share_primary() for a read. It also routes statements that are not about rows, such as PREPARE and TRUNCATE.
Phase meet(std::span<const Phase> phases);
inline Phase meet(std::initializer_list<Phase> phases) {
    return meet(std::span(phases.begin(), phases.size()));
}

}  // namespace penumbra::routing
