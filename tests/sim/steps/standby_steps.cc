// The first and the last step of a standby, as the README has them.

#include <thread>

#include <fmt/format.h>

#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

void begin_standby(World& world, Dice& /*dice*/) {
    world.command({"run", "--all", "--create", "--prepare", "--purpose", "standby"});
}

/// The primary dies on a day without any other fault, and stays down until the round's faults end.
void lose_primary(World& world, Dice& dice) {
    world.disturbances.end_all();
    std::this_thread::sleep_for(dice.between(Seconds(10), Seconds(100)));
    world.supervise();  // The last fault may have kept a proxy from starting.
    if (!world.refresh() || world.view.migrations.empty()) return;
    const auto side = world.view.migrations.front().primary();
    world.history.note(fmt::format("the {} is killed", to_string(side)));
    world.site(side).kill_all();
    world.disturbances.begin({std::string(to_string(side)), 1, [&world, side] { world.site(side).start(); }});
    std::this_thread::sleep_for(Seconds(5));
    world.refresh();
    fail_over(world, {"failover", "--all", "--to", std::string(to_string(other(side)))});
}

}  // namespace

Steps standby_steps() {
    const auto has_none = [](World& world) { return world.is_view_fresh && world.view.migrations.empty(); };
    const auto has_both = [](World& world) { return !world.retired && world.rebuilt.empty(); };
    return {
        {"standby_begins", 0, 0, has_none, begin_standby},
        {"primary_lost", 0, 0, has_both, lose_primary, {}, Step::Traffic::waits},
    };
}

}  // namespace penumbra::sim::rounds
