#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/session.h"

namespace penumbra::control {

/// The superuser of a new cluster. Its password is the same word.
inline constexpr const char* kDefaultSuperuser = "cassandra";

struct RoleDefinition {
    bool can_login = false;
    bool is_superuser = false;
    std::string hash;         ///< of its password; never logged or shown
    std::string restriction;  ///< to data centres or networks; empty: none
    std::set<std::string> member_of;
    std::set<std::pair<std::string, std::string>> grants;  ///< permission and resource, as LIST PERMISSIONS prints them
    std::set<std::string> denials = {};                    ///< see cluster::Listed::restriction
};

/// The roles of one cluster.
struct RoleCatalog {
    std::map<std::string, RoleDefinition> roles;
    std::string hash_table;  ///< where the hashes were read; empty: they cannot be read
    bool checks_permissions = true;
    bool is_scylla = false;
    bool has_function_permissions = true;
    bool has_masks = false;                 ///< it knows the permissions UNMASK and SELECT_MASKED
    std::vector<std::string> skipped = {};  ///< what the cluster has for its roles and no copy carries
    bool checks_passwords = true;
    bool is_complete = true;  ///< false if it has only the roles of some users
    SteadyTime read_at = {};  ///< when read_access() began

    /// Empty if the role has no password, or if that is not known.
    std::string hash_of(const std::string& role) const { return roles.contains(role) ? roles.at(role).hash : ""; }
    bool can_log_in(const std::string& user) const { return roles.contains(user) && roles.at(user).can_login; }
};

/// The session's user must be a superuser, or have DESCRIBE on all roles. On ScyllaDB it then also needs SELECT on the
/// table role_permissions.
Task<Result<RoleCatalog>> read_roles(cluster::Session* session, std::string own_user);

/// Reads what decides the rights of the users, with a fixed number of requests. The catalog is empty and not complete
/// if the session's user lacks the permissions of read_roles(), or SELECT on the table `roles`.
Task<Result<RoleCatalog>> read_access(cluster::Session* session, std::string own_user, Deadline by);
/// Adds the session's own user and its roles, which every user may list.
Task<Status> add_own_roles(cluster::Session* session, std::string user, RoleCatalog* catalog, Deadline by);

}  // namespace penumbra::control
