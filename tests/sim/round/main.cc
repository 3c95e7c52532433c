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
    "       sim_round --list\n";

Words split(const std::string& list) {
    Words words;
    if (!list.empty()) boost::split(words, list, boost::is_any_of(","));
    return words;
}

DrawnStep parse_step(const std::string& text) {
    const auto colon = text.find(':');
    const auto step = std::ranges::find(all_steps(), text.substr(0, colon), &Step::name);
    if (step == all_steps().end()) throw std::invalid_argument("there is no step " + text);
    return {&*step, std::stoull(text.substr(colon + 1))};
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
        summary = simulate(
            script.seed, [&] { Round(script, history).play(); }, options);
    } catch (const std::exception& error) {
        history.violate({"simulation_failed", error.what()});
    }
    json::array steps;
    for (const auto& [step, seed] : script.steps.value_or(std::vector<DrawnStep>()))
        steps.emplace_back(fmt::format("{}:{}", step->name, seed));
    json::object report{{"seed", script.seed},
                        {"features", json::value_from(script.features.value_or(Features()).names())},
                        {"steps", steps},
                        {"seconds", std::chrono::duration<double>(summary.elapsed).count()},
                        {"trace", fmt::format("{:016x}", summary.trace_hash)},
                        {"figures", json::value_from(history.figures())},
                        {"runbook", json::value_from(history.runbook())},
                        {"violation", nullptr}};
    if (const auto& violation = history.violation())
        report["violation"] = json::object{{"kind", violation->kind}, {"text", abbreviated(violation->text, 900)}};
    return report;
}

json::object run(const Words& words) {
    if (words.at(0) == "--list") return list_steps();
    Script script{std::stoull(words[0])};
    SimulationOptions options;
    for (std::size_t at = 1; at < words.size(); ++at) {
        if (words[at] == "--log") {
            options.echo_output = true;
        } else if (words[at] == "--features") {
            const auto features = Features::parse(split(words.at(++at)));
            if (!features) throw std::invalid_argument(features.error().what);
            script.features = features.value();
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
