// Changes of the schema: by the application through Penumbra, and by an administrator on one cluster.

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "sim/application/mutations.h"
#include "sim/steps/indexes.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Side;
using TableTest = bool (*)(World&, const AppTable&);

/// Penumbra hears of a direct change by an event, and then reads the schema.
constexpr Seconds kNoticed{3};

bool has_plain_columns(World& /*world*/, const AppTable& table) {
    return table.columns == Columns::plain && !table.has_view;
}

/// A rebuilt cluster serves nothing until it is adopted, also no new table.
bool awaits_adoption(const World& world) {
    return !world.rebuilt.empty() && !world.view.are_both_up();
}

void create_table(World& world, Dice& dice) {
    auto& table = world.application.tables.add_random(dice);
    table.is_in_use = world.session.send_ddl(table.definition) == Outcome::applied && !awaits_adoption(world);
}

/// A node dates a column's DROP by its own clock, so even one cluster misjudges the writes within its drift. A client's
/// wrong clock has the same effect.
Millis clock_drift(const World& world) {
    if (world.features.has(Feature::skewed_clocks)) return Millis(2500);
    return Millis(world.has_drifted_node ? 500 : 0);
}

/// The application writes nothing for `drift` before and after the DROP.
bool drop_column(World& world, AppTable& table, std::string_view column, Millis drift) {
    if (drift > Millis(0)) std::this_thread::sleep_for(drift);
    const auto statement = fmt::format("ALTER TABLE {} DROP {}", table.full_name(), column);
    if (!world.session.change_schema(table, statement)) return false;
    if (drift > Millis(0)) std::this_thread::sleep_for(drift);
    return true;
}

void add_column(World& world, Dice& /*dice*/, AppTable& table) {
    if (table.has_extra_column) {
        table.has_extra_column = !drop_column(world, table, "extra", clock_drift(world));
    } else {
        table.has_extra_column =
            world.session.change_schema(table, fmt::format("ALTER TABLE {} ADD extra int", table.full_name()));
    }
}

/// Removes the values of a column.
void replace_column(World& world, Dice& /*dice*/, AppTable& table) {
    if (!drop_column(world, table, "item", clock_drift(world))) return;
    table.is_in_use =
        world.session.change_schema(table, fmt::format("ALTER TABLE {} ADD item text", table.full_name()));
}

void rename_key(World& world, Dice& /*dice*/, AppTable& table) {
    const bool gets_tenants = table.key_form == KeyForm::other_name;
    const std::string name(gets_tenants ? kTenantColumn : "customer");
    const auto statement = fmt::format("ALTER TABLE {} RENAME {} TO {}", table.full_name(), table.key_columns[0], name);
    if (!world.session.change_schema(table, statement)) return;
    for (auto& stray : world.strays) {
        auto& text = stray.mutation.text;
        if (&stray.partition->table() == &table)
            text.replace(text.find(table.key_columns[0]), table.key_columns[0].size(), name);
    }
    table.key_columns[0] = name;
    table.key_form = gets_tenants ? KeyForm::tenant : KeyForm::other_name;
    world.habits.check(world);  // These are new statements, and the gates know only those that were sent.
}

void truncate(World& world, Dice& /*dice*/, AppTable& table) {
    const bool has_late_writes = std::ranges::any_of(
        routing::kSides, [&world](Side side) { return world.site(side).cluster().pending_writes() > 0; });
    world.session.change_schema(table, "TRUNCATE " + table.full_name());
    for (auto& partition : table.partitions) {
        world.only_copies.erase(&partition);
        if (world.application.with_future_cells.contains(&partition))
            world.application.with_truncated_future_cells.insert(&partition);
        // The resync of a missed TRUNCATE has to date a later write with an old timestamp after the shadow's cells.
        const bool was_missed = !world.rows_on(other(world.authority_of(partition)), partition).empty();
        if (was_missed && world.features.has(Feature::old_timestamps)) world.ever_differed.insert(&partition);
        if (!has_late_writes) continue;
        world.excuse(partition, "write_after_truncate");
        world.truncated_with_late_writes.insert(&partition);
    }
}

void recreate_table(World& world, Dice& dice, AppTable& table) {
    if (world.session.send_ddl("DROP TABLE " + table.full_name()) == Outcome::not_applied) return;
    table.is_in_use = false;
    world.application.cursors.clear();
    if (!dice.percent(70)) return;
    auto& again = world.application.tables.add(table.keyspace, table.name, table.columns, table.key_form);
    again.is_in_use = world.session.send_ddl(again.definition) == Outcome::applied && !awaits_adoption(world);
}

/// As a restore from another cluster's backup does. The operator then brings the table to the target.
void load_table(World& world, Dice& dice) {
    auto& table = world.application.tables.add_random(dice);
    // The source is not the place for a table that the target alone serves.
    table.is_in_use = std::ranges::any_of(table.partitions, [&](const Partition& partition) {
        const auto* const owner = world.owner_of(partition);
        return !owner || owner->phase != routing::Phase::target_only;
    });
    if (!table.is_in_use) return;
    world.history.note("an administrator creates and fills on the source: " + table.definition);
    world.site(Side::source).execute(table.definition);
    for (auto& partition : table.partitions) {
        // Rows of a tenant that has left the source would be a mistake of the administrator.
        if (world.authority_of(partition) != Side::source) continue;
        for (int row = 0; row < kRows; row += 2)
            world.write_directly(Side::source, partition, insertion(table, row, dice));
    }
    world.explain_differences();
    std::this_thread::sleep_for(kNoticed);
    table.is_in_use = world.command({"schema", "copy"}).succeeded();
}

std::optional<Side> unused_side(World& world, const AppTable& table) {
    for (const auto side : routing::kSides) {
        const auto is_served = [&](const Partition& partition) { return world.authority_of(partition) == side; };
        const auto* const owner = world.owner_of(table.partitions.front());
        // The source keeps the rows of future tenants, unless the table moves as a whole.
        const bool keeps_others = side == Side::source && !(owner && owner->tenants.empty());
        if (std::ranges::none_of(table.partitions, is_served) && !keeps_others &&
            world.site(side).cluster().catalog().table(table.keyspace, table.name))
            return side;
    }
    return std::nullopt;
}

bool is_on_unused_side(World& world, const AppTable& table) {
    return is_healthy(world) && !table.has_view && !world.view.has_running_rollout() && unused_side(world, table);
}

void drop_where_unused(World& world, Dice& /*dice*/, AppTable& table) {
    const auto side = unused_side(world, table).value();
    world.history.note(fmt::format("an administrator drops {} on the {}, which serves none of its rows",
                                   table.full_name(), to_string(side)));
    world.site(side).execute("DROP TABLE " + table.full_name());
    world.only_copies.clear();
    world.explain_differences();
    std::this_thread::sleep_for(kNoticed);
}

Step schema_step(std::string_view name, int percent, int weight, std::function<bool(World&)> is_possible,
                 std::function<void(World&, Dice&)> change) {
    const auto run = [change = std::move(change)](World& world, Dice& dice) {
        world.older_files = {};  // An older schema would be another fault.
        change(world, dice);
    };
    return {name, percent, weight, std::move(is_possible), run, {}, Step::Traffic::waits};
}

Step table_step(std::string_view name, int percent, int weight, TableTest test,
                void (*change)(World&, Dice&, AppTable&)) {
    const auto candidates = [test](World& world) {
        auto tables = world.application.tables.in_use();
        std::erase_if(tables, [&](const AppTable* table) { return !test(world, *table); });
        return tables;
    };
    return schema_step(
        name, percent, weight, [candidates](World& world) { return !candidates(world).empty(); },
        [candidates, change](World& world, Dice& dice) { change(world, dice, *dice.pick(candidates(world))); });
}

}  // namespace

Steps schema_steps() {
    const auto has_room = [](World& world) { return world.application.tables.in_use().size() < 9; };
    const auto can_load = [has_room](World& world) {
        return has_room(world) && is_healthy(world) && world.rebuilt.empty() && !world.view.has_running_rollout();
    };
    const TableTest has_no_view = [](World&, const AppTable& table) { return !table.has_view; };
    const TableTest can_rename = [](World&, const AppTable& table) {
        return (table.key_form == KeyForm::tenant || table.key_form == KeyForm::other_name) && !table.has_view;
    };
    return {
        schema_step("create_table", 30, 8, has_room, create_table),
        schema_step("load_table", 10, 5, can_load, load_table),
        table_step("add_or_drop_column", 20, 6, has_plain_columns, add_column),
        table_step("replace_column", 20, 6, has_plain_columns, replace_column),
        table_step("rename_key", 10, 5, can_rename, rename_key),
        table_step(
            "truncate", 15, 4, [](World&, const AppTable&) { return true; }, truncate),
        table_step("recreate_table", 15, 5, has_no_view, recreate_table),
        table_step("create_index", 30, 4, can_index, create_index),
        table_step("drop_where_unused", 15, 5, is_on_unused_side, drop_where_unused),
    };
}

}  // namespace penumbra::sim::rounds
