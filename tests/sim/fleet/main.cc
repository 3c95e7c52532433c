// Plays one incident and prints its runbook. The last line is "ok", or the violation. tests/sim/fleet/run calls it.

#include <algorithm>
#include <iostream>

#include <unistd.h>

#include "sim/fleet/incident.h"

namespace {

using namespace penumbra;
using namespace penumbra::sim;

constexpr const char* kUsage =
    "usage: sim_incident NAME SEED [--log]\n"
    "       sim_incident --incidents\n";

int play(const rounds::Words& words) {
    const auto all = incidents::all_incidents();
    const auto incident = std::ranges::find(all, words.at(0), &incidents::Incident::name);
    if (incident == all.end()) throw std::invalid_argument("there is no incident " + words[0]);
    if (words.size() < 2) throw std::invalid_argument("the seed is missing");
    const SimulationOptions options{.echo_output = words.back() == "--log"};
    const auto history = incidents::Testbed::play(std::stoull(words[1]), incident->start, incident->disturb, options);
    for (const auto& line : history.runbook()) std::cout << line << '\n';
    const auto& violation = history.violation();
    std::cout << (violation ? violation->kind + ": " + rounds::one_line(violation->text) : "ok") << '\n';
    return violation ? 1 : 0;
}

int run(const rounds::Words& words) {
    if (words.empty()) throw std::invalid_argument("the incident is missing");
    if (words[0] == "--incidents") {
        for (const auto& incident : incidents::all_incidents()) std::cout << incident.name << '\n';
    } else {
        return play(words);
    }
    return 0;
}

}  // namespace

int main(int argc, char** argv) {
    if (!fix_addresses(argv)) std::cerr << "sim_incident: addresses are random, so a seed may not repeat its run\n";
    try {
        const int status = run({argv + 1, argv + argc});
        std::cout.flush();
        _exit(status);  // Killed processes leave static objects in use, so no destructor may run.
    } catch (const std::exception& error) {
        std::cerr << "sim_incident: " << error.what() << '\n' << kUsage;
        return 2;
    }
}
