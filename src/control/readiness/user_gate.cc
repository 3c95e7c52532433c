#include "control/readiness/user_gate.h"

#include <algorithm>

#include "control/readiness/probe_window.h"
#include "control/readiness/verdict.h"
#include "cql/types/type.h"
#include "runtime/async.h"

namespace penumbra::control {

constexpr std::string_view kCannotLogIn = "cannot log in on the";

namespace {

Task<Result<LoginProbe>> try_user(ClusterProbe& probe, const cluster::LoginPtr& login, Deadline by) {
    return login->tokens.empty() ? probe.look_up(login->user, by) : probe.log_in(login, by);
}

bool is_dse(const cql::SchemaPtr& schema) {
    return schema && (schema->has_keyspace("dse_security") || schema->has_keyspace("dse_system"));
}

}  // namespace

std::vector<MissingRight> UserGate::missing(const proxy::Usage::User& user, const LoginProbe& probe) const {
    return probe.rights ? required_.missing(*probe.rights, user.permissions) : std::vector<MissingRight>();
}

std::vector<const proxy::Usage::User*> UserGate::due(const std::vector<proxy::Usage::User>& users) {
    const auto now = Shard::here().clock().now();
    std::erase_if(accepted_, [&](const auto& one) { return now - one.second.at > kTrusted; });
    std::erase_if(gone_, [&](const auto& one) { return now - one.second > std::chrono::hours(48); });
    std::vector<const proxy::Usage::User*> unknown;
    std::vector<const proxy::Usage::User*> known;
    for (const auto& user : users) {
        if (const auto gone = gone_.find(user.id); gone != gone_.end() && user.seen_at <= gone->second) continue;
        const auto found = accepted_.find(user.id);
        (found != accepted_.end() && missing(user, found->second.probe).empty() ? known : unknown).push_back(&user);
    }
    if (now < refresh_at_ || next_.is_slow()) return unknown;
    refresh_at_ = now + kRefreshInterval;
    std::ranges::sort(known, {}, [this](const auto* user) { return accepted_.at(user->id).at; });
    known.resize(std::min(known.size(), kAtOnce));
    unknown.insert(unknown.end(), known.begin(), known.end());
    return unknown;
}

std::optional<bool> UserGate::is_ordinary(const std::vector<proxy::Usage::User>& users, const std::string& name) const {
    std::optional<bool> is_any;
    for (const auto& user : users) {
        if (user.name != name || !login_of(user, side_)) continue;
        const auto found = accepted_.find(user.id);
        const auto* probe = found != accepted_.end() ? &found->second.probe : nullptr;
        is_any = is_any.value_or(false) || (probe && !(probe->rights && probe->rights->is_superuser));
    }
    return is_any;
}

Task<bool> UserGate::is_gone(const proxy::Usage::User* user, Deadline by) {
    const auto& login = login_of(*user, routing::other(side_));
    if (login->tokens.empty()) co_return true;
    if (Shard::here().clock().now() - user->seen_at <= kActive) {
        // An open connection outlives its password, but not its role.
        const auto role = co_await current_.look_up(login->user, by);
        if (!role || role.value().is_accepted) co_return false;
    }
    gone_[user->id] = user->seen_at;
    co_return true;
}

Task<std::vector<std::string>> UserGate::problems_of(const proxy::Usage::User* user, Deadline by) {
    const auto& login = login_of(*user, side_);
    const auto cluster = routing::to_string(side_);
    std::vector<std::string> problems;
    const auto there = co_await try_user(next_, login, by);
    accepted_.erase(user->id);
    outdated_.erase(user->id);
    if (!there) {
        problems.push_back(
            without_answer(fmt::format("the login of {} on the {}", login->user, cluster), there.error()));
        co_return problems;
    }
    const auto now = Shard::here().clock().now();
    bool is_accepted = there.value().is_accepted;
    if (is_accepted) accepted_[user->id] = {there.value(), now};
    auto lacking = missing(*user, there.value());
    if (is_accepted && lacking.empty()) co_return problems;

    // What the current primary refuses as well is no loss of the switch.
    LoginProbe here{true, std::nullopt};
    if (const auto& current_login = login_of(*user, routing::other(side_))) {
        const auto answer = co_await try_user(current_, current_login, by);
        if (!answer && may_answer_later(answer.error())) {
            problems.push_back(without_answer(fmt::format("the login of {} on the {}", current_login->user,
                                                          routing::to_string(routing::other(side_))),
                                              answer.error()));
            co_return problems;
        }
        if (answer) here = answer.value();
    }
    if (!here.is_accepted) {
        const bool has_no_clients = co_await is_gone(user, by);
        if (has_no_clients) co_return problems;
    }
    if (!here.is_accepted && !is_accepted) {
        outdated_[user->id] = now;
        // Its clients will have the new password, so the role decides.
        const auto role = co_await next_.look_up(login->user, by);
        is_accepted = !role || role.value().is_accepted;
        if (role) lacking = missing(*user, role.value());
        if (!is_accepted || !lacking.empty()) outdated_.erase(user->id);
    }
    if (!is_accepted) problems.push_back(fmt::format("{} {} {}", login->user, kCannotLogIn, cluster));
    RequiredRights required_here;
    if (!lacking.empty()) required_here.set_schema(current_.schema());
    const auto is_refused_here = [&](const proxy::UsedPermission& used) {
        return here.rights && (!is_allowed(*here.rights, used) || !required_here.missing(*here.rights, {used}).empty());
    };
    for (const auto& right : lacking) {
        if (is_refused_here(right.reason)) continue;
        const auto grant = fmt::format("GRANT {} TO {}", right.grant, cql::quote_identifier(login->user));
        problems.push_back(fmt::format("the {} needs {}", cluster, next_.for_operator(grant)));
    }
    co_return problems;
}

Task<std::vector<std::string>> UserGate::lost_restrictions(const proxy::Usage::User* user, Deadline by) {
    std::vector<std::string> problems;
    const auto& login = login_of(*user, routing::other(side_));
    if (!login) co_return problems;
    const auto here = co_await try_user(current_, login, by);
    if (!here) {
        problems.push_back(without_answer("the DSE restrictions of " + login->user, here.error()));
    } else if (here.value().rights) {
        for (const auto& restriction : here.value().rights->given.restrictions())
            problems.push_back(fmt::format("DSE restricts {} for {}, and the {} cannot. Replace that by plain grants",
                                           restriction, login->user, routing::to_string(side_)));
    }
    co_return problems;
}

Task<GateResult> UserGate::judge(std::vector<proxy::Usage::User> users, Deadline by, Change change) {
    std::vector<std::string> problems;
    const bool leaves_dse = side_ == routing::Side::target && is_dse(current_.schema()) && !is_dse(next_.schema());
    for (std::size_t first = 0; leaves_dse && first < users.size() && problems.empty(); first += kAtOnce) {
        std::vector<Task<std::vector<std::string>>> tries;
        for (std::size_t i = first; i < std::min(first + kAtOnce, users.size()); ++i)
            tries.push_back(lost_restrictions(&users[i], by));
        const auto found = co_await when_all(std::move(tries));
        for (const auto& some : found) problems.insert(problems.end(), some.begin(), some.end());
    }
    std::erase_if(users, [this](const auto& user) { return !login_of(user, side_); });
    required_.set_schema(next_.schema());
    auto to_try = due(users);
    // A server may lock a user out after many failed logins.
    std::erase_if(outdated_, [now = Shard::here().now()](const auto& one) { return now - one.second > kTrusted; });
    if (change == Change::failover)
        std::erase_if(to_try, [this](const auto* user) { return outdated_.contains(user->id); });
    constexpr std::size_t kMostAtOnce = 128;  // Each login takes a connection.
    ProbeWindow window(kAtOnce, kMostAtOnce);
    for (auto next = to_try.begin(); next != to_try.end() && problems.empty();) {
        std::vector<Task<std::vector<std::string>>> tries;
        while (next != to_try.end() && tries.size() < window.size()) tries.push_back(problems_of(*next++, by));
        const auto found = co_await window.run(std::move(tries));
        for (const auto& some : found) problems.insert(problems.end(), some.begin(), some.end());
    }
    const bool lacks_no_role = std::ranges::all_of(problems, [](const auto& one) { return is_unmeasured(one); });
    for (const auto* user : to_try) {
        if (change == Change::failover || !outdated_.contains(user->id)) continue;
        problems.push_back(fmt::format(
            "clients of {} use a password that neither cluster accepts any more, so they must reconnect", user->name));
    }
    const auto cluster = routing::to_string(side_);
    const auto unlisted = std::ranges::count_if(users, [this](const auto& user) {
        const auto found = accepted_.find(user.id);
        return found != accepted_.end() && !found->second.probe.rights;
    });
    has_proven_permissions_ = problems.empty() && unlisted == 0;
    auto detail = users.empty() ? fmt::format("no client login was seen that must be checked on the {}", cluster)
                                : fmt::format("the {} accepts the logins that were seen ({})", cluster, users.size());
    if (unlisted > 0) detail += fmt::format("; it does not list the permissions of {} of them", unlisted);
    const auto by_name =
        std::ranges::count_if(users, [this](const auto& user) { return login_of(user, side_)->tokens.empty(); });
    if (by_name > 0)
        detail += fmt::format("; {} of them checked by name only, because no client has sent the password", by_name);
    auto remedy = fmt::format("`penumbra roles diff --to {}` compares the roles", cluster);
    if (std::ranges::any_of(problems, [](const auto& one) { return one.find(kCannotLogIn) != std::string::npos; }))
        remedy += fmt::format(", but no passwords: `penumbra roles copy --to {} --overwrite-passwords` copies those",
                              cluster);
    if (lacks_no_role) remedy = "Restart them with the new password. The gate opens within a minute";
    auto gate = gate_with(MoveGate::users_ready, std::move(problems), remedy, std::move(detail));
    if (lacks_no_role && !gate.passed) gate.remedy = Remedy::in_detail;
    co_return gate;
}

}  // namespace penumbra::control
