#include "control/model/router_builder.h"

#include <memory>
#include <utility>

namespace penumbra::control {

routing::RouterPtr RouterBuilder::build(const Input& input) {
    std::vector<routing::MigrationRoute> routes;
    routes.reserve(input.migrations.size());
    routing::PhaseSet phases;
    for (const auto* migration : input.migrations) {
        routes.push_back({{migration->id, migration->phase}, migration->sync.failed_over_at.has_value()});
        phases.add(migration->phase);
    }
    const auto availability = input.availability ? input.availability(phases) : routing::Availability();
    // Clients may use the tables of the schema's authority. Until that is known, complete scopes are served anyway.
    const auto authority = availability.stand_in.value_or(routing::primary_of(input.default_phase));
    auto schema = input.schema(authority);
    if (!schema) schema = input.schema(routing::other(authority));
    map_scopes(input, std::move(schema));
    return std::make_shared<routing::Router>(input.epoch, input.default_phase, scopes_, std::move(routes),
                                             availability);
}

bool RouterBuilder::is_prefix_of(std::span<const Migration* const> migrations) {
    if (mapped_.size() > migrations.size()) return false;
    for (std::size_t at = 0; at < mapped_.size(); ++at) {
        auto& mapped = mapped_[at];
        const auto& migration = *migrations[at];
        if (mapped.id != migration.id) return false;
        if (std::exchange(mapped.epoch, migration.epoch) != migration.epoch && mapped.scope != migration.scope)
            return false;
    }
    return true;
}

void RouterBuilder::map_scopes(const Input& input, cql::SchemaPtr schema) {
    const bool can_extend = scopes_ && scopes_->schema() == schema && scopes_->tenant_column() == input.tenant_column &&
                            is_prefix_of(input.migrations);
    if (can_extend && mapped_.size() == input.migrations.size()) return;
    if (!can_extend) mapped_.clear();
    auto next = can_extend ? *scopes_ : routing::ScopeMap(std::move(schema), input.tenant_column);
    std::vector<std::string> warnings;
    for (const auto* migration : std::span(input.migrations).subspan(mapped_.size())) {
        next.add(migration->name, migration->scope, &warnings);
        mapped_.push_back({migration->id, migration->epoch, migration->scope});
    }
    for (const auto& warning : warnings) log_.warn(warning);
    scopes_ = std::make_shared<routing::ScopeMap>(std::move(next));
}

}  // namespace penumbra::control
