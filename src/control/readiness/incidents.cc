#include "control/readiness/incidents.h"

#include <set>

#include "control/readiness/guardrails.h"
#include "control/readiness/verdict.h"
#include "runtime/shard.h"

namespace penumbra::control {

void add_incidents(GateResult& gate, const std::vector<proxy::Incident>& incidents, routing::Side next_primary) {
    std::vector<std::string> limited, refused, differing;
    for (const auto& one : incidents) {
        if (one.side != next_primary || one.kind == proxy::Incident::Kind::clock) continue;
        if (one.kind == proxy::Incident::Kind::differs) {
            differing.push_back(
                fmt::format("the clusters store different rows for `{}` ({})", one.statement, one.detail));
        } else {
            auto& problems = is_about_limit(one.detail) ? limited : refused;
            problems.push_back(fmt::format("the {} refused `{}` as the shadow ({})", routing::to_string(one.side),
                                           one.statement, one.detail));
        }
    }
    const auto add = [&](std::vector<std::string> problems, std::string_view remedy) {
        add_verdict(gate, gate_with(gate.gate, std::move(problems), remedy, {}));
    };
    add(std::move(limited),
        "Raise the limit or change the application. A refusal counts until the server's settings show a higher limit, "
        "or the setting usage-window has passed");
    add(std::move(refused),
        "Change the application, unless a permission or a server setting allows the request. A refusal counts until "
        "the permission is granted, or the setting usage-window has passed");
    add(std::move(differing),
        "Penumbra resyncs these writes, but after the switch they would have another result. Change the application. A "
        "statement counts until the setting usage-window has passed since its last use");
    add_verdict(gate, {gate.gate, true, wrong_clocks(incidents)});
}

std::string wrong_clocks(const std::vector<proxy::Incident>& incidents) {
    constexpr Nanos kRecent = Seconds(600);
    std::set<std::string> clients;
    for (const auto& one : incidents) {
        if (one.kind == proxy::Incident::Kind::clock && Shard::here().clock().now() - one.seen_at < kRecent)
            clients.insert(fmt::format("the clock of client {} is {}", one.statement, one.detail));
    }
    if (clients.empty()) return {};
    return fmt::format("{}. Writes with a wrong timestamp can override later ones, or be lost",
                       fmt::join(clients, "; "));
}

}  // namespace penumbra::control
