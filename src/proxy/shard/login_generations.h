#pragma once

#include <cstdint>
#include <map>

#include "base/clock.h"
#include "cluster/identity.h"

namespace penumbra::proxy {

/// Decides whether a new client may use the open connections of earlier clients with the same password, on the cluster
/// that has not checked its login. After a refusal there, new clients get another cluster::Login::generation. They then
/// log in themselves, and the earlier clients keep their connections, as they would without Penumbra. One shard.
class LoginGenerations {
  public:
    /// A verdict holds this long, like one in a server's own cache.
    static constexpr Nanos kValidity = Seconds(2);

    /// Each `login` has generation 0.
    std::uint32_t current(const cluster::Login& login) const;
    bool is_checked(const cluster::Login& login, SteadyTime now) const;
    void accepted(const cluster::Login& login, SteadyTime now);
    /// The cluster has refused the login, or has not responded. `is_connected`: the current generation has connections
    /// to it.
    void refused(const cluster::Login& login, bool is_connected, SteadyTime now);

  private:
    struct Verdict {
        std::uint32_t generation = 0;
        bool is_refused = false;
        SteadyTime at;
    };

    std::map<cluster::Login, Verdict> verdicts_;
};

}  // namespace penumbra::proxy
