#pragma once

#include <mutex>
#include <set>

#include "routing/scope.h"

namespace penumbra::proxy {

/// The scopes whose shadow is proven to have every acknowledged write that the journal lacks. Only such a shadow may
/// answer a read. The control plane writes it. Any thread; ordinary requests do not ask it.
class WholeShadows {
  public:
    void set(std::set<routing::ScopeId> scopes) {
        const std::lock_guard lock(mutex_);
        scopes_ = std::move(scopes);
    }

    void set(routing::ScopeId scope, bool is_whole) {
        const std::lock_guard lock(mutex_);
        if (is_whole) {
            scopes_.insert(scope);
        } else {
            scopes_.erase(scope);
        }
    }

    bool contains(routing::ScopeId scope) const {
        const std::lock_guard lock(mutex_);
        return scopes_.contains(scope);
    }

  private:
    mutable std::mutex mutex_;
    std::set<routing::ScopeId> scopes_;
};

}  // namespace penumbra::proxy
