#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/session.h"

namespace penumbra::control {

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
};

/// The session's user must be a superuser, or have DESCRIBE on all roles. On ScyllaDB it then also needs SELECT on the
/// table role_permissions.
Task<Result<RoleCatalog>> read_roles(cluster::Session* session, std::string own_user);

}  // namespace penumbra::control
