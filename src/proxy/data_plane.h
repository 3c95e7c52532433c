#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "proxy/shard/catch_up_mode.h"
#include "proxy/shard/timestamps.h"
#include "proxy/shard/write_patience.h"
#include "proxy/stats/refused_texts.h"
#include "proxy/stats/tenant_traffic.h"
#include "proxy/stats/traffic.h"
#include "routing/router.h"
#include "runtime/task.h"
#include "sync/locks/live_traffic.h"
#include "sync/locks/watched_rows.h"

namespace penumbra::proxy {

/// How a hold went: for the operator and the audit log.
struct HoldReport {
    std::uint64_t requests_held = 0;
    Nanos waited{0};  ///< from the first shard's hold to the last shard's release
};

/// All proxy shards as one, for the control plane. Calls may come from any shard and return there.
class DataPlane : public sync::LiveTraffic {
  public:
    /// Every shard serves by `router` when this returns. Requests under way finish under the snapshot they took.
    virtual Task<void> publish(routing::RouterPtr router) = 0;
    /// Of this process alone.
    virtual Task<Traffic> traffic() = 0;
    /// With the requests and errors that followers have served themselves. The other sums always include them.
    virtual Task<Traffic> fleet_traffic() { return traffic(); }
    /// See JournalDemand. It waits for no shard.
    virtual std::uint64_t journal_demand() const { return 0; }
    /// From now on, each write gets its timestamp by the lead of its primary.
    virtual Task<void> lead_timestamps(ClockLeads leads) = 0;

    /// A change of phase requires that this proxy alone serves the scope, from success until share(). Clients do not
    /// wait. Call share() after a failure too.
    virtual Task<Status> recall(routing::ScopeId /*scope*/, Deadline /*by*/) { co_return ok(); }
    virtual void share(routing::ScopeId /*scope*/) {}

    using sync::LiveTraffic::hold;
    using sync::LiveTraffic::release;
    /// From success until release(), new requests of the scope wait. The writes in flight have ended, except for slow
    /// ones: see WritePatience and CatchUpMode. Reads in flight go on. On failure nothing is held.
    virtual Task<Status> hold(routing::ScopeId scope, Deadline by) = 0;
    virtual Task<void> release(routing::ScopeId scope) = 0;
    /// For a held scope whose primary is about to be `next`. On success each slow write has ended, or `next` has it.
    /// Until release(), a request that delays the resync of its rows gives way too.
    virtual Task<Status> hand_over(routing::ScopeId scope, routing::Side next, SlowWrites slow, Deadline by) = 0;
    /// The reads of these rows that are in flight run again after the hold.
    virtual Task<void> restart_reads(routing::ScopeId scope, sync::WatchedRowsPtr rows) = 0;
    /// From now on, the scope's requests touch `rows` when they end, and not those of the last call. May be null.
    virtual Task<void> watch(routing::ScopeId scope, sync::WatchedRowsPtr rows) = 0;
    /// The mode lasts until the next call.
    virtual Task<void> set_catch_up(routing::ScopeId scope, CatchUpMode mode) = 0;
    /// Of a scope that the caller holds: repairs get their places under that hold. A switch waits until nothing is
    /// pending, and a pending list or counter requires such a place.
    virtual void share_hold(routing::ScopeId scope) = 0;
    /// No further place is given. False while a repair still has one; it expires when the hold is released.
    virtual bool unshare_hold(routing::ScopeId scope) = 0;
    /// True once no repair has a place under the scope's shared hold, and false if one still has at the deadline.
    virtual Task<bool> await_places(routing::ScopeId scope, Deadline by) = 0;
    /// For a failover: new requests of the scopes wait until resume(), and reads in flight run again then. Writes stop
    /// waiting for `lost` after `grace`. Returns when all have ended, or fails with the scopes still paused.
    virtual Task<Status> pause(std::vector<routing::ScopeId> scopes, routing::Side lost, Nanos grace) = 0;
    virtual Task<void> resume(routing::ScopeId scope) = 0;
    /// Scopes without errors are left out.
    virtual Task<std::map<routing::ScopeId, ScopeErrors>> failures() = 0;
    /// In the order of `scopes`. From now on an answer of theirs is slow if it takes longer than `slow_after`.
    virtual Task<std::vector<ScopeOutcomes>> outcomes(std::vector<routing::ScopeId> scopes, Nanos slow_after) = 0;
    /// See TenantTraffic.
    virtual Task<TenantRates> tenant_rates() = 0;
    /// Of the last hold of the scope that was released.
    virtual Task<HoldReport> last_hold(routing::ScopeId scope) = 0;
    /// What a switch would turn into errors: statements of the scope that its shadow refuses for what they say.
    virtual std::vector<RefusedText> refused_texts(routing::ScopeId) const { return {}; }
};

}  // namespace penumbra::proxy
