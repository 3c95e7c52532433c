#include "control/store/book.h"

#include <algorithm>

#include <fmt/format.h>

namespace penumbra::control {

Migration* Book::find(routing::ScopeId id) {
    const auto found = migrations_.find(id);
    return found == migrations_.end() ? nullptr : &found->second;
}

Result<Migration> Book::lookup(std::string_view name_or_tenant) const {
    for (const auto& [id, migration] : migrations_) {
        if (migration.name == name_or_tenant) return migration;
    }
    const Migration* only = nullptr;
    for (const auto& [id, migration] : migrations_) {
        if (std::ranges::find(migration.scope.tenants, name_or_tenant) == migration.scope.tenants.end()) continue;
        if (only) {
            return fail(Errc::conflict, fmt::format("tenant '{}' is moved by '{}' and by '{}': name the migration",
                                                    name_or_tenant, only->name, migration.name));
        }
        only = &migration;
    }
    if (!only)
        return fail(Errc::not_found, fmt::format("there is no migration '{}', nor one that moves a tenant of that name",
                                                 name_or_tenant));
    return *only;
}

Task<Status> Book::store_sync(routing::ScopeId id) {
    return on_store([id, record = migrations_.at(id).sync](StateStore& store) { return store.set_sync(id, record); });
}

Task<Status> Book::set_cluster(routing::Side side, ClusterRecord record) {
    auto next = clusters;
    next[static_cast<std::size_t>(side)] = std::move(record);
    auto storing = on_store([next](StateStore& store) { return store.set_clusters(next); });
    auto stored = co_await std::move(storing);
    if (stored) clusters = std::move(next);
    co_return stored;
}

}  // namespace penumbra::control
