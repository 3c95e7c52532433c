#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "cluster/session.h"

/// Reads the tables of the role system, which takes one request however many roles there are.
namespace penumbra::cluster {

struct StoredRole {
    bool can_login = false;
    bool is_superuser = false;
    std::string hash;  ///< of its password; never logged or shown
    std::set<std::string> member_of;
};

/// Requires SELECT on the table `roles`.
Task<Result<std::map<std::string, StoredRole>>> read_stored_roles(Session* session, Deadline by);

enum class Restriction : std::uint8_t { cidr_groups, datacenters };
/// The roles with such a restriction, which only Cassandra has. Requires SELECT on restriction_table().
Task<Result<std::set<std::string>>> read_restricted_roles(Session* session, Restriction kind, Deadline by);
/// In the keyspace system_auth. Empty if the cluster has no such table.
std::string_view restriction_table(const cql::Schema& schema, Restriction kind);

/// False only if a node's settings show that it enforces no CIDR rules.
Task<Result<bool>> may_enforce_cidr_rules(Session* session, Deadline by);
/// Whether a read has failed because a node from before Cassandra `release` lacks the table. The schema is that of one
/// node, which may be ahead of the others in an upgrade.
bool predates_table(const Session& session, const std::string& release, const Error& error);

bool is_unauthorized(const Error& error);
/// The same without the Unauthorized that Cassandra sends while it cannot read its own tables of permissions.
bool lacks_permission(const Error& error);

}  // namespace penumbra::cluster
