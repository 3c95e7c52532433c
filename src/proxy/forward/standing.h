#pragma once

#include <atomic>
#include <cstdint>
#include <string_view>

#include "base/clock.h"
#include "fleet/rules.h"
#include "fleet/standing.h"
#include "proxy/forward/pause_meter.h"

namespace penumbra::proxy {

/// In the reply to a fleet message: the clusters that the receiver cannot reach.
constexpr std::string_view kClustersDownOption = "PENUMBRA_CLUSTERS_DOWN";
/// In the same reply: the error of a call. It is empty for success.
constexpr std::string_view kFleetReplyOption = "PENUMBRA_FLEET_REPLY";
/// In the same reply: what a call returns, in pieces that each fit into a CQL string.
constexpr std::string_view kFleetResultOption = "PENUMBRA_FLEET_RESULT";

/// Goes with a forwarded request: it is for the leader of that term, and was sent when that round of beats was new.
struct ForwardMark {
    std::uint64_t term = 0;
    std::uint64_t round = 0;
    bool operator==(const ForwardMark&) const = default;
};

/// In ForwardMark::round: the follower has drawn this read for a comparison with the shadow.
constexpr std::uint64_t kDrawnRead = std::uint64_t{1} << 63U;
/// In ForwardMark::round: the follower has sent this write to the shadow, which may have applied it.
constexpr std::uint64_t kWasShadowed = std::uint64_t{1} << 62U;

/// Marks a fleet message whose reply waits until the receiver has carried it out.
constexpr ForwardMark kCallMark{.term = 1};

/// What this proxy may do now as a member of its fleet. Written by the control shard, asked by all shards for each
/// request that is forwarded, or that only the leader may serve.
class Standing {
  public:
    /// The clock of this proxy's own permissions: the times of load(), its share and its leased splits.
    SteadyTime now() const { return pauses_.now(); }
    fleet::Standing load() const {
        return {until(leads_until_), until(member_until_), term_, round_, until(awake_until_)};
    }
    /// Has the lease: may send such a request to the clusters, or give its answer.
    bool leads() const { return load().leads(now()); }
    /// The leader counts on this proxy to hear of what begins to move.
    bool is_member() const { return load().is_member(now()); }
    /// For requests that are forwarded from here.
    ForwardMark mark() const { return {term_, round_}; }
    /// Whether a leader takes a request with this mark. One that was stopped finds some whose clients have gone on
    /// since.
    bool accepts(const ForwardMark& mark) const { return load().accepts(mark.term, mark.round, now()); }

    /// `mark`: of a follower the newest round that it has heard, of the leader the oldest that it accepts. The times
    /// are of lease_clock().
    void set(SteadyTime leads_until, SteadyTime member_until, ForwardMark mark,
             SteadyTime awake_until = SteadyTime::max()) {
        pauses_.sample();
        // A step of the clock refuses requests only until this call.
        awake_until_ = pauses_.convert(awake_until, Nanos(0)).time_since_epoch().count();
        // The end of a lease that grows comes last: old requests must not meet the new lease and the old round.
        term_ = mark.term;
        round_ = mark.round;
        member_until_ = pauses_.convert(member_until, fleet::kCutOff).time_since_epoch().count();
        leads_until_ = pauses_.convert(leads_until, fleet::kLease).time_since_epoch().count();
    }

  private:
    static SteadyTime until(const std::atomic<std::int64_t>& end) { return SteadyTime(Nanos(end.load())); }

    PauseMeter pauses_;
    std::atomic<std::int64_t> leads_until_{0}, member_until_{0}, awake_until_{0};
    std::atomic<std::uint64_t> term_{0}, round_{0};
};

}  // namespace penumbra::proxy
