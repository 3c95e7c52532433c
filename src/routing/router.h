#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "base/strong.h"
#include "cql/schema/schema.h"
#include "routing/borrowed_schema.h"
#include "routing/closures.h"
#include "routing/ownership.h"
#include "routing/phase.h"
#include "routing/phase_set.h"
#include "routing/route.h"
#include "routing/scope.h"
#include "routing/scope_map.h"

namespace penumbra::routing {

/// What a switch changes of a migration.
struct MigrationRoute {
    Route route;
    bool has_failed_over = false;
    /// The target has tombstones of a cleanup at this timestamp, which hide every write that is not later. 0: none.
    std::int64_t cleaned_at = 0;
    /// The target lacks the tombstones from before this timestamp. 0 while the migration is not shadowed.
    std::int64_t shadow_since = 0;
    /// The primary lacks the tombstones from before this timestamp, because it got its rows by a copy. 0: it has all.
    std::int64_t copied_since = 0;
};

/// How the requests for one table find their route. A view of its Router.
class TableRoutes {
  public:
    /// Column that holds the tenant; null when the table has none.
    const cql::ColumnDef* tenant_column() const { return table_ ? table_->tenant_column : nullptr; }
    /// Route of the rows that have these bytes in the tenant column.
    const Route& of_tenant(BytesView tenant) const {
        if (!tenants_) return others_;
        const auto* owner =
            tenants_->find(tenant_prefix(tenant, table_->separator),
                           [this](TenantTable::Owner one) -> bool { return table_->selectors[one.selector]; });
        return owner ? migrations_[owner->migration].route : others_;
    }
    /// Route of the rows whose tenant no migration names.
    const Route& others() const { return others_; }
    /// False if all rows have the route others().
    bool depends_on_tenant() const { return tenants_ != nullptr; }
    /// Visits the route of every scope with rows in this table. A system table has none.
    void for_each(std::invocable<const Route&> auto visit) const {
        for (std::size_t at = 0; at < migrations_.size(); ++at) {
            if (table_->selectors[selectors_[at]]) visit(migrations_[at].route);
        }
        if (has_default_scope_) visit(others_);
    }
    std::vector<Route> all() const;
    /// The phases of the table's rows.
    const PhaseSet& phases() const { return phases_; }

  private:
    friend class Router;

    const ScopeMap::Table* table_ = nullptr;  // null if no migration covers the table
    const TenantTable* tenants_ = nullptr;
    std::span<const MigrationRoute> migrations_;
    std::span<const std::uint32_t> selectors_;
    Route others_;
    bool has_default_scope_ = false;
    PhaseSet phases_;
};

/// What the loss of a cluster changes besides the phases.
struct Availability {
    /// Answers logins, system tables and schema changes in place of the default phase's primary.
    std::optional<Side> stand_in = std::nullopt;
    std::optional<Side> retired = std::nullopt;  ///< gets no schema changes any more
    cql::SchemaPtr replaced_schema = nullptr;    ///< with a stand-in: the last known one of the other cluster

    bool operator==(const Availability&) const = default;
};

/// One migration of Router::Input.
struct ScopeRoute {
    ScopeId id;
    std::string name;
    Phase phase = Phase::source_only;
    Scope scope;
    bool has_failed_over = false;
};

/// The routing of everything under one epoch: a ScopeMap and a phase for each of its migrations. Immutable, built by
/// the control plane, one pointer per shard, swapped whole.
class Router {
  public:
    /// `migrations` are those of `scopes`, in its order, which must be the order of their ids.
    Router(Epoch epoch, Phase default_phase, ScopeMapPtr scopes, std::vector<MigrationRoute> migrations,
           Availability availability, Closures closures = {}, BorrowedSchemaPtr borrowed = nullptr,
           OwnershipPtr ownership = nullptr);
    Router(const Router&) = delete;
    Router& operator=(const Router&) = delete;

    struct Input {
        Epoch epoch{0};
        Phase default_phase = Phase::source_only;
        TenantColumns tenant_column;  ///< empty: no tenants by column
        std::vector<ScopeRoute> migrations;
        cql::SchemaPtr schema;  ///< see SchemaCombiner
        Availability availability = {};
        Closures closures = {};
        BorrowedSchemaPtr borrowed = nullptr;
    };
    /// A router with a ScopeMap of its own. See ScopeMap::add() for `warnings`.
    static std::shared_ptr<const Router> build(Input input, std::vector<std::string>* warnings = nullptr);

    Epoch epoch() const { return epoch_; }
    const Route& default_route() const { return untouched_.others(); }
    Phase default_phase() const { return default_route().phase; }
    /// Routes of a table; for tables that no migration touches, one that always gives the default route. System
    /// keyspaces go to the default primary alone.
    const TableRoutes& table(std::string_view keyspace, std::string_view name) const;
    const std::vector<MigrationRoute>& migrations() const { return migrations_; }
    const PhaseSet& migration_phases() const { return migration_phases_; }
    /// Whether any migration has MigrationRoute::cleaned_at.
    bool has_cleanups() const { return has_cleanups_; }
    /// A scope that is no migration has the default route.
    MigrationRoute of_scope(ScopeId scope) const;
    const Closures& closures() const { return closures_; }
    enum class Among : std::uint8_t { all, splitting };  ///< see Scope::splits_partitions
    /// Whether another tenant key of this table would move rows into or out of a migration that has begun.
    bool pins_tenant_key(std::string_view keyspace, std::string_view name, Among among = Among::all) const;
    /// Whether this cluster is the primary of some rows of a known table. An empty name stands for the keyspace.
    bool has_rows_on(Side side, std::string_view keyspace, std::string_view name) const;
    /// Whether completed migrations have all rows of the table, and one of them moved it as a whole. The table need not
    /// exist yet. An empty name stands for all present and future tables of the keyspace.
    bool is_complete(std::string_view keyspace, std::string_view name = {}) const;

    const ScopeMapPtr& scopes() const { return scopes_; }
    const TenantColumns& tenant_column() const { return scopes_->tenant_column(); }
    /// The name of the column in this table or view, or the default name if it has none.
    std::string_view tenant_column_of(std::string_view keyspace, std::string_view name) const;
    const cql::SchemaPtr& schema() const { return scopes_->schema(); }
    /// Null if schema() is that of one cluster.
    const BorrowedSchemaPtr& borrowed_schema() const { return borrowed_; }
    /// Null unless clients without a login run as Penumbra's own user on a cluster.
    const OwnershipPtr& ownership() const { return ownership_; }
    /// Whether only the stand-in is known to have this table, although all its rows are routed to the other cluster.
    bool is_unknown_on_primary(std::string_view keyspace, std::string_view name) const;
    /// Of a statement that may touch anything: not understood, or no table of the schema.
    Phase of_everything() const;
    /// Everything is target_only: nothing of the source is read, written or kept in step any more, and it may be gone.
    bool source_is_done() const;
    bool is_retired(Side side) const {
        return availability_.retired == side || (side == Side::source && source_is_done());
    }
    /// The cluster that answers what no table decides.
    Side metadata_side() const { return availability_.stand_in.value_or(primary_of(default_phase())); }

  private:
    TableRoutes routes_of(const ScopeMap::Table& table, std::span<const PhaseSet> by_selector) const;
    bool is_complete_by_name(std::string_view keyspace, std::string_view name) const;

    Epoch epoch_;
    ScopeMapPtr scopes_;
    std::vector<MigrationRoute> migrations_;
    Availability availability_;
    Closures closures_;
    BorrowedSchemaPtr borrowed_;
    OwnershipPtr ownership_;
    PhaseSet migration_phases_;
    bool has_cleanups_ = false;
    TableRoutes untouched_;
    TableRoutes system_table_;
    std::vector<TableRoutes> tables_;  // as in scopes_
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
