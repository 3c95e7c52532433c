#include "control/readiness/own_roles.h"

#include <algorithm>
#include <utility>

#include "cql/protocol/error_message.h"
#include "runtime/async.h"
#include "sync/io/requester.h"

namespace penumbra::control {

namespace {

/// The cluster refuses this password, or the role is gone.
bool is_refused_user(const Error& error) {
    using enum cql::ErrorCode;
    const auto code = static_cast<cql::ErrorCode>(error.detail);
    return error.code == Errc::server && (code == bad_credentials || code == unauthorized || code == invalid);
}

}  // namespace

Task<Status> OwnRoles::ask(cluster::LoginPtr login, Deadline by) {
    const auto session = cluster_.session(login);
    RoleCatalog roles;
    auto added = co_await add_own_roles(session.get(), login->user, &roles, by);
    if (!added && !is_refused_user(added.error())) co_return added;
    listed_[*login] = {added ? std::move(roles) : RoleCatalog(), ++turns_};
    co_return ok();
}

Task<Status> OwnRoles::add_to(RoleCatalog* catalog, std::vector<cluster::LoginPtr> users, Deadline by) {
    std::map<cluster::Login, Listed> kept;
    for (const auto& login : users) kept.try_emplace(*login, std::move(listed_[*login]));
    listed_ = std::move(kept);
    const auto turn_of = [this](const cluster::LoginPtr& login) { return listed_.at(*login).turn; };
    std::ranges::sort(users, {}, turn_of);
    for (std::size_t next = 0; next < users.size() && (next == 0 || turn_of(users[next]) == 0);) {
        std::vector<Task<Status>> questions;
        while (next < users.size() && questions.size() < kAtOnce) questions.push_back(ask(users[next++], by));
        AWAIT_OK(sync::all_succeed(std::move(questions)));
    }

    // The newest answer about a role counts. Only a user's own answer has its memberships.
    std::ranges::sort(users, {}, turn_of);
    for (const auto& login : users) {
        const auto& one = listed_.at(*login).roles;
        if (!one.roles.empty()) catalog->checks_permissions = one.checks_permissions;
        for (auto [name, role] : one.roles) {
            auto& known = catalog->roles[name];
            if (name != login->user) role.member_of = std::move(known.member_of);
            known = std::move(role);
        }
    }
    co_return ok();
}

}  // namespace penumbra::control
