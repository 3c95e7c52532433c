#pragma once

#include <atomic>
#include <memory>
#include <set>
#include <vector>

#include "proxy/data_plane.h"
#include "proxy/proxy_shard.h"
#include "proxy/starved_holds.h"
#include "proxy/stats/fleet_counts.h"
#include "runtime/notifier.h"

namespace penumbra::proxy {

/// The proxy on all its shards: starts and stops them, and is the data plane that the control plane steers.
class Proxy final : public DataPlane {
  public:
    /// The clusters are started on these shards already, the first publish() makes the rest; `context` outlives this.
    Proxy(ProxyContext& context, std::vector<Shard*> shards);
    ~Proxy() override;

    /// Takes clients from now on, by the router published before. The address bound (port 0 takes a free one, with one
    /// shard).
    Task<Result<Endpoint>> listen();
    /// For good: what is published from then on serves nobody.
    Task<void> stop(Deadline by);

    Task<void> publish(routing::RouterPtr router) override;
    /// The one published last. Any thread.
    routing::RouterPtr router() const;
    Task<Traffic> traffic() override;
    Task<Traffic> fleet_traffic() override;
    std::uint64_t journal_demand() const override;
    Task<Status> recall(routing::ScopeId scope, Deadline by) override;
    void share(routing::ScopeId scope) override;
    Task<void> lead_timestamps(ClockLeads leads) override;
    Task<Status> pause(std::vector<routing::ScopeId> scopes, routing::Side lost, Nanos grace) override;
    Task<void> resume(routing::ScopeId scope) override;
    Task<std::map<routing::ScopeId, ScopeErrors>> failures() override;
    Task<TenantRates> tenant_rates() override;
    Task<std::vector<ScopeOutcomes>> outcomes(std::vector<routing::ScopeId> scopes, Nanos slow_after) override;
    void share_hold(routing::ScopeId scope) override;
    bool unshare_hold(routing::ScopeId scope) override;
    Task<bool> await_places(routing::ScopeId scope, Deadline by) override;
    Task<HoldReport> last_hold(routing::ScopeId scope) override;
    std::vector<RefusedText> refused_texts(routing::ScopeId scope) const override {
        return context_.refused_texts->of(scope);
    }
    Task<Status> settle(routing::ScopeId scope, sync::PlacePtr place, Deadline by) override;
    Task<Status> hold(routing::ScopeId scope, Deadline by) override;
    Task<Status> hand_over(routing::ScopeId scope, routing::Side next, SlowWrites slow, Deadline by) override;
    Task<void> restart_reads(routing::ScopeId scope, sync::WatchedRowsPtr rows) override;
    Task<void> watch(routing::ScopeId scope, sync::WatchedRowsPtr rows) override;
    Task<void> set_catch_up(routing::ScopeId scope, CatchUpMode mode) override;
    bool defers_counters(routing::ScopeId scope) const override;
    bool is_held(routing::ScopeId scope) const override;
    Task<void> release(routing::ScopeId scope) override;
    Task<Status> hold(routing::ScopeId scope, sync::PlacePtr place, Deadline by) override;
    Task<void> release(routing::ScopeId scope, sync::PlacePtr place) override;

    /// This proxy is one of a fleet, with this part in it from now on.
    Task<void> take_part(FleetPart part);
    /// These two are for a follower. An answer is slow if it takes longer than `slow_after`.
    Task<ShareUse> renew_share(ShareRenewal renewal);
    Task<FleetCounts> own_counts(Nanos slow_after);
    /// For the leader. Returns the `slow_after` of the last outcomes().
    Nanos add_counts(const FleetCounts& of_follower);
    /// See WrittenScopes.
    void allow_writes(const std::vector<routing::ScopeId>& scopes);
    Task<std::set<routing::ScopeId>> sweep_writes();
    /// Waits for all requests of the scopes that are in flight, reads too.
    Task<Status> settle_all(std::vector<routing::ScopeId> scopes, Deadline by);
    /// For a leader that takes no more requests. Its reads in flight go to the next leader. With SlowWrites::await, a
    /// slow write gets a follow-up and may end without the lease. Any other times out once it has taken
    /// `longest_write`.
    Task<Status> end_leased_requests(std::vector<routing::ScopeId> scopes, SlowWrites slow, Nanos longest_write,
                                     Deadline by);
    /// Closes every client's connection; drivers connect anew.
    Task<void> hang_up();

    /// From the control shard: to every client that registered for it.
    void push_schema_event(const Bytes& frame);
    /// From the control shard: replaces ProxyOptions::logins, also for the clients that have logged in.
    void set_logins(const LoginPolicy& logins);
    LoginPolicy logins() const;
    /// From the control shard: what PeerWatch found.
    void set_peers(const ProxiesUp& up, const PeerChange& change);

  private:
    using ShardVisit = std::function<void(ProxyShard&)>;
    using ShardWait = std::function<Task<Status>(ProxyShard*)>;

    /// Runs `visit` on one shard after the other. These three skip a shard that has no routes yet, or has stopped.
    Task<void> visit_shards(ShardVisit visit);
    /// Does not wait for the shards.
    void post_to_shards(const ShardVisit& visit);
    /// Runs `wait` on all shards at once, and returns the first error.
    Task<Status> await_shards(const ShardWait& wait);
    std::optional<FleetPart> fleet_part() const;

    struct PerShard {
        Shard* shard;
        std::unique_ptr<ProxyShard> proxy;
    };

    struct Hold {
        SteadyTime since;
        bool shared = false;                         ///< places may join
        std::vector<sync::PlacePtr> borrowers = {};  ///< the places that have joined
    };
    enum class Taken : std::uint8_t { no, alone, shared };
    bool take_hold(routing::ScopeId scope);
    /// A place goes beside other places, under a whole hold that is shared, and never beside another one.
    Taken take_place(routing::ScopeId scope, const sync::PlacePtr& place);
    bool has_places(routing::ScopeId scope);
    /// The places that have borrowed the hold expire with it.
    void end_loans(routing::ScopeId scope);
    /// True if the place had borrowed the scope's hold.
    bool return_hold(routing::ScopeId scope, const sync::PlacePtr& place);

    ProxyContext& context_;
    std::vector<PerShard> shards_;
    StarvedHolds starved_holds_;
    Notifier holds_changed_;            ///< a hold or a place has ended, or a hold is shared
    std::atomic<bool> stopped_{false};  ///< before any shard is: none may be made again
    mutable std::mutex mutex_;          // guards the rest: holds come from any background shard
    routing::RouterPtr router_;
    std::optional<LoginPolicy> logins_;
    std::optional<FleetPart> part_;  ///< for shards that the first routes make; none: no fleet
    std::unordered_map<routing::ScopeId, Hold> holds_;
    std::unordered_map<routing::ScopeId, std::vector<sync::PlacePtr>> places_;
    std::unordered_map<routing::ScopeId, HoldReport> reports_;
    std::set<routing::ScopeId> deferring_;  ///< see CatchUpMode::defers_counters_for
    std::set<routing::ScopeId> paused_;
    FleetCounts of_followers_;
    Nanos slow_after_{0};
};

}  // namespace penumbra::proxy
