#pragma once

#include <array>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "cluster/accepted_users.h"
#include "routing/phase.h"

namespace penumbra::proxy {

/// The roles that a cluster restricts to CIDR groups. The cluster sees only the proxy's address, so it cannot enforce
/// that. Any thread.
class RestrictedRoles {
  public:
    void set(routing::Side side, std::set<std::string> roles) {
        const std::lock_guard lock(mutex_);
        roles_[static_cast<std::size_t>(side)] = std::move(roles);
    }
    void accept(cluster::AcceptedUsers users) {
        const std::lock_guard lock(mutex_);
        accepted_ = std::move(users);
    }
    /// `role` is the name of `user` on that cluster.
    bool refuses(routing::Side side, const std::string& role, const std::string& user) const {
        const std::lock_guard lock(mutex_);
        return roles_[static_cast<std::size_t>(side)].contains(role) && !accepted_.contains(user);
    }

  private:
    mutable std::mutex mutex_;
    std::array<std::set<std::string>, 2> roles_;
    cluster::AcceptedUsers accepted_;
};

}  // namespace penumbra::proxy
