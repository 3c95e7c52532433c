#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "cluster/identity.h"
#include "cluster/pool.h"
#include "routing/phase.h"

namespace penumbra::proxy {

/// The users as which the clients' requests reach the two clusters.
struct LoginPolicy {
    enum class Shadow : std::uint8_t {
        service,  ///< the configured user writes to the shadow: only the primary checks permissions
        client,   ///< the client's own user, or what it is called there
    };
    Shadow shadow = Shadow::service;
    /// By Side: what a user of the other cluster is called there. Any other user keeps its name and password.
    std::map<std::string, cluster::Credentials, std::less<>> names[2];

    /// The login on `side` of a client that the other cluster has accepted.
    cluster::LoginPtr login_on(routing::Side side, const cluster::LoginPtr& login) const {
        const auto& mapped = names[static_cast<std::size_t>(side)];
        const auto found = mapped.find(login->user);
        return found == mapped.end() ? login : cluster::plain_login(found->second);
    }
};

}  // namespace penumbra::proxy
