#pragma once

#include <map>
#include <string>
#include <vector>

#include "control/roles/role_catalog.h"

/// Compares the roles of two clusters. Pure.
namespace penumbra::control {

/// One thing that the destination lacks.
struct RoleStep {
    std::string cql;
    std::string shown;  ///< `cql` without a hash
    /// For a server that does not know HASHED PASSWORD. Empty if `cql` has no hash, or there is no other way.
    std::vector<std::string> fallback = {};
};

struct RolePlan {
    std::vector<RoleStep> steps;      ///< roles first, then memberships and grants
    std::vector<std::string> manual;  ///< differences that a copy leaves to the operator
    std::vector<std::string> notes;
};

struct RolePlanOptions {
    std::string own_user;                      ///< Penumbra's on the destination; it is never changed
    std::map<std::string, std::string> names;  ///< from the login map
    bool overwrites_passwords = false;
};

/// The plan only adds. It never revokes, drops, or changes LOGIN or SUPERUSER of an existing role.
RolePlan plan_roles(const RoleCatalog& from, const RoleCatalog& to, const RolePlanOptions& options);

/// "<table shop.orders>" becomes "TABLE shop.orders". Empty for an unknown kind of resource.
std::string resource_cql(std::string_view resource);

}  // namespace penumbra::control
