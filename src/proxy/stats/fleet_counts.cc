#include "proxy/stats/fleet_counts.h"

namespace penumbra::proxy {

void FleetCounts::add(const FleetCounts& more) {
    requests += more.requests;
    errors += more.errors;
    journal_demand += more.journal_demand;
    for (const auto& [scope, one] : more.outcomes) outcomes[scope] += one;
    for (std::size_t side = 0; side < answer_times.size(); ++side) answer_times[side].add(more.answer_times[side]);
}

FleetCounts FleetCounts::since(const FleetCounts& before) const {
    // A request counts as this proxy's until the leader has answered it.
    const auto growth = [](std::uint64_t now, std::uint64_t then) { return now > then ? now - then : 0; };
    FleetCounts news{growth(requests, before.requests), errors - before.errors, journal_demand - before.journal_demand};
    for (const auto& [scope, now] : outcomes) {
        const auto found = before.outcomes.find(scope);
        const auto then = found == before.outcomes.end() ? ScopeOutcomes() : found->second;
        if (now == then) continue;
        news.outcomes[scope] = {now.answers - then.answers, now.slow - then.slow, now.failures - then.failures,
                                now.refusals - then.refusals};
    }
    for (std::size_t side = 0; side < answer_times.size(); ++side)
        news.answer_times[side] = answer_times[side].since(before.answer_times[side]);
    return news;
}

}  // namespace penumbra::proxy
