#include "control/rollout/soak.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "control/model/unmeasured.h"

namespace penumbra::control {

namespace {

/// How many failures these answers may have if the switch has changed nothing. At a high rate, some request has always
/// just timed out. The margin covers chance.
std::uint64_t usual_failures(const proxy::ScopeOutcomes& before, std::uint64_t answers) {
    constexpr std::uint64_t kFewestFailures = 3;  // fewer show no rate
    constexpr double kHighestRate = 0.01;         // a higher one comes from an outage
    if (before.failures < kFewestFailures || answers == 0) return 0;
    const auto rate = static_cast<double>(before.failures) / static_cast<double>(before.answers + before.failures);
    const auto expected = std::min(rate, kHighestRate) * static_cast<double>(answers);
    return static_cast<std::uint64_t>(std::ceil((2 * expected) + (3 * std::sqrt(expected)))) + 1;
}

}  // namespace

Task<std::vector<proxy::ScopeOutcomes>> Soak::outcomes() {
    std::vector<routing::ScopeId> scopes;
    scopes.reserve(rollout_.members.size());
    for (const auto& member : rollout_.members) {
        // check_member() reports a migration that is gone.
        const auto found = coordinator_.find(member.name);
        scopes.push_back(found ? found.value().id : routing::kDefaultScope);
    }
    return coordinator_.surroundings().data_plane.outcomes(std::move(scopes), rollout_.spec.max_p99);
}

Task<void> Soak::note_refusals() {
    const auto counts = co_await outcomes();
    for (std::size_t i = 0; i < counts.size(); ++i) {
        auto& member = rollout_.members[i];
        if (member.reached < rollout_.spec.goal && counts[i].refusals > 0) member.had_refusals = true;
    }
}

std::string Soak::over_budget(const std::vector<proxy::ScopeOutcomes>& now) const {
    proxy::ScopeOutcomes before;
    proxy::ScopeOutcomes sum;
    for (std::size_t i = 0; i < now.size(); ++i) {
        before += at_start_[i];
        sum.answers += now[i].answers - at_start_[i].answers;
        sum.slow += now[i].slow - at_start_[i].slow;
        sum.failures += now[i].failures - at_start_[i].failures;
        if (!rollout_.members[i].had_refusals) sum.refusals += now[i].refusals - at_start_[i].refusals;
    }
    const auto& spec = rollout_.spec;
    const auto usual = std::min(sum.failures, usual_failures(before, sum.answers));
    if (sum.failures + sum.refusals > spec.allowed_errors + usual) {
        return fmt::format("applications got errors: {} failures and {} refusals, and {} are allowed", sum.failures,
                           sum.refusals, spec.allowed_errors + usual);
    }
    if (spec.max_p99 > Millis(0) && sum.answers >= kFewestAnswers && sum.slow * 100 > sum.answers)
        return fmt::format("{} of {} requests took longer than {} ms", sum.slow, sum.answers, spec.max_p99.count());
    return {};
}

Task<std::string> Soak::check_member(std::string name) {
    const auto found = coordinator_.find(name);
    if (!found) co_return found.error().what;
    const auto goal = rollout_.spec.goal_of(found.value());
    const auto phase = found.value().phase;
    if (phase > goal) co_return std::string();
    if (phase < goal)
        co_return fmt::format("{} is in {} and no longer in {}", name, routing::to_string(phase),
                              routing::to_string(goal));
    if (const auto rejected = coordinator_.owed(found.value()).set_aside; rejected > 0)
        co_return fmt::format("a cluster rejected {0} writes of {1}; `penumbra rejected list {1}` shows them", rejected,
                              name);

    // The step that an operator may want next: back where the target answers, otherwise forward.
    ChangeOrder order;
    order.migration = name;
    order.to = goal == routing::Phase::target_primary ? routing::Phase::shadow_sync : *routing::next(goal);
    order.dry_run = true;
    const auto looked = co_await coordinator_.change(std::move(order));
    const auto now = Shard::here().clock().now();
    for (const auto& gate : looked.gates) {
        // A gate that could not be measured shows no fault of this wave, and the next wave waits for it.
        if (is_unmeasured(gate)) continue;
        auto& history = gates_[{name, gate.gate}];
        if (gate.passed) history = {true, std::nullopt};
        // An operator may verify meanwhile, and a later step opens what was closed from the start.
        if (gate.passed || !history.was_open || gate.gate == MoveGate::no_job_running) continue;
        if (!history.closed_since) history.closed_since = now;
        const auto patience = gate.gate == MoveGate::journal_drained ? timing_.patience : timing_.soak_gates;
        if (now - *history.closed_since >= patience)
            co_return fmt::format("a gate of {} has closed: {}: {}", name, to_string(gate.gate), gate.detail);
    }
    co_return std::string();
}

Task<std::optional<Soak::Trouble>> Soak::poll() {
    const auto counts = co_await outcomes();
    if (at_start_.empty()) at_start_ = counts;
    Trouble trouble{over_budget(counts), true};
    if (!trouble.what.empty()) co_return trouble;
    if (Shard::here().clock().now() < check_members_at_) co_return std::nullopt;
    trouble.exceeds_budget = false;
    for (const auto& member : rollout_.members) {
        trouble.what = co_await check_member(member.name);
        if (!trouble.what.empty()) co_return trouble;
    }
    check_members_at_ = Shard::here().clock().now() + timing_.soak_gates;
    co_return std::nullopt;
}

}  // namespace penumbra::control
