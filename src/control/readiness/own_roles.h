#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/cluster.h"
#include "control/roles/role_catalog.h"

namespace penumbra::control {

/// The roles that the clients' users have listed for themselves, on a cluster where Penumbra's user cannot list all.
/// Each costs a login and two requests, so they are kept and refreshed in turn. Control shard, one call at a time.
class OwnRoles {
  public:
    static constexpr std::size_t kAtOnce = 16;

    explicit OwnRoles(cluster::Cluster& cluster) : cluster_(cluster) {}

    /// Asks each new user, and at least the kAtOnce that were asked longest ago. A failure keeps the answers so far.
    Task<Status> add_to(RoleCatalog* catalog, std::vector<cluster::LoginPtr> users, Deadline by);

  private:
    struct Listed {
        RoleCatalog roles;       ///< empty if the cluster refuses the login
        std::uint64_t turn = 0;  ///< 0 until it has answered
    };

    Task<Status> ask(cluster::LoginPtr login, Deadline by);

    cluster::Cluster& cluster_;
    std::map<cluster::Login, Listed> listed_;
    std::uint64_t turns_ = 0;
};

}  // namespace penumbra::control
