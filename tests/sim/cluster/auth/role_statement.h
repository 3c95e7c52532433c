#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "sim/cluster/auth/resource.h"

namespace penumbra::sim::auth {

/// A statement about roles or permissions. The USER forms become the ROLE forms.
struct RoleStatement {
    enum class Verb : std::uint8_t {
        create,
        alter,
        drop,
        grant_role,
        revoke_role,
        grant,
        revoke,
        list_roles,
        list_users,
        list_permissions,
    };

    Verb verb = Verb::create;
    std::string role;         ///< the changed role, the grantee, or the name after OF
    std::string parent;       ///< the role that is granted or revoked
    bool is_guarded = false;  ///< by IF EXISTS or IF NOT EXISTS
    std::optional<bool> can_login;
    std::optional<bool> is_superuser;
    std::optional<std::string> password;
    std::optional<std::string> hash;
    Permissions permissions;
    std::optional<Resource> resource;
    bool is_recursive = true;
};

/// `keyspace` completes the name of a table.
Result<RoleStatement> parse_role_statement(std::string_view text, std::string_view keyspace, Release release);

}  // namespace penumbra::sim::auth
