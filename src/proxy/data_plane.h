#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "proxy/stats/refused_texts.h"
#include "proxy/stats/tenant_traffic.h"
#include "routing/router.h"
#include "runtime/task.h"
#include "sync/locks/live_traffic.h"

namespace penumbra::proxy {

/// Sums over all shards, at some moment.
struct Traffic {
    std::uint64_t connections = 0;
    std::uint64_t connections_total = 0;
    std::uint64_t requests = 0;
    std::uint64_t errors = 0;  ///< ERROR answers given to clients
    std::uint64_t held = 0;    ///< requests that waited for a fence of any kind
    std::uint64_t longest_hold_nanos = 0;
    std::uint64_t held_for_places = 0;  ///< of those held: because of a repair, a list or a counter of their partition
    std::uint64_t longest_place_hold_nanos = 0;
    std::uint64_t shadow_writes = 0;
    std::uint64_t shadow_failures = 0;
    std::uint64_t reads_not_understood = 0;  ///< taken by the primary although our parser does not know what they say
    std::uint64_t writes_not_understood = 0;
    std::uint64_t overloaded = 0;       ///< requests and answers that there was no memory for
    std::uint64_t memory_used = 0;      ///< bytes of the memory budget
    std::uint64_t shadow_not_sent = 0;  ///< owed at once: the circuit was open
    std::uint64_t shadow_given_up = 0;  ///< owed before the shadow's time was over: memory was short
    std::uint64_t circuits_open = 0;    ///< shards that hold writes back from a shadow now
};

/// How a hold went: for the operator and the audit log.
struct HoldReport {
    std::uint64_t requests_held = 0;
    Nanos waited{0};  ///< from the first shard's hold to the last shard's release
};

/// What the clients of one scope have got since the process began.
struct ScopeOutcomes {
    std::uint64_t answers = 0;
    std::uint64_t slow = 0;
    std::uint64_t failures = 0;  ///< timeouts and other errors that are not the client's fault
    std::uint64_t refusals = 0;  ///< invalid, unauthorized, or a syntax error
};

/// The errors of ScopeOutcomes.
struct ScopeErrors {
    std::uint64_t failures = 0;
    std::uint64_t refusals = 0;

    std::uint64_t total() const { return failures + refusals; }
};

/// All proxy shards as one, for the control plane. Calls may come from any shard and return there.
class DataPlane : public sync::LiveTraffic {
  public:
    /// Every shard serves by `router` when this returns. Requests under way finish under the snapshot they took.
    virtual Task<void> publish(routing::RouterPtr router) = 0;
    virtual Task<Traffic> traffic() = 0;
    /// Timestamps that are given out run so far ahead of our clock from now on.
    virtual Task<void> lead_timestamps(Nanos lead) = 0;
    /// Of a scope that the caller holds: repairs get their places under that hold. A switch waits until nothing is
    /// pending, and a pending list or counter requires such a place.
    virtual void share_hold(routing::ScopeId scope) = 0;
    /// No further place is given. False while a repair still has one; it expires when the hold is released.
    virtual bool unshare_hold(routing::ScopeId scope) = 0;
    /// For a failover: new requests of the scopes wait until resume(). Those in flight stop waiting for `lost` after
    /// `grace`. Returns when all have ended, or fails with the scopes still paused.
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
