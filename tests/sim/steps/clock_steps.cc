// The wall clocks of the application's hosts, the proxies and the nodes are wrong.

#include <deque>
#include <thread>

#include <fmt/format.h>

#include "sim/application/mutations.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

void jump_client_clock(World& world, Dice& dice) {
    const auto host = dice.between(1, 3);
    const auto offset = dice.between(Seconds(-30), Seconds(30));
    world.history.note(fmt::format("the clock of client {} jumps to {:+} ms", host, offset / Millis(1)));
    world.application.clock_offsets.at(host) = offset;
}

/// As after the resumption of a virtual machine, until NTP corrects it.
void jump_proxy_clock(World& world, Dice& dice) {
    const auto host = dice.pick(world.deployment.proxies()).host;
    const Seconds offset(dice.pick({3600, 3600, 20, -20}));
    // The jump is short, so it seldom meets a replay by chance.
    const auto migration = pick_migration(world, dice, &MigrationView::is_shadowed);
    if (migration && is_healthy(world) && dice.percent(60)) leave_writes_pending(world, dice, *migration);
    world.history.note(fmt::format("the clock of {} jumps by {:+} s", host.name(), offset.count()));
    host.set_clock_offset(offset);
    const auto correct = [&world, host] {
        world.history.note(fmt::format("the clock of {} is right again", host.name()));
        host.set_clock_offset({});
    };
    world.disturbances.begin({"clock", dice.between(0, 3), correct});
    std::this_thread::sleep_for(dice.between(Seconds(0), Seconds(8)));
}

/// It stays within `allowed-skew`.
void drift_node_clock(World& world, Dice& dice) {
    const auto host = dice.pick(world.site(dice.pick(routing::kSides)).hosts());
    const auto offset = dice.between(Millis(-200), Millis(200));
    world.history.note(fmt::format("the clock of {} drifts to {:+} ms", host.name(), offset / Millis(1)));
    host.set_clock_offset(offset);
    world.has_drifted_node = true;
}

/// Plain and conditional writes of one row follow each other within a millisecond, through all proxies in turn.
void race_writes(World& world, Dice& dice) {
    auto partitions = world.application.tables.partitions();
    std::erase_if(partitions, [&world](const Partition* one) {
        return one->table().columns != Columns::plain || one->is_excused || one->is_vague() ||
               world.application.failing.contains(one);
    });
    if (partitions.empty()) return;
    auto& partition = *dice.pick(partitions);
    std::deque<Session> sessions;
    for (const auto& proxy : world.deployment.contact_points())
        sessions.emplace_back(world.application, std::vector{proxy}, kAdmin, 0);
    std::size_t turn = 0;
    const auto next = [&]() -> Session& { return sessions[turn++ % sessions.size()]; };
    for (int race = 0; race < 8; ++race) {
        const auto row = dice.between(0, kRows - 1);
        const bool exists = dice.percent(70);
        const auto& table = partition.table();
        auto conditional = exists ? deletion(table, row) : insertion(table, row, dice);
        conditional.condition = exists ? " IF EXISTS" : " IF NOT EXISTS";
        if (!next().write(partition, exists ? insertion(table, row, dice) : deletion(table, row), dice) ||
            !next().write(partition, std::move(conditional), dice) ||
            (dice.percent(30) && !next().write(partition, insertion(table, row, dice), dice)) ||
            !next().read(partition, dice))
            return;
    }
}

}  // namespace

Steps clock_steps() {
    const auto has_skew = [](World& world) { return world.features.has(Feature::skewed_clocks); };
    const auto has_right_clocks = [](World& world) { return !world.disturbances.has_fault("clock"); };
    // One cluster, too, misorders the writes and list elements that nodes with different clocks have dated.
    const auto dates_at_client = [](World& world) {
        const auto& features = world.features;
        return features.has(Feature::client_timestamps) && !features.has(Feature::conditions) &&
               !features.has(Feature::collections);
    };
    return {
        {"client_clock_jumps", 60, 6, has_skew, jump_client_clock},
        {"proxy_clock_jumps", 4, 8, has_right_clocks, jump_proxy_clock, {}, Step::Traffic::waits},
        {"node_clock_drifts", 20, 4, dates_at_client, drift_node_clock},
        of_feature(Feature::server_timestamps,
                   {"writes_race", 0, 25, is_healthy, race_writes, {}, Step::Traffic::waits}),
    };
}

}  // namespace penumbra::sim::rounds
