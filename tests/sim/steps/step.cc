#include "sim/steps/step.h"

#include <algorithm>

#include <boost/algorithm/string.hpp>
#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include "cli/text/json_view.h"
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

}  // namespace

const Steps& all_steps() {
    static const Steps steps = [] {
        Steps all;
        for (const auto& part : {migration_steps(), recovery_steps(), state_steps(), cluster_faults(), proxy_faults(),
                                 schema_steps(), data_steps()})
            all.insert(all.end(), part.begin(), part.end());
        return all;
    }();
    return steps;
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
    // A server may also finish a view in that time, and Penumbra its own verify.
    const auto mentions = [text = predicted.output + predicted.errors](std::string_view phrase) {
        return text.find(phrase) != std::string::npos;
    };
    const bool was_waiting = mentions(" is not built on ") || mentions("repairs the migration automatically");
    const bool differs = result.status && predicted.status != result.status && !was_waiting;
    if (differs && (result.succeeded() || world.command(words).status == predicted.status)) {
        world.history.violate(
            {"wrong_dry_run", fmt::format("`penumbra {}` exits with {}, but the command with {}", fmt::join(words, " "),
                                          predicted.status.value_or(-1), *result.status)});
    }
    return result;
}

void fail_over(World& world, Words words) {
    words.insert(words.end(), {"-o", "json"});
    // The new primary refuses reads of a view or an index until it has built it.
    // Requests to a distant cluster may not end within the 300 ms that a drill gives them.
    if (world.features.has(Feature::views) || world.features.has(Feature::distance)) world.disturbances.mark();
    const auto result = world.command(words);
    boost::system::error_code malformed;
    const auto answer = boost::json::parse(result.output, malformed);
    const auto& verdicts = cli::list(answer, "migrations");
    Words accepted_gaps;
    for (const auto& one : verdicts) {
        world.history.note(
            fmt::format("    the verdict of {} is {}", cli::text(one, "name"), cli::text(one, "verdict")));
        world.history.count("failover verdict " + cli::text(one, "verdict"));
        if (cli::truth(one, "moved") && cli::text(one, "verdict") == "unknown")
            accepted_gaps.push_back(cli::text(one, "name"));
    }
    // Without an answer, the failover may have happened all the same.
    for (const auto& migration : world.view.migrations) {
        if (verdicts.empty() && migration.sync == "unknown") accepted_gaps.push_back(migration.name);
    }
    for (const auto& name : accepted_gaps) {
        for (auto* partition : world.partitions_of(name))
            world.excuse_gap(*partition, "the operator accepted a failover to an unknown shadow");
    }
}

std::string follow_advice(World& world, const MigrationView& migration) {
    auto words = command_at(migration.next_command);
    // After the loss of a site, the operator confirms the phase that the backup has.
    std::ranges::replace(words, std::string("PHASE"), std::string(to_string(migration.phase)));
    if (words[0] == "failover") {
        fail_over(world, words);
        return {};
    }
    auto result = world.command(words);
    // A list asks for a decision.
    if (words[0] == "at-risk") result = world.command({"at-risk", "drop", migration.name});
    if (words[0] == "rejected") {
        world.command({"schema", "copy"});
        result = world.command({"rejected", "retry", migration.name});
    }
    for (const auto& remedy : remedies_in(result, migration.name)) {
        if (!result.succeeded() && remedy != words) world.command(remedy);
    }
    return result.errors + result.output;
}

}  // namespace penumbra::sim::rounds
