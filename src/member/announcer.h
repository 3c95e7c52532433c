#pragma once

#include <functional>

#include "fleet/member.h"
#include "proxy/proxy.h"

namespace penumbra::member {

/// Keeps the leader's announcements in line with what its shards write and its journal holds. Control shard.
class Announcer {
  public:
    Announcer(fleet::Member& member, proxy::Proxy& proxy, std::function<fleet::Scopes()> pending)
        : member_(member), proxy_(proxy), pending_(std::move(pending)) {}

    void announce(const fleet::Scopes& scopes);
    /// After each input of the member: lets the shards write the scopes that are confirmed by now.
    void allow_confirmed();
    /// Retracts the scopes that have gone idle, until `stop`.
    Task<void> run(StopSignal* stop);

  private:
    Task<void> sweep();

    fleet::Member& member_;
    proxy::Proxy& proxy_;
    const std::function<fleet::Scopes()> pending_;
    fleet::Scopes announced_;
    fleet::Scopes unconfirmed_;
    fleet::Scopes idle_;  ///< of the running sweep; an announcement takes its scopes out
};

}  // namespace penumbra::member
