#include "control/readiness/rights_check.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "base/inject.h"
#include "control/readiness/verdict.h"
#include "cql/language/rewrite.h"
#include "runtime/async.h"
#include "sync/io/requester.h"

namespace penumbra::control {

using routing::Side;

namespace {

/// A server may accept a changed password from its cache, so an attempt after a change is repeated.
constexpr Nanos kServerCache = Seconds(5);
/// Without its hash, nothing tells that a password has changed.
constexpr Nanos kAttemptValidity = Seconds(600);
/// A server's cache may last longer, and must not close a gate for good.
constexpr Nanos kDifferenceValidity = Seconds(60);

}  // namespace

void RightsCheck::configure(Side login_side, cluster::AcceptedUsers accepted) {
    login_side_ = login_side;
    accepted_ = std::move(accepted);
}

std::string RightsCheck::hash_of(Side side, const std::string& user) const {
    const auto& catalog = known(side).roles;
    return catalog && catalog->roles.contains(user) ? catalog->roles.at(user).hash : "";
}

Task<Status> RightsCheck::read(Side side, Deadline by) {
    auto& cluster = known(side);
    const auto begun_before = cluster.reads_begun;
    const auto turn = co_await cluster.turns.take(SIZE_MAX);
    if (cluster.last_read > begun_before) co_return ok();
    const auto number = ++cluster.reads_begun;
    const auto seen = usage_.logins();
    std::vector<cluster::LoginPtr> users;
    for (const auto& one : seen) {
        const auto& login = one.logins[static_cast<std::size_t>(side)];
        if (login && !login->user.empty()) users.push_back(login);
    }
    auto read = co_await probes_[static_cast<std::size_t>(side)]->access(std::move(users), by);
    if (!read) co_return fail(read.error().in(fmt::format("the roles of the {}", routing::to_string(side))));
    // A change of LOGIN outdates an attempt, as a change of the password does.
    for (auto& [id, attempt] : cluster.attempts) {
        const bool is_same = cluster.roles.value().can_log_in(attempt.user) == read.value().can_log_in(attempt.user);
        if (is_same) continue;
        attempt.hash.reset();
        attempt.due_at = {};
    }
    cluster.roles = std::move(read).value();
    auto tried = co_await try_passwords(side, &seen, by);
    if (tried) cluster.last_read = number;
    co_return tried;
}

Task<Status> RightsCheck::read_both(Deadline by) {
    auto first = co_await read(login_side_, by);
    if (!has_logins()) co_return ok();
    auto second = co_await read(routing::other(login_side_), by);
    co_return first ? second : first;
}

Task<Status> RightsCheck::try_password(Side side, const proxy::UsageRecord::Login* login, Deadline by) {
    AWAIT_VALUE(const auto answer, probes_[static_cast<std::size_t>(side)]->log_in(login->logins.front(), by));
    const auto hash = hash_of(side, login->user);
    auto& others = known(routing::other(side)).attempts;
    const bool differs = others.contains(login->id) && others.at(login->id).is_accepted != answer.is_accepted;
    const auto [place, is_new] = known(side).attempts.try_emplace(login->id);
    const auto now = Shard::here().now();
    auto due_at = hash.empty() ? now + kAttemptValidity : SteadyTime::max();
    if (differs) {
        // Either result may be the outdated one.
        due_at = now + kDifferenceValidity;
        others.at(login->id).due_at = std::min(others.at(login->id).due_at, due_at);
    }
    if (is_new || place->second.hash != hash) due_at = now + kServerCache;
    place->second = {login->user, hash, answer.is_accepted, due_at};
    co_return ok();
}

Task<Status> RightsCheck::try_passwords(Side side, const std::vector<proxy::UsageRecord::Login>* seen, Deadline by) {
    auto& attempts = known(side).attempts;
    std::set<std::uint64_t> compared;
    std::vector<const proxy::UsageRecord::Login*> due;
    std::size_t repeated = 0;
    for (const auto& one : *seen) {
        const auto& [on_source, on_target] = one.logins;
        // The login map has its own password for the other cluster.
        if (!on_source || !on_target || on_source->tokens != on_target->tokens) continue;
        const auto hash = hash_of(side, one.user);
        if (!hash.empty() && hash == hash_of(routing::other(side), one.user)) continue;
        compared.insert(one.id);
        const auto last = attempts.find(one.id);
        const bool is_new = last == attempts.end() || last->second.hash != hash;
        if (is_new || (last->second.due_at <= Shard::here().now() && repeated++ < kLoginsAtOnce)) due.push_back(&one);
    }
    std::erase_if(attempts, [&](const auto& one) { return !compared.contains(one.first); });
    while (!due.empty() && known(side).roles.value().checks_passwords) {
        std::vector<Task<Status>> tries;
        for (; !due.empty() && tries.size() < kLoginsAtOnce; due.pop_back())
            tries.push_back(try_password(side, due.back(), by));
        AWAIT_OK(sync::all_succeed(std::move(tries)));
    }
    co_return ok();
}

void RightsCheck::add_old_passwords(Side next_primary, std::vector<NewRight>& out) const {
    const auto current = routing::other(next_primary);
    const auto& roles = known(next_primary).roles.value().roles;
    for (const auto& [id, there] : known(next_primary).attempts) {
        const auto here = known(current).attempts.find(id);
        if (here == known(current).attempts.end() || here->second.is_accepted == there.is_accepted) continue;
        // A role that refuses the present password has another one, which may be the one before it.
        if (!there.is_accepted && (hash_of(next_primary, there.user).empty() || !roles.at(there.user).can_login))
            continue;
        const bool is_named = std::ranges::count(out, there.user, &NewRight::user) > 0;
        if (is_named || accepted_.contains(there.user)) continue;
        out.push_back({there.user, "",
                       fmt::format("the {} has another password of {} than the {} (ALTER ROLE {} WITH PASSWORD)",
                                   routing::to_string(next_primary), there.user, routing::to_string(current),
                                   cql::identifier(there.user))});
    }
}

PrimaryChange RightsCheck::change_of(Side next_primary, std::set<proxy::UsedTable> tables) const {
    std::set<proxy::UsedTable> masked;
    const auto definitions = schema(routing::other(next_primary));
    for (const auto& name : tables) {
        const auto* table = definitions ? definitions->table(name.first, name.second) : nullptr;
        if (table && !table->masks.empty()) masked.insert(name);
    }
    return {.next = next_primary,
            .tables = std::move(tables),
            .masked_tables = std::move(masked),
            .is_login_cluster = next_primary == login_side_,
            .names = mapped_names(logins_, next_primary),
            .own_user = probes_[static_cast<std::size_t>(next_primary)]->own_user(),
            .accepted = accepted_};
}

std::optional<std::vector<std::string>> RightsCheck::losers(Side next_primary,
                                                            std::set<proxy::UsedTable> tables) const {
    const auto& current = known(routing::other(next_primary)).roles;
    const auto& next = known(next_primary).roles;
    if (!current || !next || !current->is_complete || !next->is_complete) return std::nullopt;
    // A lost right is one that the way back would give.
    auto back = change_of(routing::other(next_primary), std::move(tables));
    back.is_login_cluster = true;  // only rights on rows count
    back.accepted = {};
    std::vector<std::string> users;
    std::ranges::transform(new_rights(*next, *current, back), std::back_inserter(users), &NewRight::user);
    return users;
}

std::optional<RightsCheck::Findings> RightsCheck::compare(Side next_primary, std::set<proxy::UsedTable> tables) const {
    if (!has_logins() || INJECT("control.ignore_new_rights")) return Findings();
    const auto& current = known(routing::other(next_primary)).roles;
    const auto& next = known(next_primary).roles;
    if (!current || !next) return std::nullopt;
    const bool has_tables = !tables.empty();
    const auto change = change_of(next_primary, std::move(tables));
    Findings findings{new_rights(*current, *next, change), weaker_checks(*current, *next, next_primary)};
    // The operator runs the remedy in the parentheses directly, so it needs that cluster's keyspace names.
    const auto* probe = probes_[static_cast<std::size_t>(next_primary)];
    for (auto& right : findings.gained) {
        auto& text = right.problem;
        if (const auto at = text.find(" (REVOKE "); at != std::string::npos && text.ends_with(')')) {
            const auto size = text.size() - at - 3;
            text.replace(at + 2, size, probe->for_operator(text.substr(at + 2, size)));
        }
    }
    if (has_tables) add_old_passwords(next_primary, findings.gained);
    if (findings.advice.empty() && !(current->is_complete && next->is_complete)) {
        findings.advice =
            "new rights are checked only for users that have connected, because Penumbra's user cannot list the "
            "roles; `penumbra check` prints the grants for `roles diff`";
    }
    return findings;
}

std::map<std::string, std::string> mapped_names(const proxy::LoginPolicy& logins, Side next_primary) {
    std::map<std::string, std::string> names;
    for (const auto& [user, there] : logins.names[static_cast<std::size_t>(next_primary)]) names[user] = there.username;
    for (const auto& [there, user] : logins.names[static_cast<std::size_t>(routing::other(next_primary))])
        names.emplace(user.username, there);
    return names;
}

std::string describe(const std::vector<NewRight>& gained) {
    std::vector<std::string> problems;
    std::ranges::transform(gained, std::back_inserter(problems), &NewRight::problem);
    return gate_with(MoveGate::users_ready, std::move(problems),
                     "Remove these rights, or name the users in the setting accept-new-rights", {})
        .detail;
}

}  // namespace penumbra::control
