// The verbs of `penumbra state`, each with the event that calls for it.

#include <algorithm>
#include <thread>

#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

std::string backup_file() {
    return Host::current().directory() / "state.backup";
}

Words state_command(World& world, const char* verb, Words flags) {
    const auto place = world.deployment.state_flags(world.deployment.proxies().front());
    flags.insert(flags.begin(), place.begin(), place.end());
    flags.insert(flags.begin(), {"state", verb});
    return flags;
}

/// A failover that still applies pending writes requires its journal.
bool is_settled(World& world) {
    return is_healthy(world) && std::ranges::all_of(world.view.migrations, &MigrationView::is_served);
}

void stop_single(World& world) {
    world.history.note("Penumbra is stopped");
    if (!world.deployment.stop(world.deployment.proxies().front()))
        world.history.violate({"slow_stop", "the proxy still runs 16 s after SIGTERM"});
}

void back_up(World& world, Dice& /*dice*/) {
    if (world.command(state_command(world, "backup", {"--to", backup_file()})).succeeded()) world.has_backup = true;
}

void lose_all_and_restore(World& world, Dice& /*dice*/) {
    auto& deployment = world.deployment;
    world.history.note(deployment.is_in_etcd() ? "Penumbra's hosts and etcd are lost" : "Penumbra's host is lost");
    world.disturbances.begin({"penumbra", 0, [] {}});
    for (auto& proxy : deployment.proxies()) proxy.host.lose_disk();
    deployment.etcd().restore({});
    world.etcd_snapshot.reset();
    world.only_copies.clear();  // The undo log is lost, too.
    world.command(state_command(world, "restore", {"--from", backup_file()}));
    // The restored record names members that are gone, and a new one cannot tell that from a partition.
    if (deployment.is_fleet())
        deployment.launch(deployment.proxies().front(), {"--force", "--reason", "all hosts are lost"});
    deployment.start_all();
}

void roll_back_etcd(World& world, Dice& /*dice*/) {
    auto& deployment = world.deployment;
    world.history.note("etcd returns from a snapshot");
    world.disturbances.begin({"etcd", 0, [] {}});
    deployment.etcd().restore(*world.etcd_snapshot);
    std::this_thread::sleep_for(Seconds(8));  // The proxies notice it, and those of a fleet upload their copies.
    if (deployment.is_fleet()) {
        Words words{"state", "rebuild", "--state", deployment.etcd_place()};
        // The snapshot may name a member whose disk is lost. Every proxy that has a copy is running.
        if (!world.command(words).succeeded()) {
            words.emplace_back("--force");
            world.command(words);
        }
    } else {
        stop_single(world);
        std::this_thread::sleep_for(Seconds(11));  // The snapshot may have the lease of an earlier process.
        world.command(state_command(world, "rebuild", {}));
    }
    deployment.start_all();
}

void move(World& world, Dice& /*dice*/) {
    auto& deployment = world.deployment;
    world.disturbances.begin({"penumbra", 0, [] {}});
    stop_single(world);
    auto from = Deployment::directory_of(deployment.proxies().front());
    auto to = deployment.etcd_place();
    if (deployment.is_in_etcd()) std::swap(from, to);
    if (world.command({"state", "move", "--from", from, "--to", to}).succeeded())
        deployment.set_in_etcd(!deployment.is_in_etcd());
    world.etcd_snapshot.reset();
    deployment.start_all();
}

}  // namespace

Steps state_steps() {
    const auto can_back_up = [](World& world) { return world.is_view_fresh && !world.view.migrations.empty(); };
    const auto can_restore = [](World& world) {
        return world.has_backup && world.is_view_fresh && !world.disturbances.has_fault("penumbra") &&
               !world.disturbances.has_fault("etcd") &&
               std::ranges::all_of(world.view.migrations, [&](const auto& one) {
                   return one.is_served || world.view.state_of(one.primary()) != "up";
               });
    };
    const auto is_in_etcd = [](World& world) { return is_healthy(world) && world.deployment.is_in_etcd(); };
    const auto has_snapshot = [](World& world) { return is_settled(world) && world.etcd_snapshot.has_value(); };
    const auto is_single = [](World& world) { return is_settled(world) && !world.deployment.is_fleet(); };
    const auto snapshot = [](World& world, Dice& /*dice*/) {
        world.history.note("etcd gets a snapshot");
        world.etcd_snapshot = world.deployment.etcd().snapshot();
    };
    return {
        {"state_backup", 30, 12, can_back_up, back_up, {"state backup"}},
        {"state_restore", 100, 10, can_restore, lose_all_and_restore, {"state restore"}},
        {"etcd_snapshot", 30, 6, is_in_etcd, snapshot},
        {"state_rebuild", 100, 6, has_snapshot, roll_back_etcd, {"state rebuild"}},
        {"state_move", 12, 4, is_single, move, {"state move"}},
    };
}

}  // namespace penumbra::sim::rounds
