#include "control/readiness/readiness.h"

#include "control/readiness/incidents.h"
#include "control/readiness/usage_gaps.h"
#include "control/readiness/verdict.h"
#include "proxy/plan/server_times.h"
#include "runtime/async.h"

namespace penumbra::control {

proxy::Logins Readiness::logins_by_name(const std::string& user) const {
    proxy::Logins logins;
    for (std::size_t side = 0; side < logins.size(); ++side) {
        const auto mapped = logins_.names[side].find(user);
        logins[side] = mapped != logins_.names[side].end()
                           ? cluster::plain_login(mapped->second)
                           : std::make_shared<const cluster::Login>(cluster::Login{user, {}});
    }
    return logins;
}

Task<GateResult> Readiness::judge_new_rights(routing::Side next_primary, std::set<proxy::UsedTable> tables,
                                             Deadline by) {
    const auto read = co_await rights_.read_both(by);
    if (!read) co_return GateResult{MoveGate::users_ready, false, without_answer("new rights", read.error())};
    auto findings = rights_.compare(next_primary, std::move(tables)).value();
    if (findings.gained.empty()) co_return GateResult{MoveGate::users_ready, true, std::move(findings.advice)};
    co_return GateResult{MoveGate::users_ready, false, describe(findings.gained), Remedy::decide_rights};
}

Task<GateResult> Readiness::judge_time_zones(std::set<proxy::UsedTable> tables, Deadline by) {
    const auto schema = target_->schema();
    const auto has_timestamps = [&](const proxy::UsedTable& name) {
        const auto* table = schema ? schema->table(name.first, name.second) : nullptr;
        return table != nullptr && proxy::has_timestamps(*table) &&
               !accepted_.contains(*table, schema::AcceptedLosses::kTimeZone);
    };
    if (std::ranges::none_of(tables, has_timestamps)) co_return GateResult{MoveGate::statements_ready, true, {}};
    std::vector<Task<Result<TimeZones>>> reads;
    reads.push_back(of_source_.time_zones(by));
    reads.push_back(of_target_.time_zones(by));
    const auto zones = co_await when_all(std::move(reads));
    co_return time_zones_gate(zones[0], zones[1]);
}

RoleCopy::Knowledge Readiness::role_knowledge(Nanos timeout) {
    const auto refresh = [this, timeout] {
        forget_answers();
        return rights_.read_for_copy(timeout);
    };
    return {&rights_.ledger(), refresh, [this](const auto& source, const auto& target, const auto& adopted) {
                return rights_.own_part(source, target, adopted);
            }};
}

void Readiness::forget_answers() {
    for (const auto side : routing::kSides) answers(side).forget();
}

Task<std::vector<GateResult>> Readiness::judge(routing::Side next_primary, std::set<proxy::UsedTable> tables,
                                               Nanos timeout) {
    const auto& clock = Shard::here().clock();
    if (samples_) co_await samples_->await_compared(Deadline::in(clock, std::min<Nanos>(timeout / 4, Seconds(2))));
    forget_answers();
    co_return co_await judge_again(next_primary, std::move(tables), timeout, UserGate::Change::planned);
}

Task<std::vector<GateResult>> Readiness::judge_again(routing::Side next_primary, std::set<proxy::UsedTable> tables,
                                                     Nanos timeout, UserGate::Change change) {
    const auto& clock = Shard::here().clock();
    auto used = usage_.of(tables, clock.now() - window_);
    for (auto& user : used.users) {
        if (!user.logins[0] && !user.logins[1]) user.logins = logins_by_name(user.name);
    }
    auto& gates = next_primary == routing::Side::source ? to_source_ : to_target_;
    const auto by = Deadline::in(clock, timeout);
    std::vector<Task<GateResult>> judgements;
    judgements.push_back(gates.users.judge(used.users, by, change));
    const auto version = gates.guardrails.version();
    judgements.push_back(gates.statements.judge(used.statements, version, by));
    // This one asks every node, so a single frozen node takes all of its time.
    judgements.push_back(gates.indexes.judge(tables, Deadline::in(clock, timeout / 4)));
    judgements.push_back(judge_new_rights(next_primary, tables, by));
    judgements.push_back(judge_time_zones(tables, by));
    auto results = co_await when_all(std::move(judgements));
    const auto zones = std::move(results.back());
    results.pop_back();
    add_verdict(results.front(), results.back());
    results.pop_back();
    if (!used.gaps.empty())
        add_user_gaps(results[0], used.gaps, next_primary, rights_.losers(next_primary, std::move(tables)));
    // The permission has been granted since.
    if (gates.users.has_proven_permissions())
        std::erase_if(used.incidents, [](const auto& one) { return one.kind == proxy::Incident::Kind::forbidden; });
    const auto guardrails = co_await gates.guardrails.judge(&used, &gates.users, Deadline::in(clock, timeout / 4));
    // A changed guardrail may refuse a statement that the cluster has prepared before.
    if (gates.guardrails.version() != version) {
        results[1] = co_await gates.statements.judge(std::move(used.statements), gates.guardrails.version(),
                                                     Deadline::in(clock, timeout));
    }
    add_verdict(results[1], guardrails);
    // Only the missing answer shows whether the cause of such an incident still exists.
    for (const auto& [kind, answer] : {std::pair(proxy::Incident::Kind::refused, guardrails),
                                       std::pair(proxy::Incident::Kind::forbidden, results[0])}) {
        const auto is_of_kind = [wanted = kind](const auto& one) { return one.kind == wanted; };
        if (is_unmeasured(answer) && std::erase_if(used.incidents, is_of_kind) > 0) add_verdict(results[1], answer);
    }
    add_verdict(results[1], zones);
    add_verdict(results[1],
                levels_gate(next_primary, probe(next_primary), probe(routing::other(next_primary)), used.demands));
    add_incidents(results[1], used.incidents, next_primary);
    add_statement_gaps(results[1], used.gaps);
    co_return results;
}

Task<Result<std::vector<std::string>>> Readiness::compare_limits(routing::Side next_primary,
                                                                 std::set<proxy::UsedTable> tables, Deadline by) {
    auto used = usage_.of(tables, Shard::here().clock().now() - window_);
    std::erase_if(used.statements, [](const auto& one) { return one->table == proxy::kSystemTables; });
    if (used.statements.empty()) co_return std::vector<std::string>();
    AWAIT_VALUE(const auto current, probe(routing::other(next_primary)).settings(by));
    AWAIT_VALUE(const auto next, probe(next_primary).settings(by));
    co_return stricter_limits(current, next, used);
}

std::string Readiness::client_clocks() const {
    return wrong_clocks(usage_.of({}, SteadyTime::min()).incidents);
}

std::vector<const cql::Table*> Readiness::with_conditions(std::vector<const cql::Table*> tables) const {
    const auto since = Shard::here().clock().now() - window_;
    std::erase_if(tables, [&](const auto* table) {
        return !usage_.has_conditional_write({table->keyspace, table->name}, since);
    });
    return tables;
}

std::set<proxy::UsedTable> used_names(const std::vector<const cql::Table*>& tables) {
    std::set<proxy::UsedTable> names;
    for (const auto* table : tables) names.emplace(table->keyspace, table->name);
    return names;
}

}  // namespace penumbra::control
