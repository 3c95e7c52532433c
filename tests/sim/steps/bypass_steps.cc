// A client that connects to a primary directly, and the commands that could lose its write.

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

/// Penumbra lists the clients of each cluster every 2 s.
constexpr Seconds kUntilListed{4};
/// The continuous verify begins a minute after a start, and then compares each table every 30 s.
constexpr Seconds kUntilCompared{120};

enum class Visit : std::uint8_t { stays, leaves, is_brief };

bool could_fail_over_safely(const MigrationView& migration) {
    return routing::waits_for_shadow(migration.phase) && migration.sync == "in_step" && !migration.has_job;
}

/// Only the continuous verify can find the write of a brief visit, so other migrations promise nothing about it.
Visit draw_visit(const World& world, const MigrationView& migration, Dice& dice) {
    const bool is_compared = migration.is_standby || world.features.has(Feature::continuous_verify);
    if (dice.percent(30) && is_compared) return Visit::is_brief;
    return dice.pick({Visit::stays, Visit::leaves});
}

/// The operator tries to make the shadow the primary, and forces nothing.
void try_to_change_primary(World& world, Dice& dice, const MigrationView& migration) {
    const auto primary = migration.primary();
    const Words failover{"failover", migration.name, "--to", std::string(to_string(other(primary)))};
    const auto form = dice.between(0, 2);
    if (form == 0) {
        world.command(primary == routing::Side::target ? Words{"reverse", migration.name}
                                                       : Words{"switch", migration.name, "--to", "target_primary"});
        return;
    }
    if (form == 1) return fail_over(world, failover, IfUnsafe::give_up);
    std::this_thread::sleep_for(kUntilListed);  // A lost cluster cannot list its clients.
    world.history.note(fmt::format("the {} is cut off for 10 s", to_string(primary)));
    world.disturbances.begin({std::string(to_string(primary)), 0, [] {}});
    world.change_links(primary, network::cut);
    std::this_thread::sleep_for(2 * kFailoverAfter);
    fail_over(world, failover, IfUnsafe::give_up);
    world.change_links(primary, network::open);
    std::this_thread::sleep_for(kUntilListed);
}

/// The model has the write, so the application must read it whichever cluster is the primary afterwards.
void write_past_penumbra(World& world, Dice& dice) {
    world.disturbances.await_calm();
    std::this_thread::sleep_for(Seconds(3));  // The write is later than those of a skewed client.
    if (!world.refresh()) return;
    const auto migration = pick_migration(world, dice, could_fail_over_safely);
    if (!migration || !could_fail_over_safely(*migration)) return;
    auto partitions = world.partitions_of(migration->name);
    std::erase_if(partitions, [](const Partition* one) {
        return one->is_excused || one->is_vague() || one->table().columns != Columns::plain;
    });
    if (partitions.empty()) return;
    auto& partition = *dice.pick(partitions);
    const auto primary = migration->primary();

    Client writer(world.site(primary).responsive_nodes(), world.application.login_of(kAdmin), "cqlsh");
    if (!writer.execute({world.site(primary).cluster().with_own_names(partition.select())})) return;
    world.history.note(fmt::format("a client connects to the {}, and writes {}", to_string(primary), partition.name()));
    const auto row = dice.between(0, kRows - 1);
    world.write_directly(primary, partition,
                         dice.percent(25) ? deletion(partition.table(), row) : insertion(partition.table(), row, dice));
    const auto visit = draw_visit(world, *migration, dice);
    if (visit == Visit::leaves) std::this_thread::sleep_for(kUntilListed);
    if (visit != Visit::stays) {
        world.history.note("that client leaves");
        writer.disconnect();
    }
    std::this_thread::sleep_for(visit == Visit::is_brief ? kUntilCompared : Seconds(dice.pick({0, 0, 3, 20})));

    try_to_change_primary(world, dice, *migration);
    if (world.session.read(partition, dice)) world.history.count("bypassing writes judged");

    // No read tells this deletion from a row that the primary has lost, so the operator repairs before another fault.
    writer.disconnect();
    std::this_thread::sleep_for(kUntilListed);
    world.command({"verify", migration->name, "--repair", "--discard-newer", "--restart"});
}

}  // namespace

Steps bypass_steps() {
    const auto is_possible = [](World& world) {
        return is_at_rest(world) && some_migration(could_fail_over_safely)(world);
    };
    return {of_feature(Feature::bypassing_writer,
                       {"writer_bypasses", 0, 30, is_possible, write_past_penumbra, {}, Step::Traffic::waits})};
}

}  // namespace penumbra::sim::rounds
