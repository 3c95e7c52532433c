#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>

#include "base/result.h"
#include "sim/cluster/auth/resource.h"
#include "sim/store/catalog.h"
#include "sim/store/ids.h"

namespace penumbra::sim::auth {

using RoleNames = std::set<std::string, std::less<>>;

struct Role {
    bool can_login = false;
    bool is_superuser = false;
    std::string hash = {};  ///< empty: the role has no password
    RoleNames member_of = {};
    std::map<Resource, Permissions> grants = {};  ///< no entry is empty
};

/// A bcrypt hash of the lowest cost. Every simulated cluster can check it.
std::string hash_password(std::string_view password, Ids& ids);
bool is_password_hash(std::string_view text);

/// The content of system_auth, as a value. Each name in a `member_of` or in a grant on a role is a key of `by_name`.
struct Roles {
    ByName<Role> by_name;

    /// The roles of a new cluster with passwords: the superuser `cassandra`.
    static Roles initial(Ids& ids);

    const Role* find(std::string_view name) const;
    /// Fails with BadCredentials.
    Status log_in(std::string_view user, std::string_view password) const;
    /// The role and all that it is a member of, directly or not. Empty if the role does not exist.
    RoleNames inherited(std::string_view name) const;
    bool is_superuser(std::string_view name) const;
    bool has(std::string_view name, Permission permission, const Resource& resource) const;
    bool exists(const Resource& resource, const Catalog& catalog) const;

    /// Also removes the memberships in the role and the grants on it.
    void drop(const std::string& name);
    /// Removes the grants on dropped keyspaces and tables.
    void keep_only(const Catalog& catalog);
};

}  // namespace penumbra::sim::auth
