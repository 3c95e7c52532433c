#pragma once

#include <optional>
#include <string>

#include "control/rollout/rollout.h"

namespace penumbra::control {

/// Takes the members of a rollout's current wave forward, or back. Each step follows from a migration's phase and
/// gates, so a new process continues anywhere. Control shard.
class WaveMover {
  public:
    WaveMover(Coordinator& coordinator, Rollout& rollout, const RolloutTiming& timing, const StopSignal& stop)
        : coordinator_(coordinator), rollout_(rollout), timing_(timing), stop_(stop) {}

    /// Does all that is due now. The jobs are started together at the end, so that they can share their scans.
    Task<void> step();
    /// The first retry of a member, or the timeout, after `began`.
    Deadline due_after(SteadyTime began) const;
    /// Members that have not arrived after this time return. Time in a pause or before a window does not count.
    void set_time_left(Nanos left) {
        time_left_ = left;
        counted_at_.reset();
    }
    /// After a restart any gate may be closed for a moment.
    void tolerate_all_gates_until(SteadyTime until) { lenient_until_ = until; }

  private:
    /// A time in which gates cannot be measured. All members share its pauses, because they ask the same clusters.
    struct Slowness {
        SteadyTime since, pause_ends_at;
        std::optional<MoveGate> gate;  ///< that the last event has named
        std::size_t next_member;       ///< tries first after the pause
    };

    /// The job that the member needs next, if any.
    Task<std::optional<JobKind>> advance(WaveMember* member);
    /// False if the member's job still runs or has failed.
    Task<bool> see_job(WaveMember* member, Migration migration);
    Task<void> start_job(WaveMember* member, JobKind kind);
    /// False if the phase has not changed.
    Task<bool> change(WaveMember* member, ChangeOrder order);
    Task<void> go_back(WaveMember* member);
    /// Whether the jobs found no row of the rollout's tenants, although the migration's tables have rows. A
    /// misspelt tenant passes every gate, because both clusters agree that it has no rows.
    Task<bool> matches_no_row(Migration migration);

    bool may_advance() const { return !stop_.requested() && rollout_.state == RolloutState::running; }
    bool is_in_window() const;
    ChangeOrder order_for(const WaveMember& member, routing::Phase to) const;
    /// Schedules the next try. False if the member has waited for long enough.
    bool wait(WaveMember& member, const std::string& why, bool is_endless);
    /// Begins a pause if the gate is unmeasured. False for another gate, for null, or after the last attempt.
    bool await_measurement(WaveMember& member, const GateResult* gate);
    bool is_due(const WaveMember& member) const;
    /// Fails the member unless the error may pass.
    void wait_or_fail(WaveMember& member, const Error& error);
    void fail_member(WaveMember& member, const Error& error) const;

    Coordinator& coordinator_;
    Rollout& rollout_;
    const RolloutTiming& timing_;
    const StopSignal& stop_;
    Nanos time_left_{0};
    std::optional<SteadyTime> counted_at_;  ///< empty while the timeout stands still
    bool awaits_window_ = false;
    SteadyTime lenient_until_;
    std::optional<Slowness> slowness_;
    std::optional<SteadyTime> sampled_at_;  ///< when the last switch with a dense sample ended
};

}  // namespace penumbra::control
