#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/accepted_users.h"
#include "control/roles/role_catalog.h"
#include "routing/phase.h"

/// Finds what users could do after a change of the primary, and cannot do now. Pure.
namespace penumbra::control {

struct NewRight {
    std::string user;      ///< its name on the current primary, if it has one there; empty for unknown users
    std::string keyspace;  ///< empty if the right is not limited to one
    std::string problem;   ///< names the user and the right, with the statement that removes it

    auto operator<=>(const NewRight&) const = default;
};

struct PrimaryChange {
    routing::Side next = routing::Side::target;
    std::set<std::pair<std::string, std::string>> tables;  ///< keyspace and name of those that change their primary
    std::set<std::pair<std::string, std::string>> masked_tables = {};
    /// The next primary checks the clients' passwords and schema changes in every phase. Only rights on rows are new.
    bool is_login_cluster = false;
    std::map<std::string, std::string> names = {};  ///< from the login map: the next primary's name of a user
    std::string own_user = {};                      ///< Penumbra's on the next primary
    cluster::AcceptedUsers accepted = {};
};

/// A catalog that is not complete decides only for the users that it has.
std::vector<NewRight> new_rights(const RoleCatalog& current, const RoleCatalog& next, const PrimaryChange& change);

/// The users whose password on the next primary is not known to work on the current one.
std::vector<NewRight> new_passwords(const RoleCatalog& current, const RoleCatalog& next, const PrimaryChange& change,
                                    const std::function<bool(const std::string&)>& has_same_password);

/// How an operator makes a user's passwords equal, and lets Penumbra know.
std::string password_remedy(const RoleCatalog& current, const RoleCatalog& next, routing::Side next_primary,
                            const std::string& user);

/// What the current primary checks and the next one does not, with the remedy. Empty if there is nothing.
std::string weaker_checks(const RoleCatalog& current, const RoleCatalog& next, routing::Side next_primary);

}  // namespace penumbra::control
