#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "routing/scope.h"

/// A migration often has the name of its tenant. Whoever may not know the tenants sees an alias such as `id:7`.
namespace penumbra::admin {

/// No name of a migration has a colon.
inline constexpr std::string_view kAliasPrefix = "id:";

inline std::string alias_of(routing::ScopeId migration) {
    return std::string(kAliasPrefix) + std::to_string(migration.value());
}

/// The alias of each migration, by its name.
using MigrationAliases = std::map<std::string, std::string, std::less<>>;

/// Prometheus text with aliases in the label `migration`. It omits a sample whose migration has no alias.
std::string without_migration_names(std::string_view exposition, const MigrationAliases& aliases);

}  // namespace penumbra::admin
