#include "sim/round/move.h"

#include <algorithm>
#include <map>
#include <set>
#include <thread>

#include <boost/algorithm/string.hpp>
#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include "cli/text/json_view.h"
#include "cql/types/scalars.h"
#include "sim/application/mutations.h"
#include "sim/os/simulation.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Side;

/// Advice that has not changed is followed this often. The pauses double from 1 s, since some gates open by time alone.
constexpr int kMostRepeats = 7;
constexpr int kMostAdvice = 30;
/// After so many refusals the operator gives each cluster the changes that it lacks.
constexpr int kRepeatsBeforeRemedies = 2;

/// The timestamps of the partition's postdated cells on one cluster.
std::set<std::int64_t> future_timestamps(World& world, Side side, const Partition& partition) {
    const auto& table = partition.table();
    const auto result = world.site(side).cluster().read(
        partition.bind(fmt::format("SELECT writetime(n) FROM {} WHERE {}", table.full_name(), table.where())));
    std::set<std::int64_t> timestamps;
    if (!result) return timestamps;  // The table is gone.
    for (const auto& row : result.value().rows) {
        const auto timestamp = row.front() ? cql::decode_bigint(*row.front()).value() : 0;
        if (Micros(timestamp) > kEpoch + std::chrono::hours(24)) timestamps.insert(timestamp);
    }
    return timestamps;
}

std::optional<Words> columns_on(World& world, Side side, const AppTable& table) {
    const auto found = world.site(side).cluster().catalog().table(table.keyspace, table.name);
    if (!found) return std::nullopt;
    Words names;
    for (const auto& column : found->columns) names.push_back(column.name);
    return names;
}

std::string_view obstacle_of_timestamps(World& world, const Partition& partition, Side primary) {
    const auto& application = world.application;
    if (std::ranges::count(application.with_future_tombstones, &partition) > 0) return "move_with_future_tombstone";
    if (!application.with_future_cells.contains(&partition)) return {};
    const auto on_primary = future_timestamps(world, primary, partition);
    const auto on_shadow = future_timestamps(world, other(primary), partition);
    const bool may_differ = application.with_truncated_future_cells.contains(&partition) ||
                            partition.has_unknown_write() || world.ever_differed.contains(&partition);
    if (may_differ && !std::ranges::includes(on_primary, on_shadow)) return "move_with_future_cell_on_shadow";
    const auto has_condition = [&](const Partition& one) { return application.with_conditions.contains(&one); };
    if (std::ranges::any_of(partition.table().partitions, has_condition)) return "move_with_future_cell_and_conditions";
    return {};
}

/// The detail of each closed gate, by its name.
using ClosedGates = std::map<std::string, std::string>;

/// The advice without `penumbra`. Empty if it changes no phase.
Words phase_change_of(const MigrationView& migration) {
    Words words;
    boost::split(words, migration.next_command, boost::is_any_of(" "));
    words.erase(words.begin());
    const bool is_change = !words.empty() && (words[0] == "switch" || words[0] == "reverse" || words[0] == "complete");
    return is_change && !migration.is_unconfirmed() ? words : Words();
}

/// Asks a dry run. The gates in the status judge the shadow, and those of `complete` judge the primary.
ClosedGates closed_gates_of(World& world, Words change) {
    ClosedGates closed;
    if (change.empty()) return closed;
    change.insert(change.end(), {"--dry-run", "-o", "json"});
    boost::system::error_code malformed;
    const auto report = boost::json::parse(world.command(change).output, malformed);
    for (const auto& gate : cli::list(report, "gates")) {
        if (!cli::truth(gate, "passed")) closed[cli::text(gate, "gate")] = cli::text(gate, "detail");
    }
    return closed;
}

/// A lost state knew that a cancelled migration has left rows on the target. The operator says so in its place.
void vouch_for_left_rows(World& world, Words start) {
    if (!world.has_lost_disk) return;
    const auto closed = closed_gates_of(world, start);
    if (closed.size() != 1 || !closed.begin()->second.contains("an earlier attempt of yours")) return;
    start.insert(start.end(), {"--force", "--reason", "an earlier attempt has left the rows"});
    world.command(start);
}

/// A closed gate must name the table, and the application must have done what the gate is about.
std::string_view obstacle_of_guesses(World& world, const AppTable& table, const ClosedGates& closed) {
    const auto says = [&](const char* gate, std::string_view phrase) {
        return closed.contains(gate) && closed.at(gate).find(phrase) != std::string::npos;
    };
    const auto& application = world.application;
    const auto some_partition_in = [&](const auto& set) {
        return std::ranges::any_of(table.partitions, [&](const Partition& one) { return set.contains(&one); });
    };
    // Past `observed_pairs`, the cells of one migration count for all.
    if (says("clocks_agree", table.full_name()) && says("clocks_agree", "recorded for all migrations") &&
        some_partition_in(application.with_future_cells) && some_partition_in(application.with_conditions))
        return "move_with_future_cell_and_conditions";
    // Only its words tell the three causes of `ttls_known` apart, and preloaded rows have no excuse.
    const bool has_guess = says("ttls_known", table.full_name());
    const bool minds_age = table.columns == Columns::collections || world.features.has(Feature::refused_old_writes);
    if (has_guess && says("ttls_known", "timestamps from before the copy") && minds_age &&
        world.features.has(Feature::old_timestamps))
        return "move_with_late_writer";
    const bool has_ttls = world.has_default_ttls || has_hidden_ttls(table, world.features);
    const bool is_named =
        says("lifetimes_over", table.full_name()) || (has_guess && says("ttls_known", "may have a TTL"));
    return has_ttls && is_named ? "move_with_hidden_ttls" : "";
}

/// The entry of excuses.toml that lets the migration stay, or nothing.
std::string_view obstacle_of(World& world, const MigrationView& migration, const ClosedGates& closed) {
    bool has_table = false;
    for (const auto& table : world.application.tables.all()) {
        for (const auto& partition : table.partitions) {
            const auto* const owner = world.owner_of(partition);
            if (!owner || owner->name != migration.name) continue;
            const auto on_primary = columns_on(world, migration.primary(), table);
            const auto on_shadow = columns_on(world, other(migration.primary()), table);
            // A RENAME of unknown outcome may have taken the table from a migration of tenants.
            has_table |=
                on_primary && (migration.tenants.empty() || std::ranges::count(*on_primary, table.key_columns[0]) > 0);
            if (!on_primary && (on_shadow || table.is_in_use)) return "move_without_table_on_primary";
            if (on_primary && on_shadow && on_primary != on_shadow && (!table.is_in_use || world.has_lost_disk))
                return "move_with_half_a_schema_change";
            if (const auto obstacle = obstacle_of_timestamps(world, partition, migration.primary()); !obstacle.empty())
                return obstacle;
            if (const auto obstacle = obstacle_of_guesses(world, table, closed); !obstacle.empty()) return obstacle;
        }
    }
    return has_table ? "" : "move_without_tables";
}

}  // namespace

void finish_move(World& world, Checkers& checkers, const std::string& name) {
    std::string last_advice;
    std::string last_answer;
    Words last_change;  // of the phase
    for (int count = 0, repeats = 0; !world.history.violation(); ++count) {
        const auto* const found = world.view.find(name);
        if (!found || found->phase == routing::Phase::target_only) return;
        const auto migration = *found;
        if (migration.is_standby) {
            if (migration.next_command.starts_with("penumbra complete"))
                return world.history.violate({"advice_ends_nowhere", name + " is a standby; next: complete"});
            world.command({"migration", "edit", name, "--purpose", "move"});
        }
        repeats = std::exchange(last_advice, migration.next_command) == migration.next_command ? repeats + 1 : 0;
        if (count >= kMostAdvice || repeats > kMostRepeats) {
            const auto closed = closed_gates_of(world, last_change);
            if (const auto obstacle = obstacle_of(world, migration, closed); !obstacle.empty())
                return world.history.count_excuse(obstacle);
            // The remedy after the last refusal may have opened the gates.
            if (closed.empty() && !last_change.empty() && world.command(std::exchange(last_change, {})).succeeded()) {
                checkers.check();
                continue;
            }
            const auto text = fmt::format("{} stays in {}, {}; next: {}; {}", name, to_string(migration.phase),
                                          migration.sync, migration.next_command, one_line(last_answer));
            return world.history.violate({"advice_ends_nowhere", text});
        }
        if (repeats == kRepeatsBeforeRemedies || count == kMostAdvice / 2) world.apply_remedies();
        if (repeats == kRepeatsBeforeRemedies && migration.phase == routing::Phase::source_only)
            vouch_for_left_rows(world, last_change);
        // At one row a second, a verify that rereads its busy rows would outlast all advice.
        if (repeats == 1 && migration.has_job) world.command({"job", "pace", name, "--rate", "1000"});
        if (repeats > 0) std::this_thread::sleep_for(Seconds(1 << (repeats - 1)));
        if (!migration.next_command.empty()) last_answer = follow_advice(world, migration);
        if (auto change = phase_change_of(migration); !change.empty()) last_change = std::move(change);
        if (last_answer.find("Restart them with the new password") != std::string::npos) ++world.client_restarts;
        checkers.check();
    }
}

}  // namespace penumbra::sim::rounds
