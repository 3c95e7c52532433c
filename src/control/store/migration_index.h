#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "control/model/migration.h"

namespace penumbra::control {

/// Equal for the spellings of one UUID, number or blob: it has no capitals, zeros or punctuation. Tenants with the same
/// key may still differ, which only the type of their column tells.
std::string spelling_key(std::string_view tenant);

/// Finds migrations by name and by tenant, so that a command does not visit thousands of them.
class MigrationIndex {
  public:
    void add(const Migration& migration);
    /// Requires the name and the scope that add() saw.
    void remove(const Migration& migration);

    std::optional<routing::ScopeId> named(std::string_view name) const;
    /// The migrations that list the tenant, in the order of their ids.
    std::vector<routing::ScopeId> of_tenant(std::string_view tenant) const;
    /// The migrations that can share rows or partitions with any list of tenants.
    const std::set<routing::ScopeId>& wide() const { return wide_; }

  private:
    std::map<std::string, routing::ScopeId, std::less<>> by_name_;
    std::map<std::string, std::set<routing::ScopeId>, std::less<>> by_tenant_;
    std::set<routing::ScopeId> wide_;
};

}  // namespace penumbra::control
