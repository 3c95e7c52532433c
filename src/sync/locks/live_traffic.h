#pragma once

#include <cstdint>

#include "base/clock.h"
#include "base/result.h"
#include "routing/scope.h"
#include "runtime/task.h"
#include "sync/locks/place.h"

namespace penumbra::sync {

/// What copy, verify and repair ask of the proxy in whose traffic they work. Implemented by proxy::DataPlane; a tool
/// that runs without a proxy passes one that answers at once. Called on the caller's shard.
class LiveTraffic {
  public:
    virtual ~LiveTraffic() = default;

    /// Returns when the writes to the place that were in flight at the call have ended on both clusters or are in the
    /// journal. It also awaits reads from the shadow, which must not see a repair half done. New requests go on. A null
    /// place stands for the whole scope.
    virtual Task<Status> settle(routing::ScopeId scope, PlacePtr place, Deadline by) = 0;

    /// From success until release(): no write to the place is in flight, and new ones wait. Keep it to milliseconds. On
    /// failure nothing is held. Places that do not meet are held at once.
    virtual Task<Status> hold(routing::ScopeId scope, PlacePtr place, Deadline by) = 0;
    virtual Task<void> release(routing::ScopeId scope, PlacePtr place) = 0;

    /// Whether a switch keeps the scope's counter updates from the shadow, and waits for their resyncs.
    virtual bool defers_counters(routing::ScopeId /*scope*/) const { return false; }
    /// Whether a change of phase holds the requests of the whole scope.
    virtual bool is_held(routing::ScopeId /*scope*/) const { return false; }
};

/// For runs without a proxy: nobody writes, so there is nothing to wait for.
class NoTraffic final : public LiveTraffic {
  public:
    Task<Status> settle(routing::ScopeId, PlacePtr, Deadline) override { co_return ok(); }
    Task<Status> hold(routing::ScopeId, PlacePtr, Deadline) override { co_return ok(); }
    Task<void> release(routing::ScopeId, PlacePtr) override { co_return; }
};

}  // namespace penumbra::sync
