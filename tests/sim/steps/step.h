#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "sim/steps/world.h"

namespace penumbra::sim::rounds {

/// One kind of thing that can happen in a round. A step draws its arguments from the state that it finds, so it stays
/// meaningful when the shrinker removes earlier steps.
struct Step {
    /// Whether the application's clients send requests while the step runs.
    enum class Traffic : std::uint8_t { runs, waits };

    std::string_view name;
    int percent;  ///< of the rounds that may draw it
    int weight;   ///< among the steps that are possible
    /// Must take no simulated time, because a repeated round does not call it for the steps that were not drawn.
    std::function<bool(World&)> is_possible;
    std::function<void(World&, Dice&)> run;
    /// The operations of the admin API that it calls, by operationId, and the verbs of `penumbra state`.
    std::vector<std::string_view> covers = {};
    Traffic traffic = Traffic::runs;
    /// It is mostly refused while a cluster is down, so it is seldom drawn then.
    bool wants_both_clusters = false;
    /// What a round with Feature::standby does with it.
    enum class InStandby : std::uint8_t { never, drawn, frequent };
    InStandby in_standby = InStandby::never;
    std::optional<Feature> favoured_by = {};  ///< half of the rounds with this feature have the step
    /// Other dice draw it, so a round that does not play it is the same as without it. Its weight is then its chance,
    /// in percent, before each other step.
    bool has_own_dice = false;
    /// Only rounds with this feature draw it, and they use further dice. Its weight is as with `has_own_dice`.
    std::optional<Feature> drawn_by = {};
};

using Steps = std::vector<Step>;

Steps migration_steps();
Steps recovery_steps();
Steps state_steps();
Steps cluster_faults();
Steps proxy_faults();
Steps schema_steps();
Steps data_steps();
Steps race_steps();
Steps role_steps();
Steps node_steps();
Steps option_steps();
Steps clock_steps();
Steps one_sided_steps();
Steps second_state_steps();
Steps bypass_steps();
/// No round draws these. They begin and end the steps of a standby.
Steps standby_steps();

inline Step with_own_dice(Step step) {
    step.has_own_dice = true;
    return step;
}

inline Step of_feature(Feature feature, Step step) {
    step.drawn_by = feature;
    return step;
}

/// All of the above.
const Steps& all_steps();
/// Throws if there is none.
const Step& step_named(std::string_view name);

using MigrationTest = std::function<bool(const MigrationView&)>;

inline bool always(World& /*world*/) {
    return true;
}
/// Whether Penumbra answers, and no fault lasts.
bool is_healthy(World& world);
/// Whether it is healthy, and no job or rollout runs beside the step.
bool is_at_rest(World& world);
/// A step is possible if a migration passes the test.
std::function<bool(World&)> some_migration(MigrationTest test);
/// A migration that passes the test, and now and then any other. Empty if there is none.
std::optional<MigrationView> pick_migration(World& world, Dice& dice, const MigrationTest& test);

/// Runs a command. If nothing else changes Penumbra's state, its dry run comes first and must predict it.
CommandResult run_predicted(World& world, Dice& dice, Words words);
/// The application writes while the shadow is unreachable for a moment. Returns before the replay begins.
void leave_writes_pending(World& world, Dice& dice, const MigrationView& migration);
/// Repeats a command with --force if its refusal asks for that. Returns the last result.
CommandResult force_if_asked(World& world, Words words, CommandResult first);
/// What the operator does if a failover requires --force.
enum class IfUnsafe : std::uint8_t { force, give_up };
/// Runs `penumbra failover`. The partitions of a migration that moves as `unknown` are excused.
void fail_over(World& world, Words words, IfUnsafe if_unsafe = IfUnsafe::force);
/// Runs a command that Penumbra has advised, and the commands that its output advises in turn. Returns what
/// the first one printed.
std::string follow_advice(World& world, MigrationView migration);

}  // namespace penumbra::sim::rounds
