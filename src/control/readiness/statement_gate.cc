#include "control/readiness/statement_gate.h"

#include <map>

#include "base/capacities.h"
#include "base/redact.h"
#include "control/readiness/probe_window.h"
#include "control/readiness/verdict.h"
#include "cql/language/rewrite.h"
#include "runtime/async.h"

namespace penumbra::control {

bool ignores_condition(const proxy::UsedStatement& statement, const cql::Schema& source, const cql::Schema& target) {
    return statement.has_json_condition && target.is_scylla() && !source.is_scylla();
}

Task<std::string> StatementGate::problem_of(proxy::UsedStatementPtr statement, Deadline by) {
    const auto cluster = routing::to_string(side_);
    const auto schema = schema_;
    const auto guardrails = guardrails_;
    const auto current_schema = current_.schema();
    if (side_ == routing::Side::target && current_schema && ignores_condition(*statement, *current_schema, *schema))
        co_return fmt::format("the {} ignores the condition of `{}`", cluster, cql::shape(statement->text));
    const auto there = co_await next_.prepare(statement->text, by);
    if (!there) co_return without_answer(fmt::format("the statements on the {}", cluster), there.error());
    if (there.value().empty()) {
        if (schema == schema_ && guardrails == guardrails_) accepted_.insert(statement);
        co_return std::string();
    }
    // What the current primary refuses as well, such as a dropped column, is no loss of the switch.
    const auto here = co_await current_.prepare(statement->text, by);
    if (!here && may_answer_later(here.error()))
        co_return without_answer(fmt::format("the statements on the {}", routing::to_string(routing::other(side_))),
                                 here.error());
    if (here && !here.value().empty()) co_return std::string();
    // A syntax error ends with an excerpt of the text.
    const auto reason = without_values(there.value().substr(0, there.value().find(" (...")));
    co_return fmt::format("the {} refuses `{}` ({})", cluster, cql::shape(statement->text), reason);
}

Task<GateResult> StatementGate::judge(std::vector<proxy::UsedStatementPtr> statements, std::uint64_t guardrails,
                                      Deadline by) {
    const auto schema = next_.schema();
    if (!schema || !schema_ || guardrails != guardrails_) {
        accepted_.clear();
    } else if (schema != schema_) {
        std::map<std::string, bool> has_changed;
        std::erase_if(accepted_, [&](const auto& one) {
            const auto [known, is_new] = has_changed.try_emplace(one->table.first);
            if (is_new) known->second = !schema->has_same_keyspace(*schema_, known->first);
            return known->second;
        });
    }
    // The Usage has dropped a statement that has no other owner.
    if (accepted_.size() > capacities().statement_shapes)
        std::erase_if(accepted_, [](const auto& one) { return one.use_count() == 1; });
    schema_ = schema;
    guardrails_ = guardrails;
    // A missing table is the business of schemas_agree.
    std::erase_if(statements,
                  [&](const auto& one) { return !schema || !schema->table(one->table.first, one->table.second); });
    const auto total = statements.size();
    std::erase_if(statements, [this](const auto& one) { return accepted_.contains(one); });
    std::vector<std::string> problems;
    constexpr std::size_t kMostAtOnce = 1024;
    ProbeWindow window(kAtOnce, kMostAtOnce);
    for (auto next = statements.begin(); next != statements.end();) {
        std::vector<Task<std::string>> tries;
        while (next != statements.end() && tries.size() < window.size()) tries.push_back(problem_of(*next++, by));
        const auto found = co_await window.run(std::move(tries));
        for (const auto& problem : found) {
            if (!problem.empty()) problems.push_back(problem);
        }
        if (!problems.empty() && by.passed(Shard::here().clock().now())) break;
    }
    co_return gate_with(
        MoveGate::statements_ready, std::move(problems),
        "Change the application. A statement counts until the setting usage-window has passed since its last use",
        fmt::format("the {} can prepare all statement shapes that were seen ({})", routing::to_string(side_), total));
}

}  // namespace penumbra::control
