// What administrators and other teams do to a cluster's tables, options and guardrails.

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "sim/application/mutations.h"
#include "sim/steps/indexes.h"
#include "sim/steps/place.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Side;
using TableTest = bool (*)(World&, const AppTable&);

Place any_place(Dice& dice) {
    return dice.pick({Place::proxy, Place::source, Place::target, Place::both});
}

bool is_on(World& world, Side side, const AppTable& table) {
    return world.site(side).cluster().catalog().table(table.keyspace, table.name) != nullptr;
}

/// The cluster that serves all of the table's rows, if the other one has the table too.
std::optional<Side> only_authority(World& world, const AppTable& table) {
    const auto side = world.authority_of(table.partitions.front());
    const auto is_served = [&](const Partition& partition) { return world.authority_of(partition) == side; };
    if (!std::ranges::all_of(table.partitions, is_served) || !is_on(world, other(side), table)) return std::nullopt;
    return side;
}

bool is_plain(World& world, const AppTable& table) {
    return table.columns == Columns::plain && !table.has_view && !world.retired;
}

/// A change on the source alone reaches the application only while the source describes the schema and serves the rows.
bool is_on_source_at_rest(World& world, const AppTable& table) {
    return is_plain(world, table) && is_at_rest(world) && only_authority(world, table) == Side::source;
}

bool is_any_at_rest(World& world, const AppTable& table) {
    return is_at_rest(world) && is_on(world, Side::source, table) && is_on(world, Side::target, table);
}

/// Runs a change that the model follows. Its remedy spares a later table of the same name, whose model lacks it.
void alter_directly(World& world, Place place, AppTable& table, const std::string& statement) {
    world.older_files = {};
    run_directly(world, place, statement);
    table.change_schema(statement);
    if (place == Place::both) return;
    world.remedies.emplace_back([&world, &table, statement] {
        const auto replaces_it = [&table](const AppTable* later) {
            return later != &table && later->full_name() == table.full_name();
        };
        if (std::ranges::none_of(world.application.tables.in_use(), replaces_it))
            run_directly(world, Place::both, statement);
    });
}

void change_default_ttl(World& world, Dice& dice, AppTable& table) {
    const Seconds ttl(table.default_ttl == Seconds(20) ? dice.pick({0, 3600}) : dice.pick({20, 20, 3600}));
    const auto statement = fmt::format("ALTER TABLE {} WITH default_time_to_live = {}", table.full_name(), ttl.count());
    world.older_files = {};
    world.has_default_ttls = true;
    if (dice.percent(25) && is_any_at_rest(world, table) && world.view.pending == 0) {
        alter_directly(world, Place::both, table, statement);
    } else if (!world.session.change_schema(table, statement)) {
        return;
    }
    table.default_ttl = ttl;
}

/// None of these changes what a read returns.
void change_option(World& world, Dice& dice, AppTable& table) {
    const auto* const option =
        dice.pick({"comment = 'reviewed'", "speculative_retry = 'ALWAYS'",
                   "caching = {'keys': 'NONE', 'rows_per_partition': 'NONE'}",
                   "compaction = {'class': 'LeveledCompactionStrategy'}", "compression = {'class': 'ZstdCompressor'}",
                   "bloom_filter_fp_chance = 0.1", "gc_grace_seconds = 7200"});
    const auto object =
        dice.percent(50) && table.has_view ? "MATERIALIZED VIEW " + table.view_name() : "TABLE " + table.full_name();
    administer(world, any_place(dice), fmt::format("ALTER {} WITH {}", object, option));
}

/// The grace is lowered on both clusters, and a compaction then forgets the table's tombstones.
void purge_tombstones(World& world, Dice& dice, AppTable& table) {
    administer(world, Place::proxy, fmt::format("ALTER TABLE {} WITH gc_grace_seconds = 30", table.full_name()));
    std::this_thread::sleep_for(Seconds(31));
    const auto side = dice.pick(routing::kSides);
    world.history.note(fmt::format("the {} is repaired, cleaned up and compacted", to_string(side)));
    world.site(side).cluster().repair();
    world.site(side).cluster().cleanup();  // A former owner that gets its range back would bring back deleted rows.
    world.site(side).cluster().purge();
    world.has_lost_tombstones = true;
    administer(world, Place::proxy, fmt::format("ALTER TABLE {} WITH gc_grace_seconds = 864000", table.full_name()));
}

bool can_purge(World& world, const AppTable& table) {
    // A tombstone that is purged no longer hides a write with an older timestamp, which the model does not follow.
    const auto& features = world.features;
    return is_plain(world, table) && is_any_at_rest(world, table) && !features.has(Feature::old_timestamps) &&
           !features.has(Feature::future_timestamps) && !features.has(Feature::skewed_clocks);
}

/// A schema tool still has the source's address.
void add_column_directly(World& world, Dice& dice, AppTable& table) {
    const auto statement = fmt::format("ALTER TABLE {} ADD note{} text", table.full_name(), dice.between(0, 999'999));
    alter_directly(world, dice.pick({Place::source, Place::source, Place::both}), table, statement);
    world.application.cursors.clear();
    await_notice();
}

/// Few rounds have created an index before, so the step can bring its own.
void drop_index(World& world, Dice& dice, AppTable& table) {
    if (!table.has_index) create_index(world, dice, table);
    if (!table.has_index) return;
    world.older_files = {};
    if (world.session.change_schema(table, fmt::format("DROP INDEX {}_n", table.full_name()))) table.has_index = false;
}

void drop_view(World& world, Dice& /*dice*/, AppTable& table) {
    world.older_files = {};
    if (world.session.change_schema(table, "DROP MATERIALIZED VIEW " + table.view_name())) table.has_view = false;
}

/// An administrator mistakes the target for a scratch cluster.
void truncate_target(World& world, Dice& /*dice*/, AppTable& table) {
    world.history.note(fmt::format("directly on the target alone: TRUNCATE {}", table.full_name()));
    world.site(Side::target).execute("TRUNCATE " + table.full_name());
    world.only_copies.clear();
    world.explain_differences();
    await_notice();
}

/// Somebody tried the target with the same keys, and deleted the rows again.
void leave_tombstones(World& world, Dice& /*dice*/, AppTable& table) {
    world.history.note(fmt::format("the target has tombstones in {} from an earlier trial", table.full_name()));
    for (auto& partition : table.partitions) {
        const auto* const owner = world.owner_of(partition);
        if (owner && owner->phase != routing::Phase::source_only) continue;
        world.write_directly(Side::target, partition, partition_deletion(table));
        world.may_differ.insert(&partition);
        world.ever_differed.insert(&partition);
    }
}

/// The application has a statement that it seldom sends, and a guardrail of the target refuses it.
void add_guardrail(World& world, Dice& dice, AppTable& table) {
    world.history.note("a guardrail of the target refuses a nightly statement");
    auto& cluster = world.site(Side::target).cluster();
    cluster.refuse_statements_with(kNightlyWord);
    world.remedies.emplace_back([&world, &cluster] {
        world.history.note("the guardrail is removed");
        cluster.refuse_statements_with("");
    });
    // A statement that has never worked is no loss of a switch.
    if (is_on(world, Side::source, table))
        world.habits.add(kWriter, dice.pick(table.partitions), Habits::Kind::nightly_read);
    world.habits.learn(world, kWriter);
    await_notice();
}

bool can_add_guardrail(World& world, const AppTable& table) {
    const auto is_switched = [](const MigrationView& migration) { return migration.primary() == Side::target; };
    return is_on_source_at_rest(world, table) && std::ranges::none_of(world.view.migrations, is_switched);
}

/// Objects that no request of the application uses.
void change_unused_objects(World& world, Dice& dice) {
    const auto number = dice.between(0, 999'999);
    const auto statements = dice.pick<Words>({
        {"CREATE TYPE IF NOT EXISTS shop.address{0} (street text)", "ALTER TYPE shop.address{0} ADD city text"},
        {"CREATE TYPE IF NOT EXISTS shop.address{0} (street text)", "DROP TYPE IF EXISTS shop.address{0}"},
        {"CREATE TABLE IF NOT EXISTS shop.day{0} (id int PRIMARY KEY, n int)"},
        {"CREATE KEYSPACE IF NOT EXISTS scratch WITH replication = {{'class': 'SimpleStrategy', "
         "'replication_factor': 1}}"},
        {"DROP KEYSPACE IF EXISTS scratch"},
        {"ALTER KEYSPACE ref WITH durable_writes = true"},
    });
    const auto place = dice.pick({Place::proxy, Place::source, Place::both});
    for (const auto& statement : statements) administer(world, place, fmt::format(fmt::runtime(statement), number));
}

/// The application calls neither of them.
void change_functions(World& world, Dice& dice) {
    Words statements{
        "CREATE FUNCTION IF NOT EXISTS shop.last{0} (a int, b int) CALLED ON NULL INPUT RETURNS int LANGUAGE java "
        "AS 'return b;'",
        "CREATE AGGREGATE IF NOT EXISTS shop.latest{0} (int) SFUNC last{0} STYPE int",
        "DROP AGGREGATE IF EXISTS shop.latest{0}", "DROP FUNCTION IF EXISTS shop.last{0}"};
    statements.resize(1 + dice.below(statements.size()));
    const auto number = dice.between(0, 999'999);
    const auto place = any_place(dice);
    for (const auto& statement : statements) administer(world, place, fmt::format(fmt::runtime(statement), number));
}

/// It adds no write, like one that feeds an audit log.
void change_trigger(World& world, Dice& dice, AppTable& table) {
    const auto place = any_place(dice);
    const auto trigger = "audit ON " + table.full_name();
    administer(world, place, "CREATE TRIGGER IF NOT EXISTS " + trigger + " USING 'org.example.Audit'");
    if (dice.percent(30)) administer(world, place, "DROP TRIGGER IF EXISTS " + trigger);
}

/// One cluster is Cassandra 4.1 and has no masks, so a move would lose a mask of the source.
void mask_column(World& world, Dice& dice, AppTable& table) {
    const auto place = any_place(dice);
    administer(world, place, fmt::format("ALTER TABLE {} ALTER n MASKED WITH DEFAULT", table.full_name()));
    await_notice();
    const auto on_source = world.site(Side::source).cluster().catalog().table(table.keyspace, table.name);
    if (on_source && !on_source->masks.empty() && world.command({"schema", "diff"}).succeeded())
        world.history.violate({"missed_difference", "`schema diff` is clean, but only the source has a mask"});
    administer(world, place, fmt::format("ALTER TABLE {} ALTER n DROP MASKED", table.full_name()));
}

/// With logins the application would read the mask, which the model does not follow.
bool can_mask(World& world, const AppTable& table) {
    return !world.features.has(Feature::logins) && is_on_source_at_rest(world, table);
}

void add_foreign_keyspace(World& world, Dice& /*dice*/) {
    world.history.note("another team has the keyspace " + kForeignKeyspace + " on the target");
    world.older_files = {};
    for (const auto* statement :
         {"CREATE KEYSPACE {} WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 1}}",
          "CREATE TABLE {}.wages (id int PRIMARY KEY, cents int)", "INSERT INTO {}.wages (id, cents) VALUES (1, 100)"})
        world.site(Side::target).execute(fmt::format(fmt::runtime(statement), kForeignKeyspace));
}

Step option_step(std::string_view name, int percent, int weight, TableTest test,
                 void (*change)(World&, Dice&, AppTable&)) {
    const auto candidates = [test](World& world) {
        auto tables = world.application.tables.in_use();
        std::erase_if(tables, [&](const AppTable* table) { return !test(world, *table); });
        return tables;
    };
    const auto run = [candidates, change](World& world, Dice& dice) {
        change(world, dice, *dice.pick(candidates(world)));
    };
    return {name,
            percent,
            weight,
            [candidates](World& world) { return !candidates(world).empty(); },
            run,
            {},
            Step::Traffic::waits};
}

}  // namespace

Steps option_steps() {
    const TableTest may_have_index = [](World& world, const AppTable& table) {
        return table.has_index || can_index(world, table);
    };
    const TableTest has_view = [](World&, const AppTable& table) { return table.has_view; };
    const auto has_no_foreign_keyspace = [](World& world) {
        return is_at_rest(world) && !world.site(Side::target).cluster().catalog().table(kForeignKeyspace, "wages");
    };
    auto guardrail = option_step("guardrail", 6, 6, can_add_guardrail, add_guardrail);
    guardrail.favoured_by = Feature::small_capacities;
    return {
        option_step("default_ttl_changes", 8, 8, is_plain, change_default_ttl),
        option_step("table_option_changes", 15, 4, is_any_at_rest, change_option),
        option_step("tombstones_purged", 5, 4, can_purge, purge_tombstones),
        option_step("column_added_directly", 3, 5, is_on_source_at_rest, add_column_directly),
        option_step("drop_index", 30, 4, may_have_index, drop_index),
        option_step("drop_view", 10, 3, has_view, drop_view),
        option_step("target_truncated", 2, 4, is_on_source_at_rest, truncate_target),
        option_step("target_has_tombstones", 3, 30, is_on_source_at_rest, leave_tombstones),
        guardrail,
        {"unused_objects_change", 15, 6, is_at_rest, change_unused_objects, {}, Step::Traffic::waits},
        {"foreign_keyspace", 3, 20, has_no_foreign_keyspace, add_foreign_keyspace},
        with_own_dice({"functions_change", 2, 15, is_at_rest, change_functions, {}, Step::Traffic::waits}),
        with_own_dice(option_step("trigger_changes", 1, 15, is_any_at_rest, change_trigger)),
        with_own_dice(option_step("column_masked", 2, 15, can_mask, mask_column)),
    };
}

}  // namespace penumbra::sim::rounds
