#include "control/readiness/readiness.h"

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

Task<std::vector<GateResult>> Readiness::judge(routing::Side next_primary, std::set<proxy::UsedTable> tables,
                                               Nanos timeout) {
    const auto& clock = Shard::here().clock();
    auto used = usage_.of(tables, clock.now() - window_);
    for (auto& user : used.users) {
        if (!user.logins[0] && !user.logins[1]) user.logins = logins_by_name(user.name);
    }
    auto& gates = next_primary == routing::Side::source ? to_source_ : to_target_;
    const auto by = Deadline::in(clock, timeout);
    std::vector<Task<GateResult>> judgements;
    judgements.push_back(gates.users.judge(std::move(used.users), by));
    judgements.push_back(gates.statements.judge(std::move(used.statements), by));
    // This one asks every node, so a single frozen node takes all of its time.
    judgements.push_back(gates.indexes.judge(std::move(tables), Deadline::in(clock, timeout / 4)));
    return when_all(std::move(judgements));
}

std::set<proxy::UsedTable> used_names(const std::vector<const cql::Table*>& tables) {
    std::set<proxy::UsedTable> names;
    for (const auto* table : tables) names.emplace(table->keyspace, table->name);
    return names;
}

}  // namespace penumbra::control
