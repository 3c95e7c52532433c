#pragma once

#include <string>
#include <vector>

#include "cluster/rights.h"
#include "cql/schema/schema.h"

namespace penumbra::control {

/// The statements, each with its semicolon, that a user with limited rights still needs on a cluster. Pure.
std::vector<std::string> grants_to_read_roles(const cluster::OwnRights& own, const cql::Schema& there);
/// A user can grant only the permissions that it has, and the roles may have any.
std::vector<std::string> grants_to_copy_roles(const cluster::OwnRights& own, const cql::Schema& there);

/// Both lists as advice: only a source with passwords requires them. Empty if Penumbra's user has all rights.
std::string role_grant_advice(const cluster::OwnRights& own, const cql::Schema& there);

}  // namespace penumbra::control
