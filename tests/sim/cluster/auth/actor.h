#pragma once

#include <string_view>

#include "sim/cluster/auth/roles.h"
#include "sim/cluster/cluster_options.h"
#include "sim/store/query/planner.h"

namespace penumbra::sim::auth {

/// The user of one request, and Cassandra's rules for what the user may do. Each check fails with Unauthorized.
/// An empty name stands for a superuser that is no role: the test itself, or any client of a cluster without passwords.
struct Actor {
    const ClusterOptions& options;
    const Roles& roles;
    const Catalog& catalog;
    std::string_view name;

    bool is_superuser() const { return name.empty() || roles.is_superuser(name); }
    /// The role is the user's own, or the user is a member of it.
    bool has_role(std::string_view role) const { return roles.inherited(name).contains(role); }
    bool has(Permission permission, const Resource& resource) const;

    Status require(Permission permission, const Resource& resource) const;
    Status check_read(const Table& table) const;
    Status check_write(const Table& table) const;
    Status check(const WriteRequest& request) const;
    /// Accepts every statement about roles, because run_role_statement() checks those.
    Status check(const Plan& plan) const;
};

/// Gives the creator of a keyspace, table or role all permissions on it.
void grant_to_creator(Roles& roles, const Actor& creator, const Resource& created);

}  // namespace penumbra::sim::auth
