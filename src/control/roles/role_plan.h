#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/accepted_users.h"
#include "control/roles/own_part.h"
#include "control/roles/resources.h"
#include "control/roles/role_catalog.h"
#include "control/roles/role_ledger.h"
#include "routing/phase.h"

/// Compares the roles of two clusters. Pure.
namespace penumbra::control {

/// One thing that the destination lacks.
struct RoleStep {
    std::string cql;
    std::string shown;  ///< `cql` without a hash
    /// For a server that does not know HASHED PASSWORD. Empty if `cql` has no hash, or there is no other way.
    std::vector<std::string> fallback = {};
    std::string creates = {};  ///< the role, if `cql` is a CREATE
};

struct RolePlan {
    std::vector<RoleStep> steps;           ///< roles first, then memberships and grants
    std::vector<std::string> manual;       ///< differences that a copy leaves to the operator
    std::set<std::string> after_creation;  ///< those of them that require a role of `steps`
    std::vector<std::string> notes;
    std::vector<std::string> namesakes;                ///< the target's foreign roles that have the name of one to copy
    std::map<std::string, std::set<std::string>> had;  ///< the destination's RoleRecord::had from now on
};

struct RolePlanOptions {
    std::string own_user;                      ///< Penumbra's on the destination; it is never changed
    std::map<std::string, std::string> names;  ///< from the login map
    bool overwrites_passwords = false;
    routing::Side side = routing::Side::target;  ///< the destination
    cql::SchemaPtr schema = {};                  ///< the destination's
    OwnPart ours = {};
    const RoleRecords* records = nullptr;
    cluster::AcceptedUsers adopted =
        {};                      ///< these get the origin's password, and also what the destination has removed
    bool is_primary = false;     ///< the destination serves applications, so its passwords count
    bool keeps_dropped = false;  ///< a role that the destination has dropped is not created again
};

/// The plan never revokes, drops, or changes LOGIN or SUPERUSER of an existing role. It leaves foreign roles alone.
RolePlan plan_roles(const RoleCatalog& from, const RoleCatalog& to, const RolePlanOptions& options);

/// The command by which an operator states that a role is ours.
std::string adopt_command(routing::Side to, std::string_view role);

}  // namespace penumbra::control
