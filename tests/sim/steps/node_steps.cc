// The maintenance of a cluster's nodes. A direct client survives all of it.

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "sim/application/mutations.h"
#include "sim/steps/place.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Side;
using NodeChange = void (*)(World&, Dice&, Side);

void note(World& world, Side side, std::size_t node, std::string_view what) {
    world.history.note(fmt::format("node {} of the {} {}", node + 1, to_string(side), what));
}

/// The node's absence ends with the step, or some steps later.
void begin_absence(World& world, Side side, int steps) {
    const auto end = [&world, side] {
        world.site(side).start();
        world.history.note(fmt::format("all nodes of the {} run", to_string(side)));
    };
    world.disturbances.begin(
        {.subject = std::string(to_string(side)), .steps_left = steps, .end = end, .is_survivable = true});
}

void restart_node(World& world, Dice& dice, Side side) {
    const std::size_t node = dice.pick(world.site(side).members());
    note(world, side, node, "is drained and restarted");
    begin_absence(world, side, dice.between(0, 1));
    world.site(side).kill(node);
    std::this_thread::sleep_for(dice.between(Seconds(1), Seconds(20)));
}

void restart_each_node(World& world, Dice& dice, Side side) {
    begin_absence(world, side, 0);
    for (const auto node : world.site(side).members()) {
        note(world, side, node, "is drained and restarted");
        world.disturbances.mark_survivable();
        world.site(side).kill(node);
        std::this_thread::sleep_for(dice.between(Seconds(1), Seconds(5)));
        world.site(side).start();
        std::this_thread::sleep_for(dice.between(Seconds(10), Seconds(20)));
    }
}

void stall_node(World& world, Dice& dice, Side side) {
    const std::size_t node = dice.pick(world.site(side).members());
    note(world, side, node, "stalls");
    begin_absence(world, side, 0);
    world.site(side).freeze(node);
    // The node applies its waiting writes afterwards, and `late-writes` must cover that.
    std::this_thread::sleep_for(dice.between(Seconds(1), kLateWrites));
    world.site(side).start();
}

/// Hints are turned off, or dropped before their node returns. The node misses the writes of this step.
void lose_hints(World& world, Dice& dice, Side side) {
    auto& site = world.site(side);
    const std::size_t node = dice.pick(site.members());
    note(world, side, node, "is down, and gets no hints");
    world.application.has_stale_replica = true;
    world.application.cursors.clear();  // Their consistency level may be below a quorum.
    const auto end = [&world, &site, side] {
        site.cluster().set_hint_delay(kHintDelay);
        site.start();
        world.history.note(fmt::format("all nodes of the {} run", to_string(side)));
    };
    world.disturbances.begin(
        {.subject = std::string(to_string(side)), .steps_left = 0, .end = end, .is_survivable = true});
    site.cluster().set_hint_delay(std::nullopt);
    site.kill(node);
    world.remedies.emplace_back([&world, &site, side] {
        world.history.note(fmt::format("the {} is repaired", to_string(side)));
        site.cluster().repair();
    });
    std::this_thread::sleep_for(dice.between(Seconds(5), Seconds(20)));
}

void drop_connections(World& world, Dice& /*dice*/, Side side) {
    world.history.note(fmt::format("the nodes of the {} close their clients' connections", to_string(side)));
    // A direct client repeats a read only if there is another node.
    world.features.has(Feature::replicas) ? world.disturbances.mark_survivable()
                                          : world.disturbances.mark(to_string(side));
    for (const auto node : world.site(side).members()) {
        world.site(side).cluster().drop_connections(node);
        world.connections_dropped_at = elapsed();
        std::this_thread::sleep_for(Seconds(2));
    }
}

std::optional<std::size_t> pick_spare(const Site& site, Dice& dice) {
    std::vector<std::size_t> spares;
    for (std::size_t node = 0; node < site.cluster().size(); ++node) {
        if (!site.cluster().is_member(node)) spares.push_back(node);
    }
    if (spares.empty()) return std::nullopt;
    return dice.pick(spares);
}

/// The first node stays, because it is one of Penumbra's contact points.
std::size_t pick_leaver(const Site& site, Dice& dice) {
    const auto members = site.members();
    return members[1 + dice.below(members.size() - 1)];
}

bool serves_rows(World& world, Side side) {
    return side == Side::source || std::ranges::any_of(world.view.migrations, [side](const MigrationView& migration) {
               return migration.primary() == side;
           });
}

/// The new replicas lack rows of every table, so Penumbra has to read them all.
void await_new_rows(World& world) {
    await_notice();
    world.allow_scans();
}

/// Two new nodes of a primary may be an empty quorum, so Penumbra reads the ranges that they share.
void allow_scans_after_second_join(World& world, Side side, std::size_t node) {
    constexpr std::size_t kFirstSpare = 3;
    const auto is_other_new_node = [node](std::size_t one) { return one != node && one >= kFirstSpare; };
    if (serves_rows(world, side) &&
        (node < kFirstSpare || std::ranges::any_of(world.site(side).members(), is_other_new_node)))
        world.allow_scans();
}

void join_node(World& world, Dice& dice, Side side) {
    auto& site = world.site(side);
    const auto node = pick_spare(site, dice);
    if (!node) return;
    // An administrator skips the streaming only on a cluster that seems unused.
    const bool streams = serves_rows(world, side) || !is_at_rest(world) || dice.percent(60);
    note(world, side, *node, streams ? "joins" : "joins without streaming");
    world.disturbances.mark_survivable();
    // The empty replica and one that awaits a hint are a quorum without that write.
    if (!streams && site.cluster().pending_writes() > 0) world.explain_differences();
    site.cluster().join(*node, streams ? Streaming::yes : Streaming::no);
    site.start();
    if (!streams) return await_new_rows(world);
    allow_scans_after_second_join(world, side, *node);
    if (dice.percent(50)) site.cluster().cleanup();
}

void remove_node(World& world, Dice& dice, Side side) {
    auto& site = world.site(side);
    if (site.members().size() <= 3) return join_node(world, dice, side);
    const auto node = pick_leaver(site, dice);
    world.disturbances.mark_survivable();
    if (dice.percent(50)) {
        note(world, side, node, "is decommissioned");
        site.cluster().decommission(node);
        return site.kill(node);
    }
    note(world, side, node, "dies and is removed");
    site.kill(node);
    std::this_thread::sleep_for(dice.between(Seconds(1), Seconds(10)));
    site.cluster().remove(node);
    world.disturbances.mark_survivable();
}

void replace_node(World& world, Dice& dice, Side side) {
    auto& site = world.site(side);
    const auto spare = pick_spare(site, dice);
    if (!spare) return;
    const auto dead = pick_leaver(site, dice);
    note(world, side, dead, fmt::format("dies, and node {} replaces it", *spare + 1));
    begin_absence(world, side, 0);
    site.kill(dead);
    std::this_thread::sleep_for(dice.between(Seconds(1), Seconds(10)));
    site.cluster().replace(dead, *spare);
    allow_scans_after_second_join(world, side, *spare);
}

void repair(World& world, Dice& /*dice*/, Side side) {
    world.history.note(fmt::format("the {} is repaired", to_string(side)));
    world.site(side).cluster().repair();
}

/// The round's own clients send their requests in the first seconds of a step, or after it.
void use_application(World& world, Dice& dice, Nanos duration) {
    constexpr int kRequests = 12;
    for (int request = 0; request < kRequests; ++request) {
        world.session.send_random(dice);
        std::this_thread::sleep_for(duration / kRequests);
    }
}

/// Each of three members is a replica of every range, so a fourth one joins. A cleanup follows, because a former owner
/// that gets its range back would bring back old rows.
void prepare_new_owners(World& world, Dice& dice, Side side) {
    auto& site = world.site(side);
    if (site.members().size() <= 3) {
        const auto node = pick_spare(site, dice).value();
        note(world, side, node, "joins");
        world.disturbances.mark_survivable();
        site.cluster().join(node, Streaming::yes);
        allow_scans_after_second_join(world, side, node);
        site.start();
        std::this_thread::sleep_for(Disturbances::kRecovery);
    }
    site.cluster().cleanup();
}

/// No node is down, so no request may fail.
void move_node(World& world, Dice& dice, Side side) {
    prepare_new_owners(world, dice, side);
    auto& site = world.site(side);
    const std::size_t node = dice.pick(site.members());
    note(world, side, node, "moves a token");
    site.cluster().move(node);
    site.cluster().cleanup();
    use_application(world, dice, dice.pick({Millis(100), Millis(5000)}));
}

/// Until a repair, each range of the node has one empty replica. The application reads only quorums during a fault.
void assassinate_node(World& world, Dice& dice, Side side) {
    // An administrator skips the repair only on a cluster that seems unused.
    const bool repairs = serves_rows(world, side) || !is_at_rest(world) || dice.percent(40);
    prepare_new_owners(world, dice, side);
    repair(world, dice, side);  // Otherwise a quorum could lose a write that only two replicas have.
    auto& site = world.site(side);
    const auto node = pick_leaver(site, dice);
    note(world, side, node, "dies and is assassinated");
    begin_absence(world, side, 0);
    site.kill(node);
    std::this_thread::sleep_for(dice.between(Seconds(1), Seconds(10)));
    site.cluster().remove(node, Streaming::no);
    use_application(world, dice, dice.between(Seconds(1), Seconds(30)));
    if (repairs) repair(world, dice, side);
    world.disturbances.end(to_string(side));
    await_new_rows(world);
}

/// The data centre leaves within the step. With a further fault, QUORUM and LOCAL_QUORUM could ask disjoint replicas.
void add_and_remove_datacenter(World& world, Dice& dice, Side side) {
    auto& site = world.site(side);
    auto& cluster = site.cluster();
    std::vector<std::size_t> nodes;
    while (const auto node = pick_spare(site, dice)) {
        note(world, side, *node, "joins datacenter2 without streaming");
        cluster.join(*node, Streaming::no, "datacenter2");
        nodes.push_back(*node);
    }
    if (nodes.empty()) return;
    site.start();
    std::this_thread::sleep_for(dice.between(Seconds(1), Seconds(10)));
    // Penumbra would refuse these statements, because the other cluster lacks the data centre.
    const auto replicate = [&](const std::string& remote) {
        for (const auto& name : kKeyspaces) {
            const auto* const keyspace = cluster.catalog().keyspace(name);
            if (!keyspace) continue;
            const auto statement = fmt::format(
                "ALTER KEYSPACE {} WITH replication = {{'class': 'NetworkTopologyStrategy', 'datacenter1': {}{}}}",
                name, keyspace->replication_factor("datacenter1"), remote);
            world.history.note(fmt::format("directly on the {} alone: {}", to_string(side), statement));
            site.execute(statement);
        }
    };
    replicate(fmt::format(", 'datacenter2': {}", nodes.size()));
    const bool is_rebuilt = dice.percent(50);
    if (is_rebuilt) repair(world, dice, side);
    use_application(world, dice, dice.between(Seconds(5), Seconds(90)));
    replicate("");
    for (const auto node : nodes) {
        std::this_thread::sleep_for(Seconds(3));
        note(world, side, node, "is decommissioned");
        cluster.decommission(node);
        site.kill(node);
    }
    world.disturbances.mark_survivable();
    if (!is_rebuilt) world.allow_scans();  // A fleet samples the replicas of every data centre.
}

/// A driver sees only proxies, so it cannot wait for the nodes to agree. Penumbra does, for at most 5 s.
void disagree_about_schema(World& world, Dice& dice, Side side) {
    auto& site = world.site(side);
    world.history.note(fmt::format("the nodes of the {} hear of schema changes late", to_string(side)));
    for (const auto node : site.members()) site.cluster().delay_schema(node, dice.between(Millis(300), Seconds(3)));
    auto& table = world.application.tables.add_random(dice);
    const auto use_table = [&] {
        for (auto& partition : table.partitions) {
            if (!table.is_in_use || world.application.failing.contains(&partition)) continue;
            world.session.write(partition, draw_simple_mutation(table, dice), dice);
            world.session.read(partition, dice);
        }
    };
    table.is_in_use = world.session.send_ddl(table.definition) == Outcome::applied;
    use_table();
    if (table.is_in_use && table.columns == Columns::plain) {
        table.has_extra_column =
            world.session.change_schema(table, "ALTER TABLE " + table.full_name() + " ADD extra int");
        use_table();
    }
    for (const auto node : site.members()) site.cluster().delay_schema(node, {});
}

/// The administrator repairs only the clusters that serve the application, as on one cluster.
void change_replication(World& world, Dice& dice) {
    auto& factor = world.application.replication_factor;
    factor = factor == 3 ? 1 : 3;
    const auto place = dice.pick({Place::proxy, Place::both});
    // No schema read shows a factor that was lowered for only a few milliseconds.
    if (factor == 3) std::this_thread::sleep_for(Seconds(2));
    for (const auto side : routing::kSides) {
        if (factor == 1) world.site(side).cluster().repair();
    }
    for (const auto& keyspace : kKeyspaces) {
        administer(world, place,
                   fmt::format("ALTER KEYSPACE {} WITH replication = {{'class': 'NetworkTopologyStrategy', "
                               "'datacenter1': {}}}",
                               keyspace, factor));
        for (const auto side : routing::kSides) {
            if (factor == 1) world.site(side).cluster().cleanup();
            if (factor == 3 && serves_rows(world, side)) repair(world, dice, side);
        }
    }
    world.application.cursors.clear();  // Their consistency level may require three replicas.
    if (factor == 3) await_new_rows(world);
}

Step node_step(std::string_view name, int percent, int weight, Feature feature, NodeChange change) {
    const auto is_possible = [feature](World& world) {
        return world.features.has(Feature::replicas) && world.features.has(feature) && is_healthy(world) &&
               world.rebuilt.empty() && world.application.replication_factor == 3;
    };
    const auto run = [change](World& world, Dice& dice) {
        world.older_files = {};  // The files of another ring would be another fault.
        std::this_thread::sleep_for(dice.between(Millis(0), Millis(30)));
        change(world, dice, dice.pick(routing::kSides));
    };
    return {name, percent, weight, is_possible, run};
}

}  // namespace

Steps node_steps() {
    const auto can_change_replication = [](int factor) {
        return [factor](World& world) {
            return world.features.has(Feature::replicas) && world.application.replication_factor == factor &&
                   is_at_rest(world) && world.view.pending == 0 && !world.features.is_never_quiet();
        };
    };
    const auto drop = [](World& world, Dice& dice) { drop_connections(world, dice, dice.pick(routing::kSides)); };
    const auto before_traffic = [](Step step) {
        step.traffic = Step::Traffic::waits;
        return step;
    };
    return {
        node_step("node_restarts", 30, 6, Feature::replicas, restart_node),
        node_step("rolling_restart", 15, 4, Feature::replicas, restart_each_node),
        node_step("node_stalls", 20, 5, Feature::replicas, stall_node),
        node_step("node_joins", 30, 6, Feature::spare_nodes, join_node),
        node_step("node_leaves", 30, 6, Feature::spare_nodes, remove_node),
        node_step("node_replaced", 30, 6, Feature::spare_nodes, replace_node),
        node_step("cluster_repaired", 15, 3, Feature::replicas, repair),
        with_own_dice(before_traffic(node_step("hints_lost", 6, 10, Feature::replicas, lose_hints))),
        with_own_dice(before_traffic(node_step("schema_disagrees", 10, 8, Feature::replicas, disagree_about_schema))),
        with_own_dice(before_traffic(node_step("node_moves", 8, 8, Feature::spare_nodes, move_node))),
        with_own_dice(before_traffic(node_step("node_assassinated", 10, 8, Feature::spare_nodes, assassinate_node))),
        with_own_dice(
            before_traffic(node_step("second_datacenter", 12, 8, Feature::spare_nodes, add_and_remove_datacenter))),
        {"connections_dropped", 15, 6, is_healthy, drop},
        {"replication_lowered", 12, 8, can_change_replication(3), change_replication, {}, Step::Traffic::waits},
        {"replication_raised", 100, 10, can_change_replication(1), change_replication, {}, Step::Traffic::waits},
    };
}

}  // namespace penumbra::sim::rounds
