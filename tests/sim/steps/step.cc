#include "sim/steps/step.h"

#include <algorithm>
#include <thread>

#include <boost/algorithm/string.hpp>
#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include "cli/text/json_view.h"
#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"

namespace penumbra::sim::rounds {

namespace {

/// Whether a dry run and its command meet the same state.
bool is_quiet(World& world) {
    return world.disturbances.was_calm_since(elapsed()) && world.refresh() && world.view.pending == 0 &&
           !world.view.has_running_rollout() && std::ranges::none_of(world.view.migrations, &MigrationView::has_job);
}

/// The words of a command line that begins with "penumbra ". It ends at a quote, a line's end or a column of text.
Words command_at(std::string_view text) {
    text = text.substr(0, std::min(text.find_first_of("`\n;"), text.find("  ")));
    Words words;
    boost::split(words, text, boost::is_any_of(" "));
    words.erase(words.begin());
    return words;
}

/// The remedies that a command has printed. An operator runs none that forces a change or gives up a cluster.
std::vector<Words> remedies_in(const CommandResult& result, const std::string& migration) {
    const auto text = result.output + result.errors;
    std::vector<Words> remedies;
    for (auto at = text.find("penumbra "); at != std::string::npos; at = text.find("penumbra ", at + 1)) {
        auto words = command_at(std::string_view(text).substr(at));
        const bool is_job = words[0] == "copy" || words[0] == "verify";
        if (!is_job && words != Words{"schema", "copy"} && words != Words{"roles", "copy"}) continue;
        std::ranges::replace(words, "NAME", migration);
        if (is_job && (words.size() == 1 || words[1].starts_with("--"))) words.insert(words.begin() + 1, migration);
        if (std::ranges::find(remedies, words) == remedies.end()) remedies.push_back(std::move(words));
    }
    return remedies;
}

/// A full undo log stops a repair or rejects a resync, until the operator gives its values up.
CommandResult run_freeing_undo(World& world, const Words& words) {
    auto result = world.command(words);
    const auto& complaints = words[0] == "rejected" ? result.output : result.errors;
    if (complaints.find("the undo log is full") == std::string::npos) return result;
    world.only_copies.clear();
    for (const auto& migration : world.view.migrations) world.command({"undo", "drop", migration.name, "--all"});
    return result;
}

/// Returns whether a migration has stayed only because --force is missing.
bool try_failover(World& world, const Words& words) {
    // The new primary refuses reads of a view or an index until it has built it.
    // Requests to a distant cluster may not end within the 300 ms that a drill gives them.
    if (world.features.has(Feature::views) || world.round_trip > Nanos(0)) world.disturbances.mark();
    const auto result = world.command(words);
    // No read tells such a row from one whose write or deletion the primary has lost.
    for (const auto& [partition, row] : std::exchange(world.strays_on_suspects, {})) {
        const auto is_on = [&](routing::Side side) { return world.rows_on(side, *partition).contains(row); };
        if (!std::ranges::all_of(routing::kSides, is_on)) world.excuse_gap(*partition, "stray_row_unverified");
    }
    boost::system::error_code malformed;
    const auto answer = boost::json::parse(result.output, malformed);
    const auto& verdicts = cli::list(answer, "migrations");
    Words accepted_gaps;
    bool was_warned = false;
    for (const auto& one : verdicts) {
        world.history.note(
            fmt::format("    the verdict of {} is {}", cli::text(one, "name"), cli::text(one, "verdict")));
        world.history.count("failover verdict " + cli::text(one, "verdict"));
        if (!cli::truth(one, "moved") || cli::text(one, "verdict") != "unknown") continue;
        was_warned = true;
        for (const auto& obstacle : cli::list(one, "obstacles")) {
            if (cli::text(obstacle, "gate") != "lifetimes_over") continue;
            for (auto* partition : world.partitions_of(cli::text(one, "name"))) {
                if (partition->has_ttl_named_in(cli::text(obstacle, "detail")))
                    world.excuse(*partition, "named_marker_ttl");
            }
        }
        // The other obstacles excuse no row.
        const auto is_about_rows = [](const auto& obstacle) { return cli::text(obstacle, "gate") == "ttls_known"; };
        if (cli::text(one, "sync") == "unknown" || std::ranges::any_of(cli::list(one, "obstacles"), is_about_rows))
            accepted_gaps.push_back(cli::text(one, "name"));
    }
    // Without an answer, a forced failover may have happened all the same.
    const bool may_have_moved = verdicts.empty() && std::ranges::contains(words, "--force");
    for (const auto& migration : world.view.migrations) {
        if (may_have_moved && migration.sync == "unknown") accepted_gaps.push_back(migration.name);
    }
    // The operator does not rely on a shadow that is not safe, and gives it what it lacks.
    if (was_warned || !accepted_gaps.empty()) world.apply_remedies();
    for (const auto& name : accepted_gaps) {
        for (auto* partition : world.partitions_of(name)) world.excuse_gap(*partition, "failover_to_unknown");
    }
    return !cli::text_or_empty(answer, "force_command").empty();
}

}  // namespace

const Steps& all_steps() {
    static const Steps steps = [] {
        using enum Step::InStandby;
        Steps all;
        const auto add = [&all](Steps part, Step::InStandby in_standby) {
            for (auto& step : part) step.in_standby = in_standby;
            all.insert(all.end(), part.begin(), part.end());
        };
        for (const auto& part : {migration_steps(), recovery_steps(), state_steps(), race_steps()}) add(part, never);
        for (const auto& part : {cluster_faults(), proxy_faults(), schema_steps(), data_steps()}) add(part, drawn);
        for (const auto& part : {role_steps(), node_steps(), option_steps(), clock_steps()}) add(part, frequent);
        add(one_sided_steps(), frequent);
        add(standby_steps(), never);
        for (const auto& part : {second_state_steps(), bypass_steps()}) add(part, drawn);
        return all;
    }();
    return steps;
}

const Step& step_named(std::string_view name) {
    const auto step = std::ranges::find(all_steps(), name, &Step::name);
    if (step == all_steps().end()) throw std::invalid_argument(fmt::format("there is no step {}", name));
    return *step;
}

bool is_at_rest(World& world) {
    return is_healthy(world) && world.rebuilt.empty() && !world.view.has_running_rollout() &&
           std::ranges::none_of(world.view.migrations, &MigrationView::has_job);
}

bool is_healthy(World& world) {
    return world.is_view_fresh && world.view.are_both_up() && !world.disturbances.has_fault();
}

std::function<bool(World&)> some_migration(MigrationTest test) {
    return [test = std::move(test)](World& world) {
        return world.is_view_fresh && std::ranges::any_of(world.view.migrations, test);
    };
}

std::optional<MigrationView> pick_migration(World& world, Dice& dice, const MigrationTest& test) {
    auto migrations = world.view.migrations;
    if (!dice.percent(8)) std::erase_if(migrations, std::not_fn(test));
    if (migrations.empty()) return std::nullopt;
    return dice.pick(migrations);
}

CommandResult run_predicted(World& world, Dice& dice, Words words) {
    if (!dice.percent(30) || !is_quiet(world)) return world.command(words);
    words.emplace_back("--dry-run");
    const auto predicted = world.command(words);
    words.pop_back();
    auto result = world.command(words);
    world.history.count("dry runs compared");
    // The application's requests go on, and may leave a write pending or a gate closed between the two.
    words.emplace_back("--dry-run");
    // A server may also finish a view in that time, and Penumbra its own verify or search for expired rows.
    const auto mentions = [text = predicted.output + predicted.errors](std::string_view phrase) {
        return text.find(phrase) != std::string::npos;
    };
    const bool was_waiting = mentions(" is not built on ") || mentions("repairs the migration automatically") ||
                             mentions("Wait until they have ended");
    const bool differs = result.status && predicted.status != result.status && !was_waiting;
    if (differs && (result.succeeded() || world.command(words).status == predicted.status)) {
        world.history.violate(
            {"wrong_dry_run", fmt::format("`penumbra {}` exits with {}, but the command with {}", fmt::join(words, " "),
                                          predicted.status.value_or(-1), *result.status)});
    }
    return result;
}

void leave_writes_pending(World& world, Dice& dice, const MigrationView& migration) {
    const auto shadow = other(migration.primary());
    world.history.note(fmt::format("the {} refuses connections for a moment", to_string(shadow)));
    world.disturbances.mark(to_string(shadow));
    world.change_links(shadow, network::cut);
    std::this_thread::sleep_for(Millis(10));
    for (auto* partition : world.partitions_of(migration.name)) {
        if (partition->is_excused || partition->is_vague() || world.application.failing.contains(partition)) continue;
        for (int count = 0; count < 3; ++count)
            world.session.write(*partition, draw_mutation(partition->table(), world.features, dice), dice);
    }
    std::this_thread::sleep_for(dice.between(Millis(0), Seconds(2)));
    world.change_links(shadow, network::open);
    world.disturbances.mark(to_string(shadow));
}

CommandResult force_if_asked(World& world, Words words, CommandResult first) {
    if (first.succeeded() || !first.errors.contains("--force")) return first;
    words.insert(words.end(), {"--force", "--reason", "the cluster is lost"});
    return world.command(words);
}

void fail_over(World& world, Words words, IfUnsafe if_unsafe) {
    words.insert(words.end(), {"-o", "json"});
    if (!try_failover(world, words) || if_unsafe == IfUnsafe::give_up) return;
    words.emplace_back("--force");
    try_failover(world, words);
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): a refresh replaces the view that the caller has
std::string follow_advice(World& world, MigrationView migration) {
    auto words = command_at(migration.next_command);
    // After the loss of a site, the operator confirms the phase that the backup has.
    std::ranges::replace(words, std::string("PHASE"), std::string(to_string(migration.phase)));
    if (words[0] == "failover") {
        fail_over(world, words);
        return {};
    }
    auto result = run_freeing_undo(world, words);
    // A list asks for a decision.
    if (words[0] == "at-risk") result = world.command({"at-risk", "drop", migration.name});
    // The warning of a forced failover leaves nothing to decide, so the operator goes on to the next advice.
    if (words[0] == "at-risk" && migration.at_risk_listed == 0 && result.succeeded() && world.refresh()) {
        const auto* const now = world.view.find(migration.name);
        if (now && !now->next_command.empty() && now->next_command != migration.next_command)
            return follow_advice(world, *now);
    }
    if (words[0] == "rejected" && result.output.find("`penumbra rejected drop`") != std::string::npos) {
        world.explain_differences();
        result = world.command({"rejected", "drop", migration.name, "--all", "--confirm", migration.name});
    } else if (words[0] == "rejected") {
        world.command({"schema", "copy"});
        result = world.command({"rejected", "retry", migration.name});
    }
    for (const auto& remedy : remedies_in(result, migration.name)) {
        if (!result.succeeded() && remedy != words) run_freeing_undo(world, remedy);
    }
    return result.errors + result.output;
}

}  // namespace penumbra::sim::rounds
