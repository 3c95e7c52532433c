#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "routing/scope.h"

namespace penumbra::control {

/// What is to be different in a scope; what is not said stays.
struct ScopeEdit {
    std::optional<std::vector<std::string>> tenants;  ///< instead of those that it has
    std::vector<std::string> add_tenants;
    std::vector<std::string> remove_tenants;
    std::optional<std::vector<routing::TablePattern>> allow;
    std::optional<std::vector<routing::TablePattern>> deny;

    /// Errc::invalid_argument: nothing is said, a tenant to remove is not in it, or no tenant would be left.
    Result<routing::Scope> after(routing::Scope scope) const;
    /// "2 tenants added, 1 tenant removed, other tables": for the audit trail.
    std::string text() const;
};

}  // namespace penumbra::control
