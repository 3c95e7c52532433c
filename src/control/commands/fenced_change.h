#pragma once

#include "control/checks/gate_facts.h"
#include "control/commands/change_order.h"
#include "control/commands/switch_drain.h"
#include "control/failover/failover.h"
#include "control/route_publisher.h"
#include "control/store/cleanup_log.h"

namespace penumbra::control {

/// Carries out a change of phase whose gates were decided. Lives on the control shard; one change at a time.
///
///     catch up → hold the requests → drain → store the phase and epoch → publish → release
///
/// A process that is killed between two steps restarts in the stored phase, and serves no request before that phase is
/// published.
class FencedChange {
  public:
    FencedChange(const CoordinatorOptions& options, const Surroundings& surroundings, Book& book, Jobs& jobs,
                 const ReplayScopes& replay_scopes, RoutePublisher& routes, Failover& failover,
                 const CleanupLog& cleanups, const GateFacts& facts, RecordKeeper& record, StopSignal& stop)
        : options_(options),
          surroundings_(surroundings),
          book_(book),
          jobs_(jobs),
          replay_scopes_(replay_scopes),
          routes_(routes),
          failover_(failover),
          cleanups_(cleanups),
          facts_(facts),
          record_(record),
          stop_(stop) {}

    /// An ordinary change if that is possible. Otherwise a forced change of the primary is a failover.
    Task<Status> change_or_fail_over(routing::ScopeId scope, Move move, bool force, ChangeReport* report);

    /// Serves a migration whose phase came from a backup.
    Task<Status> confirm(routing::ScopeId scope);

    /// The milliseconds of each step in the holds of the last change, as in "held:1.2,drained:0.4".
    const std::string& step_times() const { return step_times_; }

  private:
    /// Ends a step of a hold.
    void step(std::string_view name);
    Task<Status> change_alone(routing::ScopeId scope, Move move, bool force, ChangeReport* report);
    Task<void> outwait_earlier_shadowing(routing::ScopeId scope);
    Task<Status> carry_out(routing::ScopeId scope, Move move, bool force, SwitchDrain* drain, ChangeReport* report);
    Task<bool> is_target_untouched(routing::ScopeId scope);
    Task<Status> hold_and_drain(routing::ScopeId scope, Move move, bool force, SwitchDrain* drain);
    Task<Status> inside_fence(routing::ScopeId scope, Move move, event::PhaseChanged change, ChangeReport* report);
    /// Without `change`, memory has the new phase already.
    Task<Status> move_on(routing::ScopeId scope, Move move, std::optional<event::PhaseChanged> change);
    bool is_stored_later(Move move) const;
    Task<Status> await_earlier_requests(routing::ScopeId scope, Move move);

    const CoordinatorOptions& options_;
    const Surroundings& surroundings_;
    Book& book_;
    Jobs& jobs_;
    const ReplayScopes& replay_scopes_;
    RoutePublisher& routes_;
    Failover& failover_;
    const CleanupLog& cleanups_;
    const GateFacts& facts_;
    RecordKeeper& record_;
    StopSignal& stop_;             ///< of the process
    WallMicros cancelled_at_ = 0;  ///< of any migration
    SteadyTime step_began_;
    std::string step_times_;
    Log log_{"control"};
};

}  // namespace penumbra::control
