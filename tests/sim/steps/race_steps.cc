// Two things that happen within milliseconds of each other, which separate steps seldom do.

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "sim/application/mutations.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Phase;

bool may_change_primary(const MigrationView& migration) {
    return routing::waits_for_shadow(migration.phase) && migration.sync == "in_step";
}

/// A script repeats the command until the gates open, so it meets the writes that the outage has left pending.
void switch_after_outage(World& world, Dice& dice) {
    const auto migration = pick_migration(world, dice, may_change_primary);
    if (!migration || !may_change_primary(*migration)) return;
    leave_writes_pending(world, dice, *migration);
    const auto words = migration->phase == Phase::target_primary
                           ? Words{"reverse", migration->name}
                           : Words{"switch", migration->name, "--to", "target_primary"};
    for (int attempt = 0; attempt < 40 && !world.deployment.run(words, Seconds(40)).succeeded(); ++attempt)
        std::this_thread::sleep_for(Millis(50));
    world.history.note(fmt::format("$ penumbra {}    # repeated for 2 s", fmt::join(words, " ")));
    world.allow_scans();
}

bool is_unshadowed(const MigrationView& migration) {
    return migration.phase == Phase::source_only;
}

/// A worker has no clients, so its loss is no reason for a verify, and excuses no error.
void lose_worker_in_copy(World& world, Dice& dice) {
    const auto migration = pick_migration(world, dice, is_unshadowed);
    auto& worker = world.deployment.worker();
    if (!migration || !world.command({"switch", migration->name, "--to", "shadow_async"}).succeeded()) return;
    if (!worker.is_running()) world.deployment.launch(worker);
    std::this_thread::sleep_for(Seconds(3));
    world.command({"copy", migration->name, "--rate", dice.pick({"2", "5"}), "--detach"});
    std::this_thread::sleep_for(dice.between(Millis(0), Seconds(2)));
    world.history.note("a worker is killed during the copy");
    world.worker_lost_at = elapsed();
    world.deployment.kill(worker);
    world.command({"job", "pace", migration->name, "--rate", "1000"});
    std::this_thread::sleep_for(Seconds(20));
}

/// A release of the application starts before the tool that creates its table.
void use_table_early(World& world, Dice& dice) {
    world.older_files = {};
    auto& table = world.application.tables.add_random(dice);
    std::vector<Mutation> writes;
    for (const auto& partition : table.partitions) {
        const auto& write = writes.emplace_back(insertion(table, 0, dice));
        for (int attempt = 0; attempt < 2; ++attempt) world.session.send_ddl(partition.bind(write.text));
    }
    table.is_in_use = world.session.send_ddl(table.definition) == Outcome::applied;
    for (std::size_t at = 0; table.is_in_use && at < writes.size(); ++at)
        world.session.write(table.partitions[at], writes[at], dice);
}

}  // namespace

Steps race_steps() {
    const auto at_rest_with = [](const MigrationTest& test) {
        return
            [has_migration = some_migration(test)](World& world) { return is_at_rest(world) && has_migration(world); };
    };
    const auto can_share_copy = [is_possible = at_rest_with(is_unshadowed)](World& world) {
        return world.deployment.is_fleet() && is_possible(world);
    };
    const auto has_room = [is_possible = at_rest_with(&MigrationView::is_shadowed)](World& world) {
        return is_possible(world) && world.application.tables.in_use().size() < 9;
    };
    return {
        {"switch_after_outage",
         20,
         15,
         at_rest_with(may_change_primary),
         switch_after_outage,
         {},
         Step::Traffic::waits},
        {"worker_lost_in_copy", 40, 40, can_share_copy, lose_worker_in_copy},
        {"table_used_early", 10, 6, has_room, use_table_early, {}, Step::Traffic::waits},
    };
}

}  // namespace penumbra::sim::rounds
