#pragma once

#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "cluster/session.h"
#include "cql/protocol/rows.h"

namespace penumbra::cluster {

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
    bool empty() const { return given_.empty(); }

  private:
    bool has(std::string_view right, std::string resource) const {
        return given_.contains({std::string(right), std::move(resource)});
    }
    std::set<std::pair<std::string, std::string>> given_;  ///< right and resource
};

/// What a cluster lets our own user do.
struct OwnRights {
    std::string user;
    bool unlimited = false;  ///< a superuser, or the cluster checks no permissions
    Rights given;
};

/// `roles`: of LIST ROLES OF a user, itself included. A superuser is given few rights and has them all.
bool has_superuser(const cql::Rows& roles);

/// Asks the cluster for the rights of `user`, which is the session's login. Only reads.
Task<Result<OwnRights>> read_own_rights(Session* session, std::string user, Deadline by);

}  // namespace penumbra::cluster
