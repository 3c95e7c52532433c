// The commands that follow a fault: failover, lost clusters, rejected writes and undo.

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "cli/text/json_view.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Side;

std::optional<Side> side_in(const World& world, std::string_view state) {
    for (const auto side : routing::kSides) {
        if (world.is_view_fresh && world.view.state_of(side) == state) return side;
    }
    return std::nullopt;
}

bool has_lost_primary(World& world) {
    return world.is_view_fresh && std::ranges::any_of(world.view.migrations, [&](const MigrationView& migration) {
               return migration.is_shadowed() && migration.sync != "not_copied" &&
                      world.view.state_of(migration.primary()) != "up" &&
                      world.view.state_of(other(migration.primary())) == "up";
           });
}

void fail_over_from_lost(World& world, Dice& dice) {
    const auto survivor = world.view.state_of(Side::source) == "up" ? Side::source : Side::target;
    const auto one = dice.pick(world.view.migrations).name;
    fail_over(world, {"failover", dice.percent(75) ? "--all" : one, "--to", std::string(to_string(survivor))});
}

void fail_over_any(World& world, Dice& dice) {
    const auto migration = pick_migration(world, dice, &MigrationView::is_shadowed);
    if (migration)
        fail_over(world, {"failover", migration->name, "--to", std::string(to_string(other(migration->primary())))});
}

/// The cluster does not return: what it alone has is lost.
void retire(World& world, Dice& dice) {
    const auto side = side_in(world, "down").value();
    const Words words{"cluster", "retire", std::string(to_string(side))};
    const auto retired = force_if_asked(world, words, run_predicted(world, dice, words));
    if (!retired.succeeded()) return;
    for (auto* partition : world.application.tables.partitions()) {
        if (partition->has_ttl_named_in(retired.output)) world.excuse(*partition, "named_marker_ttl");
    }
    world.site(side).abandon();
    world.disturbances.mark_for_good();
    world.retired = side;
    world.give_up(side);
}

void adopt(World& world, Dice& dice) {
    const auto side = side_in(world, "replaced").value();
    const Words words{"cluster", "adopt", std::string(to_string(side))};
    force_if_asked(world, words, run_predicted(world, dice, words));
}

bool has_rejected(const MigrationView& migration) {
    return migration.rejected > 0;
}

Step rejected_step(std::string_view name, const char* verb, std::vector<std::string_view> operations) {
    const auto run = [verb](World& world, Dice& dice) {
        const auto migration = pick_migration(world, dice, has_rejected);
        if (!migration) return;
        Words words{"rejected", verb};
        const bool is_named = dice.percent(50);
        if (is_named) words.push_back(migration->name);
        if (words[1] == "drop") words.insert(words.end(), {"--all", "--confirm", is_named ? migration->name : "all"});
        world.explain_differences();
        world.command(words);
    };
    return {name, 100, 20, some_migration(has_rejected), run, std::move(operations)};
}

/// The statements that would restore the migration's saved values.
std::string saved_values(World& world, const std::string& migration) {
    std::string all;
    if (const auto page = world.deployment.get(fmt::format("/v1/migrations/{}/undo", migration))) {
        for (const auto& entry : cli::list(*page, "entries")) all += cli::text(entry, "cql") + "\n";
    }
    return all;
}

/// Whether one of these statements has the partition's table and each value of its key.
bool may_restore(std::string_view statements, const Partition& partition) {
    return std::ranges::any_of(std::views::split(statements, '\n'), [&partition](const auto line) {
        const auto is_named = [text = std::string_view(line)](const std::string& word) { return text.contains(word); };
        return is_named(partition.table().full_name()) && std::ranges::all_of(partition.key(), is_named);
    });
}

/// Whether each cluster that keeps the partition shows what the application expects.
bool is_intact(World& world, Partition& partition) {
    const auto side = world.authority_of(partition);
    const auto* const owner = world.owner_of(partition);
    const bool is_shadowed = owner != nullptr && owner->is_shadowed();
    return !world.may_hide_times(partition) && world.is_right_on(side, partition) &&
           (!is_shadowed || world.is_right_on(other(side), partition));
}

/// A migration that has values in the undo log.
std::optional<std::string> pick_with_saved(World& world, Dice& dice) {
    Words names;
    for (const auto& migration : world.view.migrations) {
        if (!saved_values(world, migration.name).empty()) names.push_back(migration.name);
    }
    if (names.empty()) return std::nullopt;
    return dice.pick(names);
}

/// A stray row that leaves the undo log becomes part of the application's data. Any other saved value was replaced by
/// an acknowledged write, so restoring it must change nothing.
void restore_saved(World& world, Dice& dice) {
    const auto name = pick_with_saved(world, dice);
    if (!name) return;
    const auto before = saved_values(world, *name);
    world.is_restoring = true;
    const auto result = world.command({"undo", "restore", *name, "--all"});
    const bool is_done = result.succeeded() || result.output.contains("kept in the undo log");
    world.is_restoring = false;
    const auto kept = saved_values(world, *name);
    for (auto* partition : world.partitions_of(*name)) {
        if (before.find(partition->table().full_name()) == std::string::npos) continue;
        if (world.has_lost_tombstones) world.excuse(*partition, "undo_after_lost_tombstones");
        if (world.application.with_refused_writes.contains(partition) && may_restore(before, *partition) &&
            !(is_done && is_intact(world, *partition)))
            world.excuse(*partition, "undo_of_refused_write");
    }
    std::erase_if(world.strays, [&](const StrayRow& stray) {
        if (before.find(stray.value) == std::string::npos || stray.partition->is_excused) return false;
        if (kept.find(stray.value) != std::string::npos && !stray.may_be_deleted()) {
            world.excuse(*stray.partition, "undo_kept_a_part");
            return false;  // A later restore may take it, after a switch.
        }
        stray.partition->begin(stray.mutation);
        stray.partition->end(is_done && !stray.may_be_deleted() ? Outcome::applied : Outcome::unknown);
        return is_done;
    });
}

void drop_saved(World& world, Dice& dice) {
    const auto name = pick_with_saved(world, dice);
    if (!name) return;
    world.only_copies.clear();
    run_predicted(world, dice, {"undo", "drop", *name, "--all"});
}

void drop_at_risk(World& world, Dice& dice) {
    const auto migration = pick_migration(world, dice, &MigrationView::at_risk_listed);
    if (migration) run_predicted(world, dice, {"at-risk", "drop", dice.percent(50) ? migration->name : "--all"});
}

}  // namespace

Steps recovery_steps() {
    const auto has_state = [](std::string_view state) {
        return [state](World& world) { return side_in(world, state).has_value(); };
    };
    return {
        {"failover", 90, 80, has_lost_primary, fail_over_from_lost, {"failover"}},
        {"failover_drill", 30, 5, some_migration(&MigrationView::is_shadowed), fail_over_any, {"failover"}},
        {"at_risk_drop", 100, 15, some_migration(&MigrationView::at_risk_listed), drop_at_risk, {"dropAtRisk"}},
        {"retire", 15, 20, has_state("down"), retire, {"retireCluster"}},
        {"adopt", 100, 80, has_state("replaced"), adopt, {"adoptCluster"}},
        rejected_step("rejected_retry", "retry", {"retrySetAside", "retrySetAsideOf"}),
        rejected_step("rejected_resync", "resync", {"resyncSetAside", "resyncSetAsideOf"}),
        rejected_step("rejected_drop", "drop", {"dropSetAside", "dropSetAsideOf"}),
        {"undo_restore",
         50,
         12,
         some_migration(&MigrationView::is_shadowed),
         restore_saved,
         {"restoreUndo"},
         Step::Traffic::waits},
        {"undo_drop", 20, 5, some_migration(&MigrationView::is_shadowed), drop_saved, {"dropUndo"}},
    };
}

}  // namespace penumbra::sim::rounds
