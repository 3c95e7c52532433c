#include "control/store/migration_index.h"

#include <cctype>

namespace penumbra::control {

std::string spelling_key(std::string_view tenant) {
    std::string key;
    for (const unsigned char one : tenant) {
        if (std::isalnum(one) != 0 && one != '0') key += static_cast<char>(std::tolower(one));
        if (one >= 0x80) key += static_cast<char>(one);
    }
    return key;
}

void MigrationIndex::add(const Migration& migration) {
    by_name_.insert_or_assign(migration.name, migration.id);
    for (const auto& tenant : migration.scope.tenants) by_tenant_[spelling_key(tenant)].insert(migration.id);
    if (migration.scope.all_tenants() || migration.scope.splits_partitions) wide_.insert(migration.id);
}

void MigrationIndex::remove(const Migration& migration) {
    by_name_.erase(migration.name);
    for (const auto& tenant : migration.scope.tenants) {
        auto& owners = by_tenant_[spelling_key(tenant)];
        owners.erase(migration.id);
        if (owners.empty()) by_tenant_.erase(spelling_key(tenant));
    }
    wide_.erase(migration.id);
}

std::optional<routing::ScopeId> MigrationIndex::named(std::string_view name) const {
    const auto found = by_name_.find(name);
    return found == by_name_.end() ? std::nullopt : std::optional(found->second);
}

std::vector<routing::ScopeId> MigrationIndex::of_tenant(std::string_view tenant) const {
    const auto found = by_tenant_.find(spelling_key(tenant));
    if (found == by_tenant_.end()) return {};
    return {found->second.begin(), found->second.end()};
}

}  // namespace penumbra::control
