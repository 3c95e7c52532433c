#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "cluster/identity.h"
#include "cluster/pool.h"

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
};

}  // namespace penumbra::proxy
