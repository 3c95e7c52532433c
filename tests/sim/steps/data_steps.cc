// Time, load, and writers that bypass Penumbra.

#include <thread>

#include <fmt/format.h>

#include "sim/application/mutations.h"
#include "sim/os/simulation.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

void wait(World& world, Dice& dice) {
    // A write that stays pending between healthy clusters is rejected after 150 s.
    const bool awaits_rejection = is_healthy(world) && world.view.pending > world.view.rejected;
    const Seconds duration(dice.pick({1, 1, 3, 10, awaits_rejection ? 160 : 35}));
    world.history.note(fmt::format("{} s pass", duration.count()));
    std::this_thread::sleep_for(duration);
}

std::vector<Partition*> writable_partitions(World& world, const MigrationView& migration) {
    auto partitions = world.partitions_of(migration.name);
    std::erase_if(partitions, [](const Partition* one) { return one->is_excused || one->is_vague(); });
    return partitions;
}

/// Writes more than a small journal holds.
void write_large_values(World& world, Dice& dice) {
    const auto migration = pick_migration(world, dice, &MigrationView::is_shadowed);
    if (!migration) return;
    auto partitions = writable_partitions(world, *migration);
    std::erase_if(partitions, [](const Partition* one) { return one->table().columns != Columns::plain; });
    world.history.note(fmt::format("the application writes 1.5 MB for {}", migration->name));
    for (int count = 0; count < 30 && !partitions.empty(); ++count) {
        auto& partition = *dice.pick(partitions);
        if (!world.session.write(partition, large_insertion(partition.table(), count % kRows, dice), dice)) return;
    }
}

bool is_verifiable(const MigrationView& migration) {
    return migration.sync == "in_step" && !migration.has_job;
}

/// Penumbra cannot know of the row before a verify has seen it, so the operator runs one at once.
void bypass(World& world, Dice& dice) {
    const auto migration = pick_migration(world, dice, is_verifiable);
    if (!migration || !is_verifiable(*migration)) return;
    const auto partitions = writable_partitions(world, *migration);
    if (partitions.empty()) return;
    auto& partition = *dice.pick(partitions);
    const auto side = dice.pick(routing::kSides);
    const auto row = dice.between(100'000, 999'999);
    const auto mutation = insertion(partition.table(), row, dice);
    const auto& table = partition.table();
    if (table.columns == Columns::counters || table.columns == Columns::statics ||
        !world.site(side).cluster().catalog().table(table.keyspace, table.name))
        return;
    world.history.note(fmt::format("another writer adds a row of {} on the {}", partition.name(), to_string(side)));
    world.write_directly(side, partition, mutation);
    if (side != migration->primary()) world.strays.push_back({&partition, mutation, std::to_string(row), elapsed()});
    const auto earlier_job = JobView::last_id(world.deployment).value_or(0);
    Words verify{"verify", migration->name};
    // A resumed verify does not read the ranges again that it has found equal.
    if (migration->has_unfinished_verify) verify.emplace_back("--restart");
    const auto verified = world.command(verify);
    world.refresh();
    bool is_seen = false;
    for (auto id = JobView::last_id(world.deployment).value_or(0); id > earlier_job && !is_seen; --id) {
        const auto job = JobView::fetch(world.deployment, id);
        is_seen = job && job->migration == migration->name && !job->differences.empty();
    }
    // A resync of the partition may have repaired the row before the verify came.
    const bool differs = world.rows_on(routing::Side::source, partition).contains(row) !=
                         world.rows_on(routing::Side::target, partition).contains(row);
    const auto* const owner = world.owner_of(partition);
    if (differs && owner && owner->is_primary_suspect) world.strays_on_suspects[&partition] = row;
    if (is_seen || !differs) return;
    if (!verified.succeeded()) return world.excuse(partition, "stray_row_unverified");
    world.history.violate({"missed_difference", fmt::format("a verify is clean, but only one cluster has row {}", row),
                           partition.name()});
}

/// The cluster applies its waiting writes afterwards, and counts their TTLs from then.
void stall_cluster(World& world, Dice& dice) {
    const auto migration = pick_migration(world, dice, &MigrationView::is_shadowed);
    if (!migration) return;
    auto partitions = writable_partitions(world, *migration);
    std::erase_if(partitions, [](const Partition* one) { return one->table().columns != Columns::plain; });
    if (partitions.empty()) return;
    const auto side = dice.percent(75) ? other(migration->primary()) : migration->primary();
    const auto end = elapsed() + dice.between(Seconds(8), Seconds(20));
    world.history.note(fmt::format("all nodes of the {} stall", to_string(side)));
    world.disturbances.begin({std::string(to_string(side)), 0, [] {}});
    world.site(side).freeze_all();
    // The writes of a copy have no follow-ups. The verify after it finds their late expiries.
    for (const auto& one : world.view.migrations) {
        if (!one.is_shadowed() || one.is_copied || one.primary() == side) continue;
        for (const auto* partition : world.partitions_of(one.name)) {
            world.may_differ.insert(partition);
            world.ever_differed.insert(partition);
        }
    }
    for (int count = dice.between(1, 2); count > 0; --count) {
        auto& partition = *dice.pick(partitions);
        const auto row = dice.between(0, kRows - 1);
        world.ever_differed.insert(&partition);  // Only a later timestamp can bring an earlier expiry.
        if (!world.session.write(partition, expiring_insertion(partition.table(), row, dice), dice)) break;
    }
    std::this_thread::sleep_for(end - elapsed());
    world.site(side).start();
    world.history.note(fmt::format("the {} goes on", to_string(side)));
    std::this_thread::sleep_for(3 * kLateWrites);  // The replay and the follow-up each end a pause first.
}

}  // namespace

Steps data_steps() {
    const auto can_stall = [](World& world) { return world.features.has(Feature::ttls) && is_healthy(world); };
    const auto has_small_quota = [](World& world) {
        return world.features.has(Feature::small_quota) && world.disturbances.has_fault() &&
               some_migration(&MigrationView::is_shadowed)(world);
    };
    const auto can_bypass = [](World& world) {
        return is_healthy(world) && !world.view.has_running_rollout() && some_migration(is_verifiable)(world);
    };
    return {
        {"cluster_stalls", 40, 8, can_stall, stall_cluster, {}, Step::Traffic::waits},
        {"wait", 100, 8, always, wait},
        {"large_values", 100, 40, has_small_quota, write_large_values, {}, Step::Traffic::waits},
        {"bypass", 20, 10, can_bypass, bypass, {}, Step::Traffic::waits},
    };
}

}  // namespace penumbra::sim::rounds
