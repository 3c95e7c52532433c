#include "control/readiness/usage_gaps.h"

#include <string_view>
#include <utility>

#include "control/readiness/verdict.h"

namespace penumbra::control {

namespace {

constexpr std::string_view kUntilWindowPasses =
    "They count until the setting usage-window has passed since their last use. Wait, or lower that setting";

/// One problem for each gap of this kind.
std::vector<std::string> gap_problems(const std::vector<proxy::UsageGap>& gaps, proxy::UsageGap::Kind kind,
                                      std::string_view what) {
    std::vector<std::string> problems;
    for (const auto& gap : gaps) {
        if (gap.kind != kind) continue;
        const auto& [keyspace, table] = gap.table;
        problems.push_back(fmt::format("some {}{} did not fit into the record, and were not checked", what,
                                       keyspace.empty() ? "" : fmt::format(" on {}.{}", keyspace, table)));
    }
    return problems;
}

void close_for_gaps(GateResult& gate, std::vector<std::string> problems, std::string_view remedy) {
    auto further = gate_with(gate.gate, std::move(problems), remedy, {});
    if (gate.passed || is_unmeasured(gate)) further.remedy = Remedy::await_window;
    add_verdict(gate, further);
}

}  // namespace

void add_statement_gaps(GateResult& statements_ready, const std::vector<proxy::UsageGap>& gaps) {
    close_for_gaps(statements_ready, gap_problems(gaps, proxy::UsageGap::Kind::statements, "statements"),
                   kUntilWindowPasses);
}

void add_user_gaps(GateResult& users_ready, const std::vector<proxy::UsageGap>& gaps, routing::Side next_primary,
                   const std::optional<std::vector<std::string>>& losers) {
    auto problems = gap_problems(gaps, proxy::UsageGap::Kind::permissions, "users' permissions");
    if (!problems.empty() && losers) {
        const auto cluster = routing::to_string(next_primary);
        problems.clear();
        for (const auto& user : *losers)
            problems.push_back(fmt::format("{} has fewer rights on the {}", user, cluster));
        const auto remedy = fmt::format(
            "Not all used permissions fit into the record, so every role counts. `penumbra roles copy{}` adds what is "
            "missing",
            next_primary == routing::Side::source ? " --to source" : "");
        add_verdict(users_ready, gate_with(users_ready.gate, std::move(problems), remedy, {}));
    } else {
        close_for_gaps(users_ready, std::move(problems),
                       fmt::format("{}, or grant what `penumbra check` prints for `roles diff`", kUntilWindowPasses));
    }
    close_for_gaps(users_ready, gap_problems(gaps, proxy::UsageGap::Kind::passwords, "passwords"), kUntilWindowPasses);
}

}  // namespace penumbra::control
