#include "routing/router.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace penumbra::routing {

std::vector<Route> TableRoutes::all() const {
    std::vector<Route> routes;
    for_each([&routes](const Route& route) { routes.push_back(route); });
    return routes;
}

bool share_primary(std::span<const Phase> phases) {
    return std::ranges::adjacent_find(phases, std::not_equal_to(), primary_of) == phases.end();
}

bool share_clusters(std::span<const Phase> phases) {
    return share_primary(phases) &&
           std::ranges::adjacent_find(phases, std::not_equal_to(), is_shadowed) == phases.end();
}

Phase meet(std::span<const Phase> phases) {
    const bool all_on_target =
        std::ranges::all_of(phases, [](Phase phase) { return primary_of(phase) == Side::target; });
    const bool same = std::ranges::all_of(phases, [&](Phase phase) { return phase == phases.front(); });
    if (same) return phases.front();
    if (all_on_target) return Phase::target_primary;
    const bool wait =
        std::ranges::any_of(phases, [](Phase phase) { return waits_for_shadow(phase) || phase == Phase::target_only; });
    return wait ? Phase::shadow_sync : Phase::shadow_async;
}

Router::Router(Epoch epoch, Phase default_phase, ScopeMapPtr scopes, std::vector<MigrationRoute> migrations,
               Availability availability, Closures closures, BorrowedSchemaPtr borrowed, OwnershipPtr ownership)
    : epoch_(epoch),
      scopes_(std::move(scopes)),
      migrations_(std::move(migrations)),
      availability_(availability),
      closures_(std::move(closures)),
      borrowed_(std::move(borrowed)),
      ownership_(std::move(ownership)) {
    ASSERT(migrations_.size() == scopes_->selectors().size());
    untouched_.others_ = {kDefaultScope, default_phase};
    untouched_.has_default_scope_ = true;
    untouched_.phases_.add(default_phase);
    system_table_.others_ = {kDefaultScope, only(metadata_side())};
    system_table_.phases_.add(system_table_.others_.phase);

    std::vector<PhaseSet> by_selector(scopes_->selector_count());
    for (std::size_t at = 0; at < migrations_.size(); ++at) {
        by_selector[scopes_->selectors()[at]].add(migrations_[at].route.phase);
        migration_phases_.add(migrations_[at].route.phase);
        has_cleanups_ |= migrations_[at].cleaned_at != 0;
    }
    tables_.reserve(scopes_->tables().size());
    for (const auto& table : scopes_->tables()) tables_.push_back(routes_of(table, by_selector));
}

bool Router::is_unknown_on_primary(std::string_view keyspace, std::string_view name) const {
    const auto& replaced = availability_.replaced_schema;
    return replaced && replaced->table(keyspace, name) == nullptr &&
           std::ranges::count(table(keyspace, name).phases(), metadata_side(), primary_of) == 0;
}

TableRoutes Router::routes_of(const ScopeMap::Table& table, std::span<const PhaseSet> by_selector) const {
    if (!table.has_named_tenants && !table.whole) return untouched_;
    TableRoutes routes;
    routes.table_ = &table;
    if (table.has_named_tenants) routes.tenants_ = &scopes_->tenants(table);
    routes.migrations_ = migrations_;
    routes.selectors_ = scopes_->selectors();
    routes.others_ = table.whole ? migrations_[*table.whole].route : default_route();
    routes.has_default_scope_ = !table.whole;
    for (std::size_t selector = 0; selector < by_selector.size(); ++selector) {
        if (!table.selectors[selector]) continue;
        for (const auto phase : by_selector[selector]) routes.phases_.add(phase);
    }
    routes.phases_.add(routes.others_.phase);
    return routes;
}

std::shared_ptr<const Router> Router::build(Input input, std::vector<std::string>* warnings) {
    std::ranges::sort(input.migrations, {}, &ScopeRoute::id);
    auto scopes = std::make_shared<ScopeMap>(std::move(input.schema), std::move(input.tenant_column));
    std::vector<MigrationRoute> routes;
    for (const auto& migration : input.migrations) {
        scopes->add(migration.name, migration.scope, warnings);
        routes.push_back({{migration.id, migration.phase}, migration.has_failed_over});
    }
    return std::make_shared<Router>(input.epoch, input.default_phase, std::move(scopes), std::move(routes),
                                    input.availability, std::move(input.closures), std::move(input.borrowed));
}

const TableRoutes& Router::table(std::string_view keyspace, std::string_view name) const {
    if (const auto found = scopes_->find(keyspace, name)) return tables_[*found];
    return is_system_keyspace(keyspace) ? system_table_ : untouched_;
}

std::string_view Router::tenant_column_of(std::string_view keyspace, std::string_view name) const {
    const auto found = scopes_->find(keyspace, name);
    const auto* column = found ? scopes_->tables()[*found].tenant_column : nullptr;
    return column ? column->name : tenant_column().name();
}

bool Router::pins_tenant_key(std::string_view keyspace, std::string_view name, Among among) const {
    const auto found = scopes_->find(keyspace, name);
    if (!found) return false;
    const auto& table = scopes_->tables()[*found];
    const auto has_begun = [this](std::size_t at) { return migrations_[at].route.phase != Phase::source_only; };
    for (std::size_t at = 0; at < migrations_.size(); ++at) {
        if (among == Among::splitting && !scopes_->outline(at).splits_partitions) continue;
        if (table.claims[scopes_->selectors()[at]] && (has_begun(at) || (table.whole && has_begun(*table.whole))))
            return true;
    }
    return false;
}

bool Router::has_rows_on(Side side, std::string_view keyspace, std::string_view name) const {
    const auto has_rows = [&](std::size_t at) {
        return std::ranges::count(tables_[at].phases(), side, primary_of) > 0;
    };
    if (!name.empty()) {
        const auto found = scopes_->find(keyspace, name);
        return found && has_rows(*found);
    }
    for (std::size_t at = 0; at < tables_.size(); ++at) {
        if (scopes_->tables()[at].table->keyspace == keyspace && has_rows(at)) return true;
    }
    return false;
}

bool Router::is_complete(std::string_view keyspace, std::string_view name) const {
    if (std::ranges::count(migration_phases_, Phase::target_only) == 0) return false;
    const auto is_done = [this](std::size_t at) {
        const auto& routes = tables_[at];
        return scopes_->tables()[at].whole && routes.phases().size() == 1 &&
               routes.others().phase == Phase::target_only;
    };
    if (const auto found = scopes_->find(keyspace, name)) return is_done(*found);
    for (std::size_t at = 0; name.empty() && at < tables_.size(); ++at) {
        if (scopes_->tables()[at].table->keyspace == keyspace && !is_done(at)) return false;
    }
    return is_complete_by_name(keyspace, name);
}

/// A migration of whole tables shares a later table only with complete tenants. A rest shares it with any migration.
bool Router::is_complete_by_name(std::string_view keyspace, std::string_view name) const {
    bool by_whole = false, by_rest = false, is_shared = false;
    for (std::size_t at = 0; at < migrations_.size(); ++at) {
        const auto& scope = scopes_->outline(at);
        if (!(name.empty() ? scope.reaches_keyspace(keyspace) : scope.covers_table(keyspace, name))) continue;
        if (migrations_[at].route.phase != Phase::target_only) {
            if (scope.all_tenants() && !scope.is_rest) return false;
            is_shared = true;
        } else if (scope.all_tenants() && (!name.empty() || scope.covers_keyspace(keyspace))) {
            (scope.is_rest ? by_rest : by_whole) = true;
        }
    }
    return by_whole || (by_rest && !is_shared);
}

MigrationRoute Router::of_scope(ScopeId scope) const {
    const auto found =
        std::ranges::lower_bound(migrations_, scope, {}, [](const auto& one) { return one.route.scope; });
    return found != migrations_.end() && found->route.scope == scope ? *found : MigrationRoute{default_route()};
}

Phase Router::of_everything() const {
    if (availability_.retired) return only(other(*availability_.retired));
    auto phases = migration_phases_;
    phases.add(default_phase());
    return meet(phases);
}

bool Router::source_is_done() const {
    return default_phase() == Phase::target_only &&
           std::ranges::all_of(migration_phases_, [](Phase phase) { return phase == Phase::target_only; });
}

}  // namespace penumbra::routing
