#pragma once

#include <optional>
#include <string>
#include <vector>

#include "sim/round/checkers.h"
#include "sim/round/traffic.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

struct DrawnStep {
    const Step* step;
    std::uint64_t seed;
};

/// A seed determines a round. The shrinker replaces its features and its steps.
struct Script {
    std::uint64_t seed = 0;
    std::optional<Features> features = {};
    std::optional<std::vector<DrawnStep>> steps = {};
};

/// Plays a script inside a simulation: its steps, and then the end of the move. It stops at a violation that
/// leaves the model in doubt.
class Round {
  public:
    /// Fills in what the script leaves open, so that it repeats the round.
    Round(Script& script, History& history);

    void play();

  private:
    bool has_failed() const { return world_.history.violation().has_value(); }
    bool is_over() const { return has_failed() || world_.is_superseded; }
    void start();
    void show_hidden_ttls();
    void play_drawn_steps();
    /// Adds the step to the script, and plays it.
    void play_new_step(const Step& step, Dice& dice);
    void play_step(const DrawnStep& drawn);
    void read_everything(Dice& dice);
    /// Ends the faults, and requires Penumbra to recover.
    bool recover();
    /// False if Penumbra refuses, because rows exist only in a backup. The simulation has none.
    bool adopt_rebuilt();
    void await_replay();

    Script& script_;
    Dice dice_;
    World world_;
    Checkers checkers_;
    Traffic traffic_;
};

}  // namespace penumbra::sim::rounds
