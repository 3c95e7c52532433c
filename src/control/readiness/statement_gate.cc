#include "control/readiness/statement_gate.h"

#include <map>

#include "base/capacities.h"
#include "base/redact.h"
#include "control/readiness/probe_window.h"
#include "control/readiness/verdict.h"
#include "cql/language/lexer.h"
#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "runtime/async.h"

namespace penumbra::control {

bool ignores_condition(const proxy::UsedStatement& statement, const cql::Schema& source, const cql::Schema& target) {
    return statement.has_json_condition && target.is_scylla() && !source.is_scylla();
}

Task<Result<std::string>> renamed_column(std::string text, ClusterProbe* next, ClusterProbe* current, Deadline by) {
    const auto select = cql::parse(text);
    const auto is_named_by_server = [](const cql::Selector& one) {
        return one.alias.empty() && !one.expression.is(cql::TermKind::column) &&
               !one.expression.is(cql::TermKind::star);
    };
    if (std::ranges::none_of(select.selectors, is_named_by_server)) co_return std::string();
    if (select.select_json) {
        // The keys of JSON are the names that the columns have without it.
        cql::Lexer lexer(text);
        lexer.next();
        const auto json = lexer.next().range;
        text.erase(json.begin, json.size());
    }
    AWAIT_VALUE(const auto there, next->prepare(text, by));
    AWAIT_VALUE(const auto here, current->prepare(text, by));
    const auto [now, then] = std::ranges::mismatch(here.columns, there.columns);
    if (now == here.columns.end() || then == there.columns.end()) co_return std::string();
    co_return fmt::format("`{}` in place of `{}`", *then, *now);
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
    if (there->refusal.empty()) {
        const auto renamed = co_await renamed_column(statement->text, &next_, &current_, by);
        if (!renamed) co_return without_answer("the names of result columns", renamed.error());
        if (!renamed->empty()) {
            co_return fmt::format("the {} returns {} for `{}`, so that column needs an alias", cluster, *renamed,
                                  cql::shape(statement->text));
        }
        if (schema == schema_ && guardrails == guardrails_) accepted_.insert(statement);
        co_return std::string();
    }
    // What the current primary refuses as well, such as a dropped column, is no loss of the switch.
    const auto here = co_await current_.prepare(statement->text, by);
    if (!here && may_answer_later(here.error()))
        co_return without_answer(fmt::format("the statements on the {}", routing::to_string(routing::other(side_))),
                                 here.error());
    if (here && !here->refusal.empty()) co_return std::string();
    // A syntax error ends with an excerpt of the text.
    const auto reason = without_values(there->refusal.substr(0, there->refusal.find(" (...")));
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
    const auto is_of_application = [](const auto& one) { return one->table != proxy::kSystemTables; };
    std::erase_if(statements, [&](const auto& one) {
        return !schema || (is_of_application(one) && !schema->table(one->table.first, one->table.second));
    });
    const auto total = std::ranges::count_if(statements, is_of_application);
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
