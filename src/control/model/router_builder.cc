#include "control/model/router_builder.h"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "base/inject.h"

namespace penumbra::control {

namespace {

routing::MigrationRoute route_of(const Migration& migration) {
    return {{migration.id, migration.phase},
            migration.sync.failed_over_at.has_value(),
            migration.sync.cleaned_at,
            routing::is_shadowed(migration.phase) ? migration.shadow_since.value_or(0) : 0,
            copied_since(migration, routing::primary_of(migration.phase))};
}

routing::Availability availability_of(const RouterBuilder::Input& input,
                                      std::span<const routing::MigrationRoute> routes) {
    routing::PhaseSet phases;
    for (const auto& one : routes) phases.add(one.route.phase);
    auto availability = input.availability ? input.availability(phases) : routing::Availability();
    if (availability.stand_in && !INJECT("control.trust_stand_in_table"))
        availability.replaced_schema = input.schema(routing::other(*availability.stand_in));
    return availability;
}

}  // namespace

routing::SchemaCombiner::Combined RouterBuilder::schema_of(const Input& input,
                                                           const routing::Availability& availability,
                                                           std::span<const routing::MigrationRoute> routes,
                                                           std::function<const routing::Scope&(std::size_t)> scope,
                                                           std::size_t unchanged) {
    const auto side = availability.stand_in.value_or(routing::primary_of(input.default_phase));
    return schemas_.combine({side, input.schema(side), input.schema(routing::other(side)), input.tenant_column, routes,
                             std::move(scope), unchanged, input.closures.tables});
}

routing::RouterPtr RouterBuilder::build(const Input& input) {
    routes_.clear();
    for (const auto* migration : input.migrations) routes_.push_back(route_of(*migration));
    const auto availability = availability_of(input, routes_);
    const auto unchanged = is_prefix_of(input.migrations) ? mapped_.size() : 0;
    const auto scope = [&](std::size_t at) -> const routing::Scope& { return input.migrations[at]->scope; };
    const auto combined = schema_of(input, availability, routes_, scope, unchanged);
    map_scopes(input, combined.schema, unchanged);
    return std::make_shared<routing::Router>(input.epoch, input.default_phase, scopes_, routes_, availability,
                                             input.closures, combined.borrowed, input.ownership);
}

routing::RouterPtr RouterBuilder::amend(const Input& input, const Migration& migration) {
    const auto known = std::ranges::lower_bound(mapped_, migration.id, {}, &Mapped::id);
    const bool is_new = known == mapped_.end();
    if (!scopes_ || (!is_new && (known->id != migration.id || known->scope != migration.scope))) return nullptr;
    auto routes = routes_;
    if (is_new) routes.emplace_back();
    routes[static_cast<std::size_t>(known - mapped_.begin())] = route_of(migration);
    const auto availability = availability_of(input, routes);
    const auto scope = [&](std::size_t at) -> const routing::Scope& {
        return at < mapped_.size() ? mapped_[at].scope : migration.scope;
    };
    const auto combined = schema_of(input, availability, routes, scope, mapped_.size());
    if (combined.schema != scopes_->schema()) return nullptr;
    if (is_new) extend(*scopes_, std::array{&migration});
    routes_ = std::move(routes);
    return std::make_shared<routing::Router>(input.epoch, input.default_phase, scopes_, routes_, availability,
                                             input.closures, combined.borrowed, input.ownership);
}

bool RouterBuilder::is_prefix_of(std::span<const Migration* const> migrations) {
    if (mapped_.size() > migrations.size()) return false;
    for (std::size_t at = 0; at < mapped_.size(); ++at) {
        auto& mapped = mapped_[at];
        const auto& migration = *migrations[at];
        // Other migrations change what this one leaves out, and its epoch stays.
        if (mapped.id != migration.id || mapped.scope.except != migration.scope.except) return false;
        if (std::exchange(mapped.epoch, migration.epoch) != migration.epoch && mapped.scope != migration.scope)
            return false;
    }
    return true;
}

void RouterBuilder::map_scopes(const Input& input, cql::SchemaPtr schema, std::size_t unchanged) {
    const bool can_extend = scopes_ && scopes_->schema() == schema && scopes_->tenant_column() == input.tenant_column &&
                            unchanged == mapped_.size();
    if (can_extend && mapped_.size() == input.migrations.size()) return;
    if (!can_extend) mapped_.clear();
    extend(can_extend ? *scopes_ : routing::ScopeMap(std::move(schema), input.tenant_column),
           std::span(input.migrations).subspan(mapped_.size()));
}

void RouterBuilder::extend(routing::ScopeMap scopes, std::span<const Migration* const> migrations) {
    std::vector<std::string> warnings;
    for (const auto* migration : migrations) {
        scopes.add(migration->name, migration->scope, &warnings);
        mapped_.push_back({migration->id, migration->epoch, migration->scope});
    }
    for (const auto& warning : warnings) log_.warn(warning);
    scopes_ = std::make_shared<routing::ScopeMap>(std::move(scopes));
}

}  // namespace penumbra::control
