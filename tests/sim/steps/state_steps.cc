// The verbs of `penumbra state`, each with the event that calls for it.

#include <algorithm>
#include <functional>
#include <map>
#include <ranges>
#include <thread>

#include <fmt/format.h>

#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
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

/// Repeats a command that is refused while Penumbra or its fleet starts.
void insist(World& world, const Words& words, const std::function<void(const std::string&)>& on_refusal = {}) {
    constexpr int kAttempts = 6;
    for (int attempt = 0; attempt < kAttempts; ++attempt) {
        const auto result = world.command(words);
        if (result.succeeded()) return;
        if (on_refusal) on_refusal(result.errors);
        std::this_thread::sleep_for(Seconds(1 << attempt));
    }
}

/// The application renames a key only through the proxy, so the operator cancels the migration that the refusal names.
void accept_renamed_key(World& world, const std::string& refusal) {
    const auto migrations = world.view.migrations;
    for (const auto& migration : migrations) {
        if (refusal.find(fmt::format("Otherwise cancel {} ", migration.name)) != std::string::npos)
            world.command({"cancel", migration.name, "--force", "--reason", "restored"});
    }
}

void confirm(World& world, const std::string& name, routing::Phase phase) {
    world.refresh();
    const auto* const migration = world.view.find(name);
    if (!migration || (!migration->is_unconfirmed() && migration->phase == phase)) return;
    const Words words{"switch", name, "--to", std::string(to_string(phase)), "--force", "--reason", "restored"};
    insist(world, words, [&world](const std::string& refusal) { accept_renamed_key(world, refusal); });
}

Words creation_of(const MigrationView& migration) {
    Words words{"migration", "create", migration.name};
    if (migration.is_rest) words.emplace_back("--rest");
    for (const auto& tenant : migration.tenants) words.insert(words.end(), {"--tenant", tenant});
    for (const auto& pattern : migration.allowed) words.insert(words.end(), {"--table", pattern.text()});
    for (const auto& pattern : migration.denied) words.insert(words.end(), {"--exclude-table", pattern.text()});
    return words;
}

/// Penumbra may have confirmed a tenant with its rows in a later table, and an excluded table may have been dropped.
/// The refusal names either.
void create_again(World& world, MigrationView migration) {
    const auto result = world.command(creation_of(migration));
    if (result.succeeded()) return;
    migration.is_rest |= result.errors.find("or use --rest") != std::string::npos;
    std::erase_if(migration.denied, [&result](const routing::TablePattern& pattern) {
        return result.errors.find(fmt::format("'{}' matches nothing", pattern.text())) != std::string::npos;
    });
    insist(world, creation_of(migration));
}

/// Excludes from each unconfirmed migration of tenants the tables that a migration outside the backup took from it.
void exclude_taken_tables(World& world, View& before) {
    for (auto& migration : before.migrations) {
        if (const auto* const now = world.view.find(migration.name); now && !now->is_unconfirmed()) continue;
        for (const auto* partition : world.application.tables.partitions()) {
            const auto& table = partition->table();
            if (!table.has_tenants() || !migration.names_table(table.keyspace, table.name) ||
                std::ranges::count(migration.tenants, partition->tenant()) == 0)
                continue;
            const auto* const owner = before.owner_of(table.keyspace, table.name, partition->tenant());
            const auto* const restored = world.view.find(owner->name);
            if (owner != &migration && !(restored && restored->has_scope_of(*owner)))
                migration.denied.push_back(routing::TablePattern::parse(table.full_name()).value());
        }
    }
}

/// The operator knows the migrations as they were before the loss, and tells Penumbra.
void confirm_phases(World& world, View before) {
    world.refresh();
    exclude_taken_tables(world, before);
    const auto restored = world.view.migrations;
    for (const auto& migration : restored | std::views::reverse) {
        const auto* const known = before.find(migration.name);
        if (known && known->has_scope_of(migration)) continue;
        if (migration.phase != routing::Phase::source_only)
            insist(world, {"cancel", migration.name, "--force", "--reason", "restored"});
        insist(world, {"migration", "delete", migration.name});
    }
    for (const auto& migration : before.migrations) {
        world.refresh();
        const auto* const restored_one = world.view.find(migration.name);
        const bool lacks_copy = !restored_one || restored_one->shadow_since != migration.shadow_since;
        if (!restored_one) create_again(world, migration);
        confirm(world, migration.name, migration.phase);
        if (!lacks_copy || migration.phase != routing::Phase::target_primary || !world.refresh()) continue;
        for (const auto* partition : world.partitions_of(migration.name)) world.copied_without_record.insert(partition);
    }
    // The rows outside migrations stay closed if the record is incomplete, or names a move with another scope.
    std::this_thread::sleep_for(Seconds(4));
    if (world.command({"check"}).output.find("--rest") == std::string::npos) return;
    // A rollout may have taken the name `others`.
    if (!world.command({"migration", "create", "unmoved", "--rest"}).succeeded()) return;
    confirm(world, "unmoved", routing::Phase::source_only);
    insist(world, {"migration", "delete", "unmoved"});
}

void lose_hosts(World& world) {
    world.disturbances.begin({.subject = "penumbra", .end = [] {}, .stalls_proxy = true});
    for (auto& proxy : world.deployment.proxies()) proxy.host.lose_disk();
    world.has_lost_disk = true;
    for (auto* partition : world.application.tables.partitions()) {
        if (world.keeps_dropped_column(*partition)) world.excuse(*partition, "change_lost_with_disk");
    }
    world.deployment.etcd().restore({});
    world.etcd_snapshot.reset();
    world.explain_differences();
    world.only_copies.clear();  // The undo log is lost, too.
}

/// The application is answered rightly or not at all.
void read_before_the_operator_comes(World& world, Dice& dice) {
    std::this_thread::sleep_for(dice.between(Seconds(0), Seconds(20)));
    for (auto* partition : world.application.tables.partitions()) world.session.read(*partition, dice);
}

void start_again(World& world, Dice& dice, const View& before) {
    world.deployment.start_all();
    read_before_the_operator_comes(world, dice);
    confirm_phases(world, before);
    world.refresh();
    world.habits.check(world);  // The gates know only the statements that this state has seen.
}

void lose_all_and_restore(World& world, Dice& dice) {
    auto& deployment = world.deployment;
    if (!world.refresh()) return;
    const auto before = world.view;
    world.history.note(deployment.is_in_etcd() ? "Penumbra's hosts and etcd are lost" : "Penumbra's host is lost");
    lose_hosts(world);
    world.command(state_command(world, "restore", {"--from", backup_file()}));
    // The restored record names members that are gone, and a new one cannot tell that from a partition.
    if (deployment.is_fleet())
        deployment.launch(deployment.proxies().front(), {"--force", "--reason", "all hosts are lost"});
    start_again(world, dice, before);
}

/// A partition with plain cells for each complete migration and each of its keyspaces. Empty if one has none.
std::vector<Partition*> witnesses_of_moves(World& world) {
    std::vector<Partition*> witnesses;
    for (const auto& migration : world.view.migrations) {
        if (migration.phase != routing::Phase::target_only) continue;
        std::map<std::string, Partition*> by_keyspace;
        for (auto* partition : world.partitions_of(migration.name)) {
            const auto& table = partition->table();
            auto& witness = by_keyspace[table.keyspace];
            if (table.columns == Columns::plain && !partition->is_excused && !partition->is_vague() &&
                world.site(routing::Side::source).cluster().catalog().table(table.keyspace, table.name))
                witness = partition;
        }
        for (const auto& [keyspace, witness] : by_keyspace) witnesses.push_back(witness);
        if (by_keyspace.empty() || std::ranges::count(witnesses, nullptr) > 0) return {};
    }
    return witnesses;
}

/// Only a write after the move shows a stale read. The operator names only the phases of migrations at rest.
bool can_lose_state(World& world) {
    const auto is_at_an_end = [](const MigrationView& one) { return !one.is_shadowed(); };
    const auto has = [&world](Feature feature) { return world.features.has(feature); };
    return is_settled(world) && is_at_rest(world) && world.rebuilt.empty() && !world.retired &&
           !world.features.is_never_quiet() && !world.has_default_ttls &&
           std::ranges::none_of(std::array{Feature::cold_table, Feature::old_timestamps, Feature::future_timestamps,
                                           Feature::skewed_clocks},
                                has) &&
           std::ranges::all_of(world.view.migrations, is_at_an_end) && !witnesses_of_moves(world).empty();
}

/// Penumbra starts with empty disks, after the moved tenants have written to the target.
void lose_state(World& world, Dice& dice) {
    for (auto* partition : witnesses_of_moves(world)) {
        if (!world.session.write(*partition, insertion(partition->table(), 0, dice), dice)) return;
    }
    if (!world.refresh()) return;
    const auto before = world.view;
    world.history.note("Penumbra's state is lost, and there is no backup");
    lose_hosts(world);
    world.has_backup = false;
    start_again(world, dice, before);
}

/// Writes that are dated outside the shadowing may be exposed, and a rollout would outdate the backup.
bool can_lose_site(World& world) {
    return is_settled(world) && !world.deployment.is_in_etcd() && world.disturbances.was_calm_since(elapsed()) &&
           !world.features.has(Feature::old_timestamps) && !world.features.has(Feature::future_timestamps) &&
           !world.view.has_running_rollout() &&
           std::ranges::any_of(world.view.migrations, &MigrationView::survives_site_loss);
}

/// A cluster, the proxy and its disk go at once, while the application writes. The operator follows the runbook.
void lose_site(World& world, Dice& dice) {
    const auto lost = dice.pick(routing::kSides);
    const auto survivor = std::string(to_string(other(lost)));
    back_up(world, dice);
    std::this_thread::sleep_for(dice.between(Nanos(0), Millis(20) + 4 * world.round_trip));
    world.history.note(fmt::format("the site of the {} is lost with Penumbra's host", to_string(lost)));
    world.disturbances.begin({.subject = "penumbra", .end = [] {}, .stalls_proxy = true});
    world.disturbances.mark_for_good();
    world.change_links(other(lost), network::reset);  // What is on the link is lost, too.
    world.deployment.proxies().front().host.lose_disk();
    world.site(lost).abandon();
    world.retired = lost;
    world.only_copies.clear();
    std::vector<Partition*> promised;
    for (auto* partition : world.application.tables.partitions()) {
        if (const auto* const owner = world.owner_of(*partition); owner && owner->survives_site_loss()) {
            promised.push_back(partition);
            // No cluster has these TTLs any more, as the status had warned.
            if (owner->primary() == lost && partition->has_ttl_named_in(owner->unknown_ttls))
                world.excuse(*partition, "named_element_ttl");
        } else if (world.authority_of(*partition) == lost) {
            world.excuse(*partition, "site_lost");
        }
    }

    world.command(state_command(world, "restore", {"--from", backup_file()}));
    world.deployment.start_all();
    std::this_thread::sleep_for(Seconds(5));
    world.command({"failover", "--all", "--to", survivor, "--force"});
    world.apply_remedies();  // No verdict after a restore is `safe`.
    // The first request may still use a connection to the lost host.
    if (!promised.empty()) world.session.read(*promised.front(), dice);
    for (auto* partition : promised) {
        if (!partition->is_excused && !world.session.read(*partition, dice))
            world.history.violate(
                {"no_recovery", fmt::format("the {} does not serve {}", survivor, partition->name())});
    }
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
    // The operator who confirms the phases knows only the tables that have a model.
    const auto can_restore = [](World& world) {
        return world.has_backup && is_settled(world) && !world.features.has(Feature::cold_table) &&
               !world.features.is_never_quiet();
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
        {"site_lost", 15, 10, can_lose_site, lose_site, {"state restore"}},
        {"etcd_snapshot", 30, 6, is_in_etcd, snapshot},
        {"state_rebuild", 100, 6, has_snapshot, roll_back_etcd, {"state rebuild"}},
        {"state_move", 12, 4, is_single, move, {"state move"}},
        {"state_lost", 40, 20, can_lose_state, lose_state, {}, Step::Traffic::waits},
    };
}

}  // namespace penumbra::sim::rounds
