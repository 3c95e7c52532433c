// Plays one round and prints its report as JSON. tests/sim/run calls this program.

#include <iostream>

#include <boost/algorithm/string.hpp>
#include <boost/json.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include "sim/os/simulation.h"
#include "sim/round/round.h"

namespace {

using namespace penumbra;
using namespace penumbra::sim;
using namespace penumbra::sim::rounds;
namespace json = boost::json;

constexpr const char* kUsage =
    "usage: sim_round SEED [--features A,B] [--steps NAME:SEED,NAME:SEED] [--log]\n"
    "       sim_round --list\n"
    "       sim_round --seeds FIRST COUNT A,B     the next seeds that draw these features\n";

Words split(const std::string& list) {
    Words words;
    if (!list.empty()) boost::split(words, list, boost::is_any_of(","));
    return words;
}

DrawnStep parse_step(const std::string& text) {
    const auto colon = text.find(':');
    return {&step_named(text.substr(0, colon)), std::stoull(text.substr(colon + 1))};
}

Features parse_features(const std::string& list) {
    const auto features = Features::parse(split(list));
    if (!features) throw std::invalid_argument(features.error().what);
    return features.value();
}

json::object list_seeds(std::uint64_t first, std::size_t count, const Features& wanted) {
    constexpr std::uint64_t kMostTried = 100'000'000;
    json::array seeds;
    for (auto seed = first; seeds.size() < count; ++seed) {
        if (seed - first == kMostTried) throw std::invalid_argument("too few seeds draw these features together");
        if (Features::draw(seed).includes(wanted)) seeds.emplace_back(seed);
    }
    return {{"seeds", seeds}};
}

json::object list_steps() {
    json::object steps;
    for (const auto& step : all_steps()) steps[step.name] = json::array(step.covers.begin(), step.covers.end());
    return steps;
}

json::object play(Script script, const SimulationOptions& options) {
    History history;
    SimulationSummary summary;
    try {
        summary = simulate(script.seed, [&] { Round(script, history).play(); }, options);
    } catch (const std::exception& error) {
        history.violate({"simulation_failed", error.what()});
    }
    json::array steps;
    for (const auto& [step, seed] : script.steps.value_or(std::vector<DrawnStep>()))
        steps.emplace_back(fmt::format("{}:{}", step->name, seed));
    json::array violations;
    for (const auto& [violation, runbook] : history.records()) {
        violations.push_back(json::object{{"kind", violation.kind},
                                          {"text", abbreviated(violation.text, 900)},
                                          {"subject", violation.subject},
                                          {"runbook", json::value_from(runbook)}});
    }
    return {{"seed", script.seed},
            {"features", json::value_from(script.features.value_or(Features()).names())},
            {"steps", steps},
            {"seconds", std::chrono::duration<double>(summary.elapsed).count()},
            {"trace", fmt::format("{:016x}", summary.trace_hash)},
            {"figures", json::value_from(history.figures())},
            {"runbook", json::value_from(history.runbook())},
            {"violations", violations}};
}

json::object run(const Words& words) {
    if (words.at(0) == "--list") return list_steps();
    if (words[0] == "--seeds")
        return list_seeds(std::stoull(words.at(1)), std::stoull(words.at(2)), parse_features(words.at(3)));
    Script script{std::stoull(words[0])};
    SimulationOptions options;
    for (std::size_t at = 1; at < words.size(); ++at) {
        if (words[at] == "--log") {
            options.echo_output = true;
        } else if (words[at] == "--features") {
            script.features = parse_features(words.at(++at));
        } else if (words[at] == "--steps") {
            std::ranges::transform(split(words.at(++at)), std::back_inserter(script.steps.emplace()), parse_step);
        } else {
            throw std::invalid_argument("there is no option " + words[at]);
        }
    }
    return play(std::move(script), options);
}

}  // namespace

int main(int argc, char** argv) {
    if (!fix_addresses(argv)) std::cerr << "sim_round: addresses are random, so a seed may not repeat its round\n";
    try {
        std::cout << run({argv + 1, argv + argc}) << '\n' << std::flush;
    } catch (const std::exception& error) {
        std::cerr << "sim_round: " << error.what() << '\n' << kUsage;
        return 2;
    }
    // Killed processes leave static objects in use, so no destructor may run.
    _exit(0);
}
