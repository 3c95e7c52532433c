#pragma once

#include <functional>
#include <memory>
#include <set>
#include <vector>

#include "proxy/exchange/exchange_pool.h"

namespace penumbra::proxy {

/// The waits of one shard for its requests in flight. Each waits only for the requests that it depends on, and only for
/// those that were in flight when it began. DataPlane and sync::LiveTraffic say what each one guarantees.
class Drains {
  public:
    Drains(ShardServices& shard, ExchangePool& exchanges) : shard_(shard), exchanges_(exchanges) {}

    /// A null `place` stands for all rows of the scope.
    Task<Status> settle(routing::ScopeId scope, const sync::PlacePtr& place, Deadline by);
    /// Waits for reads too.
    Task<Status> settle_all(std::vector<routing::ScopeId> scopes, Deadline by);

    /// The caller releases these two at the ScopeGate, also after a failure.
    Task<Status> hold(routing::ScopeId scope, Deadline by);
    Task<Status> hold(routing::ScopeId scope, const sync::PlacePtr& place, SlowWrites slow, Deadline by);

    Task<Status> hand_over(routing::ScopeId scope, routing::Side next, SlowWrites slow, Deadline by);
    void restart_reads(routing::ScopeId scope, const sync::WatchedRows& rows);
    void watch(routing::ScopeId scope, sync::WatchedRowsPtr rows);
    Task<Status> end_leased_requests(std::vector<routing::ScopeId> scopes, SlowWrites slow, Nanos longest_write,
                                     Deadline by);
    Task<Status> pause(std::vector<routing::ScopeId> scopes, routing::Side lost, Nanos grace);

  private:
    /// The writes that outlive the lease, and their follow-ups on the way to the disk.
    struct PassedWrites {
        std::set<const Exchange*> writes;
        std::size_t appends = 0;
        bool has_failed = false;
        Notifier appended;
    };

    /// Waits for the requests that a resync of some rows depends on. A switch may overrule `slow`: see CatchUpMode.
    Task<Status> drain_rows(routing::ScopeId scope, std::function<bool(const Exchange&)> is_awaited, SlowWrites slow,
                            Deadline by);
    Task<Status> time_out_when_slow(routing::ScopeId scope, std::function<bool(const Exchange&)> is_awaited,
                                    Deadline by);
    void pass(Exchange& exchange, const std::shared_ptr<PassedWrites>& passed);
    /// Visits the requests inside the scope's gate. A visit may end any of them.
    void for_each(routing::ScopeId scope, const std::function<void(Exchange&)>& visit) const;
    /// When the last write that is in flight counts as slow.
    SteadyTime all_slow_at(routing::ScopeId scope) const;

    ShardServices& shard_;
    ExchangePool& exchanges_;
};

}  // namespace penumbra::proxy
