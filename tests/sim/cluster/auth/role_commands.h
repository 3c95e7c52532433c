#pragma once

#include "sim/cluster/auth/actor.h"
#include "sim/cluster/auth/role_statement.h"

namespace penumbra::sim::auth {

/// Authorizes and runs a statement about roles or permissions. `roles` is the object that the actor refers to.
Result<ResultSet> run_role_statement(const Plan& plan, const Actor& actor, Roles& roles, Ids& ids);

/// LIST ROLES and LIST USERS.
Result<ResultSet> list_roles(const RoleStatement& list, const Actor& actor);
Result<ResultSet> list_permissions(const RoleStatement& list, const Actor& actor);

/// Refuses a statement that names something absent. Penumbra looks for this error's text.
Status require_existing(const Actor& actor, const Resource& resource);
/// Cassandra answers with a server error, whose text Penumbra looks for.
Status require_authorizer(const Actor& actor, std::string_view operation);

}  // namespace penumbra::sim::auth
