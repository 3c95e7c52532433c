#pragma once

#include <optional>

#include "control/rollout/soak.h"
#include "control/rollout/wave_mover.h"

namespace penumbra::control {

/// Takes one rollout through its waves and their stages. It changes the Rollout, and its caller stores that between two
/// steps. Control shard.
class RolloutDriver {
  public:
    RolloutDriver(Coordinator& coordinator, Rollout& rollout, const RolloutTiming& timing, const StopSignal& stop)
        : coordinator_(coordinator), rollout_(rollout), timing_(timing), mover_(coordinator, rollout, timing, stop) {}

    /// For a rollout that another process has begun.
    void take_over();
    Task<void> step();
    /// When the next step is due even if no migration changes, no job ends and no order comes. `began` is the start of
    /// the last step.
    Deadline due_after(SteadyTime began) const;

  private:
    void begin_wave();
    void begin_stage(WaveStage stage);
    void end_wave();
    void end_as(RolloutState state);
    bool is_wave_settled() const;
    Task<void> move();
    Task<void> soak();

    Coordinator& coordinator_;
    Rollout& rollout_;
    const RolloutTiming& timing_;
    WaveMover mover_;
    std::optional<Soak> soak_;
    SteadyTime soak_ends_at_;
};

}  // namespace penumbra::control
