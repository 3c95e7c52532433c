#pragma once

#include <map>
#include <unordered_map>
#include <vector>

#include "proxy/shard/scope_gate.h"

namespace penumbra::proxy {

/// The gates of one shard. A gate is created at its first use and keeps its address.
class ScopeGates {
  public:
    ScopeGate& of(routing::ScopeId scope) {
        const auto number = static_cast<std::size_t>(scope.value());
        if (number < by_number_.size() && by_number_[number]) [[likely]]
            return *by_number_[number];
        return find_or_add(scope);
    }
    /// Leaves out the scopes without errors.
    void add_failures(std::map<routing::ScopeId, ScopeErrors>& sum) const;
    /// See DataPlane::outcomes().
    void add_outcomes(std::map<routing::ScopeId, ScopeOutcomes>& sum, Nanos slow_after);

  private:
    ScopeGate& find_or_add(routing::ScopeId scope);

    std::vector<ScopeGate*> by_number_;  ///< saves the hash for the lower numbers
    std::unordered_map<routing::ScopeId, ScopeGate> gates_;
};

}  // namespace penumbra::proxy
