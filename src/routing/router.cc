#include "routing/router.h"

#include <algorithm>

#include <fmt/format.h>

#include "cql/types/value.h"

namespace penumbra::routing {

void TableRoutes::add(Route route) {
    all_.push_back(route);
    if (std::ranges::find(phases_, route.phase) == phases_.end()) phases_.push_back(route.phase);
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

Phase Router::of_everything() const {
    if (const auto retired = input_.availability.retired) return only(other(*retired));
    std::vector<Phase> phases{input_.default_phase};
    for (const auto& migration : input_.migrations) phases.push_back(migration.phase);
    return meet(phases);
}

std::shared_ptr<const Router> Router::build(Input input, std::vector<std::string>* warnings) {
    auto router = std::make_shared<Router>();
    router->input_ = std::move(input);
    const auto& in = router->input_;
    router->default_ = {kDefaultScope, in.default_phase};
    router->system_ = {kDefaultScope, only(router->metadata_side())};
    router->untouched_.others_ = router->default_;
    router->untouched_.add(router->default_);
    router->system_table_.others_ = router->system_;
    router->system_table_.phases_ = {router->system_.phase};
    if (!in.schema) return router;

    for (const auto* table : in.schema->tables()) {
        if (is_system_keyspace(table->keyspace)) continue;
        // A view is where its table is, whatever patterns say of the view's own name.
        const auto* holder = table->is_view ? in.schema->table(table->keyspace, table->base) : table;
        if (holder == nullptr) holder = table;
        const auto* tenant_column = in.tenant_column.empty() ? nullptr : holder->column(in.tenant_column);
        TableRoutes routes;
        routes.others_ = router->default_;
        for (const auto& migration : in.migrations) {
            if (!migration.scope.moves(*holder, in.tenant_column)) continue;
            const Route route{migration.id, migration.phase};
            if (migration.scope.all_tenants()) {
                routes.others_ = route;
                routes.add(route);
                continue;
            }
            bool any = false;
            for (const auto& tenant : migration.scope.tenants) {
                auto bytes = cql::from_text(*tenant_column->type, tenant);
                if (!bytes) {
                    if (warnings && holder == table) {
                        warnings->push_back(fmt::format("migration {}: tenant '{}' is no value of {}.{} ({}): {}",
                                                        migration.name, tenant, table->cql_name(), tenant_column->name,
                                                        cql::to_cql(*tenant_column->type), bytes.error().what));
                    }
                    continue;
                }
                routes.by_tenant_.put(bytes.value(), route);
                any = true;
            }
            if (any) routes.add(route);
        }
        if (routes.all_.empty()) continue;
        if (tenant_column) routes.tenant_column_ = *tenant_column;
        if (routes.others_.scope == kDefaultScope) routes.add(routes.others_);
        router->tables_[table->keyspace].insert_or_assign(table->name, std::move(routes));
    }
    return router;
}

const TableRoutes& Router::table(std::string_view keyspace, std::string_view name) const {
    if (const auto tables = tables_.find(std::string(keyspace)); tables != tables_.end()) {
        if (const auto found = tables->second.find(name); found != tables->second.end()) return found->second;
    }
    return is_system_keyspace(keyspace) ? system_table_ : untouched_;
}

bool Router::source_is_done() const {
    return input_.default_phase == Phase::target_only &&
           std::ranges::all_of(input_.migrations,
                               [](const auto& migration) { return migration.phase == Phase::target_only; });
}

bool Router::anything_shadowed() const {
    return is_shadowed(input_.default_phase) ||
           std::ranges::any_of(input_.migrations, [](const auto& migration) { return is_shadowed(migration.phase); });
}

}  // namespace penumbra::routing
