// Faults of a cluster, of its replicas, and of the links to it.

#include <algorithm>
#include <functional>
#include <thread>

#include <fmt/format.h>

#include "base/capacities.h"
#include "cql/types/scalars.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Side;

/// Penumbra declares a silent cluster down after 3 s.
constexpr Seconds kNoticed{5};

std::string name_of(Side side) {
    return std::string(to_string(side));
}

bool has_healthy_cluster(World& world) {
    return !world.retired && (!world.disturbances.has_fault("source") || !world.disturbances.has_fault("target"));
}

/// Both clusters are seldom disturbed at once.
std::optional<Side> pick_side(World& world, Dice& dice) {
    const auto side = dice.pick(routing::kSides);
    const bool allows_both = dice.percent(50);
    if (!world.disturbances.has_fault(name_of(side))) {
        if (allows_both || !world.disturbances.has_fault(name_of(other(side)))) return side;
    } else if (allows_both) {
        return other(side);
    }
    return std::nullopt;
}

/// The fault lasts for some steps. Mostly Penumbra notices it before the next one.
void begin_outage(World& world, Dice& dice, Side side, std::function<void()> end) {
    const auto end_and_wait = [&world, side, end = std::move(end)] {
        end();
        world.history.note(fmt::format("the {} is back", to_string(side)));
        std::this_thread::sleep_for(kNoticed);
    };
    world.disturbances.begin({name_of(side), dice.between(0, 4), end_and_wait});
    std::this_thread::sleep_for(dice.percent(80) ? kNoticed : dice.between(Millis(1), kNoticed));
}

void lose_links(World& world, Dice& dice, Side side) {
    const auto form = dice.between(0, 3);
    constexpr std::array kForms{"refuses connections", "is silent", "does not answer", "hears nothing"};
    world.history.note(fmt::format("the {} {}", to_string(side), kForms[form]));
    if (form == 0) world.change_links(side, network::cut);
    if (form == 1) world.change_links(side, network::blackhole);
    if (form == 2) world.change_links(side, [](Host proxy, Host node) { network::blackhole_one_way(node, proxy); });
    if (form == 3) world.change_links(side, network::blackhole_one_way);
    begin_outage(world, dice, side, [&world, side] {
        world.change_links(side, network::reset);  // TCP has given up on what was in flight.
        world.change_links(side, network::open);
    });
}

/// Whether no tombstone of the shadow covers this row of the primary. No read shows tombstones, so a copy of the shadow
/// gets the row: at the primary's timestamp of `n`, or else at the lowest one.
bool lacks_tombstone(World& world, Side shadow, const Partition& partition, int row) {
    const auto& table = partition.table();
    const auto from =
        partition.bind(fmt::format("FROM {} WHERE {} AND id = {}", table.full_name(), table.where(), row));
    const auto times = world.site(other(shadow)).cluster().read("SELECT writetime(n) " + from);
    std::int64_t timestamp = 1;
    if (times && !times.value().rows.empty() && times.value().rows[0][0])
        timestamp = cql::decode_bigint(*times.value().rows[0][0]).value();
    Cluster copy(world.site(shadow).cluster().options());
    copy.restore(world.site(shadow).cluster().snapshot());
    const auto insertion =
        fmt::format("INSERT INTO {} ({}, id) VALUES ({}, {}) USING TIMESTAMP {}", table.full_name(),
                    fmt::join(table.key_columns, ", "), fmt::join(partition.key(), ", "), row, timestamp);
    // A table of counters refuses an INSERT.
    return copy.execute(insertion) && !copy.read("SELECT id " + from).value().rows.empty();
}

/// A shadow that lacks a row together with its tombstone only looks right. If it is in doubt, it may as well have lost
/// the row. A repair adds the row, and `only_deletion_lost` requires its undo entry.
bool has_its_deletions(World& world, Side shadow, const Partition& partition) {
    const auto own = world.rows_on(shadow, partition);
    return std::ranges::none_of(world.rows_on(other(shadow), partition), [&](int row) {
        return !own.contains(row) && lacks_tombstone(world, shadow, partition, row);
    });
}

/// No proxy can help the rows whose authority loses them. A shadow that has them is their only copy.
void restart_damaged(World& world, Side side, Nanos stopped_at) {
    // A write that only one replica of three has kept would come and go with the quorum.
    world.site(side).cluster().repair();
    const bool is_known = world.refresh();
    world.only_copies.clear();
    world.explain_differences();
    for (auto* partition : world.application.tables.partitions()) {
        const bool is_authority = world.authority_of(*partition) == side;
        if ((is_known && !is_authority) || partition->is_excused) continue;
        const bool do_values_tell = !partition->is_being_written() && !world.may_hide_times(*partition);
        const bool has_values = world.is_right_on(side, *partition);
        if (do_values_tell && has_values) continue;
        world.excuse_gap(*partition, "authority_lost_writes");
        const auto* const owner = world.owner_of(*partition);
        if (is_authority && !has_values && owner && owner->is_shadowed() && owner->sync != "not_copied" &&
            world.is_right_on(other(side), *partition)) {
            // A skewed deletion of the partition may still await its resync, and then explains each row that the shadow
            // lacks. That resync must save what it replaces.
            const bool is_explained = world.features.has(Feature::skewed_clocks) && owner->pending > 0 &&
                                      partition->was_deleted_since(stopped_at - Seconds(1));
            // The same holds for a token range, which stands for any write while the journal is full.
            const bool may_be_range = owner->pending >= capacities().pending_entries ||
                                      (world.features.has(Feature::small_quota) && owner->pending > 0);
            // It also holds for a spilled entry. A small window can overflow at any time until the verify has ended.
            const bool may_spill = capacities().pending_window < Capacities().pending_window;
            if (is_explained || may_be_range || may_spill) continue;
            const bool is_in_doubt = (owner->sync == "unknown" && !owner->is_primary_suspect) ||
                                     world.site(other(side)).was_killed(stopped_at, elapsed());
            if (!is_in_doubt || has_its_deletions(world, other(side), *partition))
                world.only_copies[partition].whole_on = other(side);
        } else {
            world.only_copies.erase(partition);
        }
    }
    world.site(side).start();
}

void kill_cluster(World& world, Dice& dice, Side side) {
    world.history.note(fmt::format("the {} is killed", to_string(side)));
    world.site(side).kill_all();
    for (auto& [partition, copy] : world.only_copies) {
        if (copy.whole_on == side && !has_its_deletions(world, side, *partition)) copy.whole_on.reset();
    }
    begin_outage(world, dice, side, [&world, side] { world.site(side).start(); });
}

void lose_power(World& world, Dice& dice, Side side) {
    world.history.note(fmt::format("the {} loses power, and the writes of its last 10 s", to_string(side)));
    world.site(side).kill_all();
    world.site(side).cluster().lose_last_writes(Seconds(10));
    world.only_copies.clear();
    world.has_lost_tombstones = true;
    begin_outage(world, dice, side, [&world, side, at = elapsed()] { restart_damaged(world, side, at); });
}

void return_from_files(World& world, Dice& dice, Side side) {
    const auto files = world.older_files[static_cast<std::size_t>(side)];
    if (!files) return;
    world.history.note(fmt::format("the {} is stopped, and gets its older files", to_string(side)));
    world.site(side).kill_all();
    world.site(side).cluster().restore(files);
    world.only_copies.clear();
    world.has_lost_tombstones = true;
    begin_outage(world, dice, side, [&world, side, at = elapsed()] {
        restart_damaged(world, side, at);
        world.allow_scans();
    });
}

void rebuild(World& world, Dice& dice, Side side) {
    world.history.note(fmt::format("the {} is lost, and will be rebuilt empty", to_string(side)));
    world.site(side).kill_all();
    world.site(side).cluster().rebuild();
    // The clusters may have refused some of these, such as the REVOKE of a role that was never granted.
    for (const auto& statement : world.role_statements[static_cast<std::size_t>(side)])
        world.site(side).try_execute(statement);
    for (const auto& [user, login] : world.application.logins) world.share_hash(login);
    world.give_up(side);
    world.older_files = {};
    world.rebuilt.insert(side);
    begin_outage(world, dice, side, [&world, side, at = elapsed()] { restart_damaged(world, side, at); });
}

void reset_links(World& world, Dice& dice, Side side) {
    std::this_thread::sleep_for(dice.between(Millis(0), Millis(30)));
    world.history.note(fmt::format("the connections to the {} are reset", to_string(side)));
    world.disturbances.mark(name_of(side));
    world.change_links(side, network::reset);
}

void forget_links(World& world, Dice& dice, Side side) {
    std::this_thread::sleep_for(dice.between(Millis(0), Millis(30)));
    world.history.note(fmt::format("a firewall forgets the connections to the {}", to_string(side)));
    world.change_links(side, network::forget);
    world.disturbances.begin({name_of(side), 0, [] { std::this_thread::sleep_for(kNoticed); }});
}

void begin_trouble(World& world, Dice& dice, Side side, const std::string& what, std::function<void()> then = {}) {
    world.history.note(fmt::format("the {}: {}", to_string(side), what));
    const auto end = [&world, side, then = std::move(then)] {
        if (then) then();
        world.site(side).cluster().heal();
        world.site(side).start();
        world.history.note(fmt::format("the {} is healthy", to_string(side)));
    };
    world.disturbances.begin({name_of(side), dice.between(0, 3), end});
}

void fail_writes(World& world, Dice& dice, Side side) {
    auto& cluster = world.site(side).cluster();
    const auto form = dice.between(0, 2);
    constexpr std::array kForms{"is overloaded", "writes time out", "writes time out and are applied late"};
    if (form == 0) cluster.overload(dice.pick(world.site(side).members()), Seconds(5));
    if (form == 1) cluster.time_out_writes(dice.between(1, 4), std::nullopt);
    if (form == 2) cluster.time_out_writes(dice.between(1, 4), dice.between(Millis(0), kLateWrites));
    begin_trouble(world, dice, side, kForms[form]);
}

void fill_disks(World& world, Dice& dice, Side side) {
    // The guardrail looks at a write's replicas, and those of the record may have room. No move begins otherwise.
    if (!world.features.has(Feature::record_refused)) world.site(side).cluster().spare_record();
    world.site(side).cluster().refuse_writes(std::chrono::hours(1));
    // The guardrail also refuses the deletion that ends a copied lock.
    begin_trouble(world, dice, side, "a guardrail refuses all writes", [&world, side, since = elapsed()] {
        for (auto* partition : world.application.tables.partitions()) {
            if (world.authority_of(*partition) == side) partition->postpone_expiries(since);
        }
    });
}

void disturb_replica(World& world, Dice& dice, Side side) {
    auto& site = world.site(side);
    const auto node = std::size_t{dice.pick(site.members())};
    const auto form = dice.between(0, 3);
    constexpr std::array kForms{"is killed", "misses writes", "applies writes late", "answers no reads"};
    if (form == 0) site.kill(node);
    // No read shows a write that its only replica has dropped, so `late-writes` must cover the wait for its hint.
    const bool is_only_replica = world.application.replication_factor == 1;
    if (form == 1) site.cluster().miss_writes(node, is_only_replica ? kLateWrites : Seconds(60));
    if (form == 1) world.application.has_stale_replica = true;
    if (form == 2) site.cluster().delay_writes(node, dice.between(Millis(1), Seconds(3)), Seconds(60));
    if (form == 3) site.cluster().miss_reads(node, Seconds(60));
    begin_trouble(world, dice, side, fmt::format("node {} {}", node + 1, kForms[form]));
}

std::optional<Side> only_disturbed_side(World& world) {
    const bool is_source = world.disturbances.has_fault("source");
    if (is_source == world.disturbances.has_fault("target") || world.retired) return std::nullopt;
    return is_source ? Side::source : Side::target;
}

/// The returning cluster cannot catch up, because the other one is lost first.
void swap_outage(World& world, Dice& dice) {
    const auto side = only_disturbed_side(world).value();
    lose_links(world, dice, other(side));
    world.disturbances.end(name_of(side));
}

void keep_files(World& world, Dice& /*dice*/) {
    world.history.note("both clusters take a snapshot");
    for (const auto side : routing::kSides)
        world.older_files[static_cast<std::size_t>(side)] = world.site(side).cluster().snapshot();
}

Step fault(std::string_view name, int percent, int weight, void (*begin)(World&, Dice&, Side),
           std::function<bool(World&)> is_possible = always) {
    const auto can_begin = [is_possible = std::move(is_possible)](World& world) {
        return has_healthy_cluster(world) && is_possible(world);
    };
    const auto run = [begin](World& world, Dice& dice) {
        if (const auto side = pick_side(world, dice)) begin(world, dice, *side);
    };
    return {name, percent, weight, can_begin, run};
}

}  // namespace

Steps cluster_faults() {
    const auto has_replicas = [](World& world) { return world.features.has(Feature::replicas); };
    const auto has_files = [](World& world) { return world.older_files[0] && is_healthy(world); };
    return {
        fault("link_outage", 45, 12, lose_links),
        fault("cluster_killed", 30, 12, kill_cluster),
        fault("cluster_power_loss", 10, 8, lose_power, is_healthy),
        {"cluster_snapshot", 8, 8, is_healthy, keep_files},
        fault("cluster_older_files", 100, 8, return_from_files, has_files),
        fault("cluster_rebuilt", 8, 6, rebuild, is_healthy),
        fault("link_reset", 30, 6, reset_links),
        fault("link_forgotten", 15, 6, forget_links),
        fault("writes_fail", 30, 8, fail_writes),
        fault("writes_refused", 15, 8, fill_disks),
        {"outage_swaps", 50, 25, [](World& world) { return only_disturbed_side(world).has_value(); }, swap_outage},
        fault("replica_fault", 80, 12, disturb_replica, has_replicas),
    };
}

}  // namespace penumbra::sim::rounds
