#include "sync/jobs/watched_scopes.h"

#include <array>
#include <utility>

#include "cql/types/value.h"

namespace penumbra::sync {

Pair WatchedClusters::pair_of(routing::ScopeId id, const ReplayScope& scope) const {
    const bool is_forward = scope.primary == routing::Side::source;
    return {is_forward ? source : target,
            is_forward ? target : source,
            traffic,
            range_lock,
            id,
            scope.scope,
            scope.tenant_column,
            scope.primary,
            scope.unknown_timestamp,
            scope.all_read_since};
}

Result<ShapePtr> WatchedClusters::shape_of(const std::string& keyspace, const std::string& table,
                                           const ReplayScope& scope) const {
    const auto from = of(scope.primary).schema();
    const auto to = of(routing::other(scope.primary)).schema();
    const auto* primary = from ? from->table(keyspace, table) : nullptr;
    const auto* shadow = to ? to->table(keyspace, table) : nullptr;
    if (primary == nullptr || shadow == nullptr) return fail(Errc::not_found, "a cluster lacks the table");
    return TableShape::make(*primary, *shadow, scope.scope, scope.tenant_column);
}

ScopeGroup::KeysByScope ScopeGroup::by_scope(const TableShape& shape, std::vector<RowKey> keys) const {
    KeysByScope sorted;
    for (auto& key : keys) {
        const auto id = scope_of(shape, key);
        sorted[id].push_back(std::move(key));
    }
    return sorted;
}

std::vector<ScopeGroup> groups_of(const cql::Table& table, const WatchedScopes& scopes,
                                  const std::function<bool(routing::ScopeId)>& takes_part) {
    std::vector<ScopeGroup> groups;
    std::array<ScopeGroup, 2> shared;  // by primary
    for (const auto& [id, one] : scopes) {
        if (!takes_part(id)) continue;
        const auto* column = one.tenant_column.column_of(table);
        if (one.scope.all_tenants() || !one.scope.cleaned.empty() || column->kind != cql::ColumnKind::partition_key) {
            groups.push_back({one.primary, one.scope, one.tenant_column, id, {}});
            continue;
        }
        auto& group = shared[static_cast<std::size_t>(one.primary)];
        group.primary = one.primary;
        group.tenant_column = one.tenant_column;
        for (const auto& tenant : one.scope.tenants) {
            auto value = cql::from_text(*column->type, tenant);
            if (!value) continue;  // no row has this tenant
            group.scope.tenants.push_back(tenant);
            group.by_tenant.emplace(std::move(value).value(), id);
        }
    }
    for (auto& group : shared) {
        if (!group.by_tenant.empty()) groups.push_back(std::move(group));
    }
    return groups;
}

}  // namespace penumbra::sync
