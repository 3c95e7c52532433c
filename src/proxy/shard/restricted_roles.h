#pragma once

#include <array>
#include <mutex>
#include <optional>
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
    struct Rules {
        std::set<std::string> roles = {};
        std::string denial = {};  ///< set if Penumbra's user may not read them; it has the GRANT
    };

    void set(routing::Side side, Rules rules) {
        const std::lock_guard lock(mutex_);
        rules_[static_cast<std::size_t>(side)] = std::move(rules);
    }
    bool knows(routing::Side side) const {
        const std::lock_guard lock(mutex_);
        return rules_[static_cast<std::size_t>(side)].has_value();
    }
    /// See Rules::denial.
    std::string denial(routing::Side side) const {
        const std::lock_guard lock(mutex_);
        const auto& rules = rules_[static_cast<std::size_t>(side)];
        return rules ? rules->denial : "";
    }
    /// The next process needs the rules of a cluster that is down.
    std::string encode() const;
    void restore(const std::string& encoded);

    void accept(cluster::AcceptedUsers users) {
        const std::lock_guard lock(mutex_);
        accepted_ = std::move(users);
    }
    bool is_accepted(const std::string& user) const {
        const std::lock_guard lock(mutex_);
        return accepted_.contains(user);
    }
    /// `role` is the name of `user` on that cluster. Rules that are not known refuse every role.
    bool refuses(routing::Side side, const std::string& role, const std::string& user) const {
        const std::lock_guard lock(mutex_);
        const auto& rules = rules_[static_cast<std::size_t>(side)];
        return (!rules || !rules->denial.empty() || rules->roles.contains(role)) && !accepted_.contains(user);
    }

  private:
    mutable std::mutex mutex_;
    std::array<std::optional<Rules>, 2> rules_;
    cluster::AcceptedUsers accepted_;
};

}  // namespace penumbra::proxy
