#pragma once

#include <cstdint>
#include <string>

#include "cluster/session.h"
#include "schema/role_statement.h"

namespace penumbra::schema {

enum class MayRun : std::uint8_t {
    no,
    by_grant,
    always,  ///< the user is a superuser, or the cluster checks no permissions
};

/// Whether the session's cluster would let `user` run the statement. The session's user requires DESCRIBE on all roles.
/// Where servers differ, as for GRANT ALL, only a superuser may.
Task<Result<MayRun>> may_run(cluster::Session* session, std::string user, const RoleStatement* statement, Deadline by);

}  // namespace penumbra::schema
