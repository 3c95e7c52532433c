#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/identity.h"
#include "cluster/rights.h"
#include "control/readiness/server_limits.h"
#include "control/readiness/time_zones.h"
#include "control/roles/role_catalog.h"
#include "cql/schema/schema.h"
#include "runtime/task.h"

namespace penumbra::cluster {
class Cluster;
}

namespace penumbra::control {

struct LoginProbe {
    bool is_accepted = false;
    std::optional<cluster::OwnRights> rights;  ///< empty if the cluster does not list them
};

struct Preparation {
    std::string refusal = {};  ///< empty if the cluster prepares the text
    /// The names in its result. Empty if Penumbra's user lacks the permission to see them.
    std::vector<std::string> columns = {};
};

enum class Derived : std::uint8_t { index, view };
/// The table of each node that lists the finished builds.
constexpr std::string_view build_table(Derived kind) {
    return kind == Derived::index ? "IndexInfo" : "built_views";
}

struct NodeBuilds {
    std::string node;
    bool is_local = true;
    Result<std::set<std::pair<std::string, std::string>>> built;  ///< keyspace and name
};

/// Tries on one cluster what applications would do there, and writes nothing. An Error means that the cluster gave no
/// verdict. Control shard.
class ClusterProbe {
  public:
    virtual ~ClusterProbe() = default;
    virtual cql::SchemaPtr schema() const = 0;
    virtual std::string own_user() const = 0;
    /// Empty if it is not known.
    virtual std::string local_datacenter() const = 0;
    /// Whether most local nodes respond late. A login that only confirms an earlier result then waits.
    virtual bool is_slow() const { return false; }
    /// The statement as an operator must run it directly on this cluster.
    virtual std::string for_operator(const std::string& statement) const = 0;
    virtual Task<Result<LoginProbe>> log_in(cluster::LoginPtr login, Deadline by) = 0;
    /// The same without a password: the configured user asks whether `user` may log in, and for its rights.
    virtual Task<Result<LoginProbe>> look_up(std::string user, Deadline by) = 0;
    /// See read_access(). If the configured user cannot list all roles, each of `users` lists its own.
    virtual Task<Result<RoleCatalog>> access(std::vector<cluster::LoginPtr> users, Deadline by) = 0;
    virtual Task<Result<Preparation>> prepare(std::string text, Deadline by) = 0;
    virtual Task<std::vector<NodeBuilds>> builds(Derived kind, Deadline by) = 0;
    /// Empty if the server does not show its settings to Penumbra's user.
    virtual Task<Result<ServerSettings>> settings(Deadline by) = 0;
    virtual Task<Result<TimeZones>> time_zones(Deadline by) = 0;
};

std::unique_ptr<ClusterProbe> probe_of(cluster::Cluster& cluster);

}  // namespace penumbra::control
