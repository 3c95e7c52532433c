#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "cluster/session.h"
#include "cql/protocol/rows.h"

namespace penumbra::cluster {

/// What one row of LIST PERMISSIONS means. Only DataStax Enterprise has the other kinds.
enum class Listed : std::uint8_t {
    grant,
    grantable,    ///< the role may pass the permission on, but does not have it
    restriction,  ///< a RESTRICT, or a grant on some rows of a table
};
Listed kind_of_listed(const cql::Row& row);

/// What LIST ALL PERMISSIONS OF a user says, the rights of its roles included.
class Rights {
  public:
    static Result<Rights> from(const cql::Rows& listed);
    /// `resource`: as the servers write it, such as "<keyspace shop>".
    void add(std::string right, std::string resource) { given_.emplace(std::move(right), std::move(resource)); }

    /// Whether `right` is given on the keyspace, or on what holds it. An empty name: on all keyspaces.
    bool cover(std::string_view right, std::string_view keyspace) const;
    /// On the table, or on what holds it.
    bool cover(std::string_view right, std::string_view keyspace, std::string_view table) const;
    /// On all functions of the keyspace.
    bool cover_functions(std::string_view right, std::string_view keyspace) const;
    /// On a function of this name, whatever its arguments.
    bool cover_function(std::string_view right, std::string_view keyspace, std::string_view name) const;
    /// On exactly this resource.
    bool has(std::string_view right, std::string resource) const {
        return given_.contains({std::string(right), std::move(resource)});
    }
    bool empty() const { return given_.empty() && restrictions_.empty(); }
    /// See Listed::restriction. The other members ignore them.
    void restrict(std::string what) { restrictions_.insert(std::move(what)); }
    const std::set<std::string>& restrictions() const { return restrictions_; }

  private:
    std::set<std::pair<std::string, std::string>> given_;  ///< right and resource
    std::set<std::string> restrictions_;
};

/// What a cluster lets our own user do.
struct OwnRights {
    std::string user;
    bool unlimited = false;  ///< a superuser, or the cluster checks no permissions
    Rights given;
    bool is_superuser = false;
};

/// `roles`: of LIST ROLES OF a user, itself included. A superuser is given few rights and has them all.
bool has_superuser(const cql::Rows& roles);

/// Asks the cluster for the rights of `user`, which is the session's login. Only reads.
Task<Result<OwnRights>> read_own_rights(Session* session, std::string user, Deadline by);
/// The rights of another user. Nothing if it does not exist or cannot log in. The session's user needs DESCRIBE on all
/// roles, and on ScyllaDB what read_stored_grants() needs.
Task<Result<std::optional<OwnRights>>> read_user_rights(Session* session, std::string user, Deadline by);

/// The keyspaces that have this table of the role system. ScyllaDB 6.0 moved the tables, and an upgraded cluster keeps
/// the old ones, so the newer place comes first.
std::vector<std::string_view> auth_keyspaces(const cql::Schema& schema, std::string_view table);
/// False for ScyllaDB before 5.4.
bool has_function_permissions(const cql::Schema& schema);

/// Pairs of right and resource, by role.
using GrantsByRole = std::map<std::string, std::set<std::pair<std::string, std::string>>>;
/// Reads the table role_permissions, because ScyllaDB lists the permissions of other roles only for a superuser. No
/// `roles` means all.
Task<Result<GrantsByRole>> read_stored_grants(Session* session, std::vector<std::string> roles, Deadline by);
/// "data/shop/orders" becomes "<table shop.orders>", as LIST PERMISSIONS prints it.
std::string listed_resource(std::string_view stored);

}  // namespace penumbra::cluster
