#include "control/readiness/role_guard.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include <fmt/format.h>

#include "control/roles/role_plan.h"
#include "control/store/book.h"
#include "cql/language/rewrite.h"

namespace penumbra::control {

using routing::Side;
using schema::RoleStatement;

namespace {

/// In capitals, as the servers list them.
std::vector<std::string> permissions_of(const RoleStatement& statement) {
    auto permissions = statement.permissions;
    for (auto& permission : permissions) {
        for (auto& letter : permission) letter = static_cast<char>(std::toupper(static_cast<unsigned char>(letter)));
    }
    return permissions;
}

bool is_about_permissions(const RoleStatement& statement, RoleStatement::Verb verb) {
    return statement.verb == verb && statement.parent.empty();
}

Result<std::vector<std::string>> narrower_grants(const RoleStatement& statement, const OwnPart& ours) {
    std::vector<std::string> texts;
    for (const auto& permission : permissions_of(statement)) {
        for (const auto& part : ours.narrow(permission, parse_resource(statement.resource))) {
            texts.push_back(
                fmt::format("GRANT {} ON {} TO {}", permission, resource_cql(part), cql::identifier(statement.role)));
        }
    }
    if (!texts.empty()) return texts;
    return fail(Errc::conflict, fmt::format("a grant on {} reaches further than our keyspaces, and {}. If its owners "
                                            "agree, run the statement directly on the target",
                                            statement.resource, ours.why_shared()));
}

}  // namespace

Task<void> RoleGuard::stop() {
    gate_.close();
    co_await gate_.drained();
}

Task<Status> RoleGuard::read(Side side) {
    readiness_.answers(side).forget();
    return rights_.read(side, Deadline::in(Shard::here().clock(), timeout_));
}

bool RoleGuard::is_plainly_ours(const RoleStatement& statement) const {
    using Verb = RoleStatement::Verb;
    if (!rights_.is_stated_own(statement.role) || statement.verb == Verb::create || statement.makes_superuser)
        return false;
    if (!is_about_permissions(statement, Verb::grant) && !is_about_permissions(statement, Verb::revoke))
        return statement.verb != Verb::grant;
    return rights_.own_data().keyspaces.contains(keyspace_of_resource(parse_resource(statement.resource)));
}

std::string RoleGuard::refusal(const RoleStatement& statement, const OwnPart& ours) const {
    const auto& role = statement.role;
    const auto& target = *rights_.catalog(Side::target);
    const bool fails_on_namesake = statement.verb == RoleStatement::Verb::create && !statement.is_guarded;
    if (!target.is_complete && !role.empty() && !fails_on_namesake && !rights_.is_stated_own(role)) {
        return fmt::format(
            "Penumbra's user cannot read the target's roles, so {} may be somebody else's. `penumbra check` prints "
            "the grants for `roles diff`",
            role);
    }
    if (ours.foreign_roles.contains(role)) {
        return fmt::format(
            "the target's role {} may be somebody else's. If it is, name another role in login-map. If it is yours, "
            "run `{}` and repeat the statement, or run the statement directly on the target",
            role, adopt_command(Side::target, role));
    }
    const bool is_wide = role.empty() || statement.makes_superuser ||
                         (statement.verb == RoleStatement::Verb::grant && !statement.parent.empty() &&
                          (!target.is_complete || ours.closed_roles.contains(statement.parent)));
    if (!is_wide || !ours.is_shared()) return {};
    return fmt::format(
        "it reaches further than our keyspaces, and {}. If its owners agree, run the statement directly on the target",
        ours.why_shared());
}

std::vector<std::string> RoleGuard::revocations(const RoleStatement& statement, const OwnPart& ours,
                                                bool knows_source) const {
    const auto resource = parse_resource(statement.resource);
    const auto permissions = permissions_of(statement);
    const auto grants_on = [&](Side side) {
        const auto* catalog = rights_.catalog(side);
        return catalog && catalog->roles.contains(statement.role) ? catalog->roles.at(statement.role).grants
                                                                  : RoleDefinition().grants;
    };
    auto held = grants_on(Side::target);
    if (!rights_.catalog(Side::target)->is_complete) {
        for (const auto& permission : permissions) {
            for (const auto& part : ours.narrow(permission, resource)) held.emplace(permission, part);
        }
    }
    const auto on_source = knows_source ? grants_on(Side::source) : RoleDefinition().grants;
    std::vector<std::string> texts;
    for (const auto& grant : held) {
        const auto is_kept = [&](const auto& one) {
            return one.first == grant.first && one.second != resource && is_part_of(grant.second, one.second);
        };
        const bool is_named =
            std::ranges::contains(permissions, grant.first) || permissions == std::vector<std::string>{"ALL"};
        if (is_named && grant.second != resource && is_part_of(grant.second, resource) &&
            std::ranges::none_of(on_source, is_kept)) {
            texts.push_back(fmt::format("REVOKE {} ON {} FROM {}", grant.first, resource_cql(grant.second),
                                        cql::identifier(statement.role)));
        }
    }
    return texts;
}

Task<Result<std::vector<std::string>>> RoleGuard::admit(std::string text) {
    using Verb = RoleStatement::Verb;
    const auto hold = gate_.try_hold();
    if (!hold) co_return fail(Errc::shutting_down, "Penumbra is stopping");
    const auto statement = RoleStatement::parse(text);
    std::vector<std::string> texts(1, text);
    AWAIT_OK(rights_.ledger().load());
    if (statement.verb == Verb::grant || statement.makes_superuser) AWAIT_OK(rights_.find_others_rows());
    if (is_plainly_ours(statement)) co_return texts;

    AWAIT_OK(read(Side::target));
    const bool is_new = statement.verb == Verb::create && rights_.catalog(Side::target)->is_complete &&
                        !rights_.catalog(Side::target)->roles.contains(statement.role);
    // Without the source's answer, fewer roles count as ours.
    bool knows_source = false;
    if (!is_new || statement.makes_superuser) {
        const auto source = co_await read(Side::source);
        knows_source = source && rights_.catalog(Side::source)->is_complete;
        co_await rights_.learn();
    }
    auto ours = rights_.own_part();
    // Once the source is gone, operators create the applications' roles directly on the target.
    if (book_.cluster(Side::source).is_retired && !ours.has_foreign_data) ours = {};
    if (auto why = refusal(statement, ours); !why.empty()) co_return fail(Errc::conflict, std::move(why));
    if (is_new) {
        // The target's response may get lost.
        rights_.ledger().note(statement.role, {.is_own = true});
        co_await rights_.ledger().save();
    } else if (is_about_permissions(statement, Verb::grant) && ours.is_shared()) {
        const auto resource = parse_resource(statement.resource);
        if (!std::ranges::contains(ours.narrow("", resource), resource)) co_return narrower_grants(statement, ours);
    } else if (is_about_permissions(statement, Verb::revoke) && (knows_source || ours.is_shared())) {
        // These go first: the client may lack the permission for the wide one there.
        texts = revocations(statement, ours, knows_source);
        texts.push_back(std::move(text));
    }
    co_return texts;
}

Task<bool> RoleGuard::is_accepted_by_both(const RoleStatement* statement) {
    const auto login = cluster::plain_login({statement->role, statement->password});
    for (const auto side : routing::kSides) {
        const auto answer =
            co_await readiness_.probe(side).log_in(login, Deadline::in(Shard::here().clock(), timeout_));
        if (!answer || !answer.value().is_accepted) co_return false;
    }
    co_return true;
}

void RoleGuard::note_grants(const RoleStatement& statement, RoleRecord& record) const {
    auto permissions = permissions_of(statement);
    auto resource = parse_resource(statement.resource);
    if (!statement.parent.empty()) {
        permissions = {std::string(kMembership)};
        resource = role_resource(statement.parent);
    } else if (std::ranges::contains(permissions, "ALL")) {
        permissions = {"CREATE", "ALTER", "DROP", "SELECT", "MODIFY", "AUTHORIZE", "DESCRIBE", "EXECUTE"};
    }
    const auto ours = rights_.own_data();
    for (const auto& permission : permissions) {
        for (const auto side : routing::kSides) {
            auto& had = record.had[static_cast<std::size_t>(side)];
            const auto definitions = rights_.schema(side);
            for (const auto& part : side == Side::target ? ours.narrow(permission, resource) : std::vector{resource}) {
                auto key = grant_key(permission, part, definitions.get());
                if (statement.verb == RoleStatement::Verb::revoke) {
                    had.erase(key);
                } else if (!key.empty()) {
                    had.insert(std::move(key));
                }
            }
        }
    }
}

Task<Unit> RoleGuard::note(schema::AppliedRoleChange applied) {
    using Verb = RoleStatement::Verb;
    const auto hold = gate_.try_hold();
    const auto statement = RoleStatement::parse(applied.text);
    if (!hold || statement.role.empty()) co_return Unit{};
    auto& ledger = rights_.ledger();
    if (const auto loaded = co_await ledger.load(); !loaded) {
        log_.warn("a role change is not recorded", {kv("role", statement.role), kv("error", loaded.error())});
        co_return Unit{};
    }
    auto hashes = hash_pair(applied.hashes[0], applied.hashes[1]);
    // Such a CREATE leaves the password of an existing role alone.
    const bool may_be_old = statement.verb == Verb::create && (statement.is_guarded || applied.had_role);
    if (may_be_old && hashes != HashPair()) {
        const bool is_same = co_await is_accepted_by_both(&statement);
        if (!is_same) hashes = {};
    }
    auto record = statement.verb == Verb::drop ? RoleRecord() : ledger.of(statement.role);
    if (statement.verb == Verb::create && !may_be_old) record = {.is_own = true};
    if (statement.verb == Verb::grant || statement.verb == Verb::revoke) note_grants(statement, record);
    ledger.note(statement.role, std::move(record));
    if (hashes != HashPair()) rights_.note_password(statement.role, std::move(hashes));
    co_await ledger.save();
    co_return Unit{};
}

}  // namespace penumbra::control
