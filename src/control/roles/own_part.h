#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "control/model/ownership.h"
#include "control/roles/role_catalog.h"

namespace penumbra::control {

/// Divides the target's roles and data into ours and other people's. A default one has nothing foreign. Pure.
struct OwnPart {
    /// `has_hidden` says that map-keyspace may hide a keyspace of the target.
    void add_data(const TableRecords& records, const Schemas& schemas, bool has_hidden);
    /// Call it after add_data(). A role is ours if `is_known` says so, or if both clusters have the same hash for it.
    /// So is a group of our roles that has no more grants than its namesake on the source.
    void add_roles(const RoleCatalog& source, const RoleCatalog& target, const std::string& own_user,
                   const std::function<bool(const std::string&)>& is_known);

    /// Whether a grant on everything would reach something of other people.
    bool is_shared() const { return !shared_by.empty(); }
    std::string why_shared() const { return "the target has " + shared_by; }
    /// The resources that a grant may name on the target in place of this one.
    std::vector<std::string> narrow(std::string_view permission, const std::string& resource) const;
    /// The same for a target that is shared.
    std::vector<std::string> confine(std::string_view permission, const std::string& resource) const;

    std::string shared_by;  ///< one thing that is not ours, or empty
    bool has_foreign_data = false;
    bool is_unclaimed = false;  ///< nobody else uses the target, and its default superuser has the factory password
    std::set<std::string> keyspaces;        ///< with nothing but our tables
    std::set<std::string> mixed_keyspaces;  ///< with tables of both
    std::set<std::string> foreign_keyspaces;
    std::set<TableName> tables;  ///< ours in the mixed keyspaces
    std::set<std::string> foreign_roles;
    /// No grant may name these on a shared target: they are foreign, or reach further than our part.
    std::set<std::string> closed_roles;
};

}  // namespace penumbra::control
