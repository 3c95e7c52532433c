#pragma once

#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "routing/scope.h"
#include "runtime/task.h"
#include "sync/locks/place.h"

namespace penumbra::proxy {

/// The followers of a fleet's leader, as far as they serve shadowed migrations: see Share. Any shard.
class Followers {
  public:
    /// Returns when no follower begins a write to these scopes or tables, or answers a read of these scopes. That takes
    /// one round trip, or fleet::kSilence if a follower is silent. It lasts until as many calls of share(). With
    /// `only_in`, the caller does not wait for writes of other scopes.
    virtual Task<void> recall(std::vector<routing::ScopeId> ids, std::optional<routing::ScopeId> only_in) = 0;
    virtual void share(routing::ScopeId id) = 0;
    /// See sync::LiveTraffic::settle(). It includes later writes that are not above the sync::TimestampFloors.
    virtual Task<Status> settle(routing::ScopeId scope, sync::PlacePtr place, Deadline by) = 0;

  protected:
    ~Followers() = default;
};

}  // namespace penumbra::proxy
