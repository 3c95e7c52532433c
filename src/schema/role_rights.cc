#include "schema/role_rights.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "cluster/rights.h"
#include "cql/language/rewrite.h"
#include "cql/protocol/error_message.h"

namespace penumbra::schema {

namespace {

using RoleVerb = RoleStatement::Verb;

/// Each is "PERMISSION ON RESOURCE". Nothing if the statement is for superusers.
std::optional<std::vector<std::string>> required_permissions(const RoleStatement& statement) {
    const auto on_role = [](std::string_view permission, const std::string& role) {
        return std::vector{fmt::format("{} ON ROLE {}", permission, cql::string_literal(role))};
    };
    if (statement.role.empty() || std::ranges::count(statement.permissions, "all") > 0) return std::nullopt;
    if (statement.sets_rights && !(statement.verb == RoleVerb::create && statement.denies_superuser))
        return std::nullopt;
    switch (statement.verb) {
        case RoleVerb::create:
            return std::vector<std::string>{"CREATE ON ALL ROLES"};
        case RoleVerb::alter:
            return on_role("ALTER", statement.role);
        case RoleVerb::drop:
            return on_role("DROP", statement.role);
        case RoleVerb::grant:
        case RoleVerb::revoke:
            break;
        case RoleVerb::other:
            return std::nullopt;
    }
    if (!statement.parent.empty()) return on_role("AUTHORIZE", statement.parent);
    std::vector all{"AUTHORIZE ON " + statement.resource};
    for (const auto& permission : statement.permissions)
        all.push_back(fmt::format("{} ON {}", permission, statement.resource));
    return all;
}

/// A role or resource that does not exist has no rows.
Task<Result<cql::Rows>> list_rights(cluster::Session* session, std::string text, Deadline by) {
    auto rows = co_await session->read_at(cql::Consistency::local_quorum, std::move(text), by);
    if (!rows && cql::has_code(rows.error(), cql::ErrorCode::invalid)) co_return cql::Rows();
    co_return rows;
}

Task<Result<bool>> is_superuser(cluster::Session* session, std::string role, Deadline by) {
    auto text = "LIST ROLES OF " + cql::string_literal(role);
    AWAIT_VALUE(const auto roles, list_rights(session, std::move(text), by));
    co_return cluster::has_superuser(roles);
}

}  // namespace

Task<Result<MayRun>> may_run(cluster::Session* session, std::string user, const RoleStatement* statement, Deadline by) {
    AWAIT_VALUE(const auto rights, cluster::read_user_rights(session, user, by));
    if (!rights) co_return MayRun::no;
    AWAIT_VALUE(const bool is_unrestricted, is_superuser(session, user, by));
    if (is_unrestricted) co_return MayRun::always;
    const auto required = required_permissions(*statement);
    if (!required) co_return MayRun::no;
    if (statement->verb == RoleVerb::alter || statement->verb == RoleVerb::drop) {
        if (statement->role == user)
            co_return statement->verb == RoleVerb::alter && !statement->sets_login ? MayRun::by_grant : MayRun::no;
        AWAIT_VALUE(const bool changes_superuser, is_superuser(session, statement->role, by));
        if (changes_superuser) co_return MayRun::no;
    }
    if (rights->unlimited) co_return MayRun::always;
    for (const auto& permission : *required) {
        // The server also lists what the user has through its roles and through the parents of the resource.
        auto text = fmt::format("LIST {} OF {}", permission, cql::string_literal(user));
        AWAIT_VALUE(const auto rows, list_rights(session, std::move(text), by));
        CO_TRY(const auto given, cluster::Rights::from(rows));
        if (given.empty() || !given.restrictions().empty()) co_return MayRun::no;
    }
    co_return MayRun::by_grant;
}

}  // namespace penumbra::schema
