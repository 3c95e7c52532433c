#include "control/readiness/user_gate.h"

#include <algorithm>
#include <iterator>

#include "control/readiness/verdict.h"
#include "cql/types/type.h"
#include "runtime/async.h"

namespace penumbra::control {

namespace {

std::string_view keyword_of(proxy::Permission permission) {
    return permission == proxy::Permission::select ? "SELECT" : "MODIFY";
}

bool is_allowed(const LoginProbe& probe, const proxy::UsedPermission& used) {
    const auto& [table, permission] = used;
    return !probe.rights || probe.rights->unlimited ||
           probe.rights->given.cover(keyword_of(permission), table.first, table.second);
}

}  // namespace

std::vector<proxy::UsedPermission> UserGate::missing(const proxy::Usage::User& user, const LoginProbe& probe) const {
    const auto schema = next_.schema();
    std::vector<proxy::UsedPermission> found;
    // A missing table is the business of schemas_agree.
    std::ranges::copy_if(user.permissions, std::back_inserter(found), [&](const proxy::UsedPermission& used) {
        return !is_allowed(probe, used) && schema && schema->table(used.first.first, used.first.second);
    });
    return found;
}

std::vector<const proxy::Usage::User*> UserGate::due(const std::vector<proxy::Usage::User>& users) {
    const auto now = Shard::here().clock().now();
    std::erase_if(accepted_, [&](const auto& one) { return now - one.second.at > kTrusted; });
    std::vector<const proxy::Usage::User*> unknown;
    std::vector<const proxy::Usage::User*> known;
    for (const auto& user : users) {
        const auto found = accepted_.find(user.id);
        (found != accepted_.end() && missing(user, found->second.probe).empty() ? known : unknown).push_back(&user);
    }
    if (now < refresh_at_) return unknown;
    refresh_at_ = now + kRefreshInterval;
    std::ranges::sort(known, {}, [this](const auto* user) { return accepted_.at(user->id).at; });
    known.resize(std::min(known.size(), kAtOnce));
    unknown.insert(unknown.end(), known.begin(), known.end());
    return unknown;
}

Task<std::vector<std::string>> UserGate::problems_of(const proxy::Usage::User* user, Deadline by) {
    const auto& login = login_of(*user, side_);
    const auto cluster = routing::to_string(side_);
    std::vector<std::string> problems;
    const auto there = co_await next_.log_in(login, by);
    accepted_.erase(user->id);
    if (!there) {
        problems.push_back(
            fmt::format("the login of {} on the {} was not checked: {}", login->user, cluster, there.error().what));
        co_return problems;
    }
    const auto now = Shard::here().clock().now();
    const bool is_accepted = there.value().is_accepted;
    if (is_accepted) accepted_[user->id] = {there.value(), now};
    auto lacking = missing(*user, there.value());
    if (is_accepted && lacking.empty()) co_return problems;

    // What the current primary refuses as well is no loss of the switch.
    LoginProbe here{true, std::nullopt};
    if (const auto& current_login = login_of(*user, routing::other(side_))) {
        const auto answer = co_await current_.log_in(current_login, by);
        if (answer) here = answer.value();
    }
    if (!here.is_accepted && now - user->seen_at > kActive) co_return problems;
    if (!here.is_accepted && !is_accepted) {
        problems.push_back(fmt::format(
            "clients of {} use a password that neither cluster accepts any more, so they must reconnect", login->user));
    } else if (!is_accepted) {
        problems.push_back(fmt::format("{} cannot log in on the {}", login->user, cluster));
    }
    for (const auto& used : lacking) {
        if (!is_allowed(here, used)) continue;
        problems.push_back(fmt::format("the {} needs GRANT {} ON TABLE {}.{} TO {}", cluster, keyword_of(used.second),
                                       cql::quote_identifier(used.first.first),
                                       cql::quote_identifier(used.first.second), cql::quote_identifier(login->user)));
    }
    co_return problems;
}

Task<GateResult> UserGate::judge(std::vector<proxy::Usage::User> users, Deadline by) {
    std::erase_if(users, [this](const auto& user) { return !login_of(user, side_); });
    const auto to_try = due(users);
    std::vector<std::string> problems;
    for (std::size_t first = 0; first < to_try.size() && problems.empty(); first += kAtOnce) {
        std::vector<Task<std::vector<std::string>>> tries;
        for (std::size_t i = first; i < std::min(first + kAtOnce, to_try.size()); ++i)
            tries.push_back(problems_of(to_try[i], by));
        const auto found = co_await when_all(std::move(tries));
        for (const auto& some : found) problems.insert(problems.end(), some.begin(), some.end());
    }
    const auto cluster = routing::to_string(side_);
    const auto unlisted = std::ranges::count_if(users, [this](const auto& user) {
        const auto found = accepted_.find(user.id);
        return found != accepted_.end() && !found->second.probe.rights;
    });
    auto detail = users.empty() ? fmt::format("no client was seen that logs in on the {}", cluster)
                                : fmt::format("the {} accepts the logins that were seen ({})", cluster, users.size());
    if (unlisted > 0) detail += fmt::format("; it does not list the permissions of {}", unlisted);
    co_return gate_with(MoveGate::users_ready, std::move(problems),
                        fmt::format("`penumbra roles diff --to {}` compares the roles", cluster), std::move(detail));
}

}  // namespace penumbra::control
