#include "cluster/rights.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/ddl/table_options.h"
#include "cql/language/rewrite.h"
#include "cql/protocol/error_message.h"
#include "cql/types/type.h"

namespace penumbra::cluster {

namespace {

constexpr auto kRightsLevel = cql::Consistency::one;

/// "f[A^B]", with the class names of the argument types, becomes "f(a, b)". Empty for a type that is not native.
std::string listed_signature(std::string_view stored) {
    const auto open = stored.rfind('[');
    if (open == std::string_view::npos || !stored.ends_with(']')) return {};
    std::vector<std::string_view> types;
    for (auto rest = stored.substr(open + 1, stored.size() - open - 2); !rest.empty();) {
        const auto end = std::min(rest.find('^'), rest.size());
        types.push_back(cql::ddl::cql_type_of_class(rest.substr(0, end)));
        if (types.back().empty()) return {};
        rest.remove_prefix(std::min(end + 1, rest.size()));
    }
    return fmt::format("{}({})", stored.substr(0, open), fmt::join(types, ", "));
}

}  // namespace

Listed kind_of_listed(const cql::Row& row) {
    const auto restricted = row.boolean("restricted");
    if (restricted && restricted.value()) return Listed::restriction;
    const auto granted = row.boolean("granted");
    if (granted && !granted.value()) return Listed::grantable;
    return text_of(row["resource"].bytes()).starts_with("<rows ") ? Listed::restriction : Listed::grant;
}

Result<Rights> Rights::from(const cql::Rows& listed) {
    Rights rights;
    for (const auto& row : listed) {
        TRY(auto right, row.text("permission"));
        TRY(auto resource, row.text("resource"));
        const auto kind = kind_of_listed(row);
        if (kind == Listed::restriction) rights.restrict(fmt::format("{} on {}", right, resource));
        if (kind == Listed::grant) rights.add(std::move(right), std::move(resource));
    }
    return rights;
}

bool Rights::cover(std::string_view right, std::string_view keyspace) const {
    return has(right, "<all keyspaces>") || (!keyspace.empty() && has(right, fmt::format("<keyspace {}>", keyspace)));
}

bool Rights::cover(std::string_view right, std::string_view keyspace, std::string_view table) const {
    return cover(right, keyspace) || has(right, fmt::format("<all tables in {}>", keyspace)) ||
           has(right, fmt::format("<table {}.{}>", keyspace, table));
}

bool Rights::cover_functions(std::string_view right, std::string_view keyspace) const {
    return has(right, "<all functions>") || has(right, fmt::format("<all functions in {}>", keyspace));
}

bool Rights::cover_function(std::string_view right, std::string_view keyspace, std::string_view name) const {
    const auto start = fmt::format("<function {}.{}(", keyspace, name);
    const auto next = given_.lower_bound({std::string(right), start});
    return cover_functions(right, keyspace) ||
           (next != given_.end() && next->first == right && next->second.starts_with(start));
}

bool has_superuser(const cql::Rows& roles) {
    for (const auto& role : roles) {
        if (const auto super = role.boolean("super"); super && super.value()) return true;
    }
    return false;
}

Task<Result<OwnRights>> read_own_rights(Session* session, std::string user, Deadline by) {
    OwnRights own;
    own.user = std::move(user);
    const auto name = cql::quote_identifier(own.user);
    AWAIT_VALUE(const auto roles, session->read_at(kRightsLevel, "LIST ROLES OF " + name, by));
    own.unlimited = own.is_superuser = has_superuser(roles);
    if (own.unlimited) co_return own;

    auto listed = co_await session->read_at(kRightsLevel, "LIST ALL PERMISSIONS OF " + name, by);
    // ScyllaDB's words where it checks no permissions. A Cassandra then lists none.
    if (!listed && listed.error().what.find("AllowAllAuthorizer") != std::string::npos) {
        own.unlimited = true;
        co_return own;
    }
    CO_TRY(const auto rows, std::move(listed));
    CO_TRY(own.given, Rights::from(rows));
    if (own.given.empty()) {
        // None was given, or none is needed: this table is closed to a user without rights.
        const auto tried = co_await session->read_at(kRightsLevel, "SELECT role FROM system_auth.roles LIMIT 1", by);
        if (!tried && tried.error().code != Errc::server) co_return fail(tried.error());
        own.unlimited = tried.has_value();
    }
    co_return own;
}

Task<Result<std::optional<OwnRights>>> read_user_rights(Session* session, std::string user, Deadline by) {
    const auto name = cql::quote_identifier(user);
    auto answered = co_await session->read_at(kRightsLevel, "LIST ROLES OF " + name, by);
    std::optional<OwnRights> found;
    if (!answered && cql::has_code(answered.error(), cql::ErrorCode::invalid)) co_return found;
    CO_TRY(const auto roles, std::move(answered));
    std::vector<std::string> role_names;
    for (const auto role : roles) {
        role_names.emplace_back(text_of(role["role"].bytes()));
        const auto can_login = role.boolean("login");
        if (role_names.back() == user && can_login && can_login.value()) found.emplace();
    }
    if (!found) co_return found;
    found->user = user;
    found->unlimited = found->is_superuser = has_superuser(roles);
    if (found->unlimited) co_return found;

    const auto listed = co_await session->read_at(kRightsLevel, "LIST ALL PERMISSIONS OF " + name, by);
    if (listed) {
        CO_TRY(found->given, Rights::from(listed.value()));
        co_return found;
    }
    found->unlimited = listed.error().what.find("AllowAllAuthorizer") != std::string::npos;
    if (found->unlimited) co_return found;
    if (!session->is_scylla() || !cql::has_code(listed.error(), cql::ErrorCode::unauthorized))
        co_return fail(listed.error());
    auto read = co_await read_stored_grants(session, std::move(role_names), by);
    // Without an authorizer the table is absent.
    found->unlimited = !read && read.error().code == Errc::not_found;
    if (found->unlimited) co_return found;
    CO_TRY(const auto grants, std::move(read));
    for (const auto& entry : grants) {
        for (const auto& grant : entry.second) found->given.add(grant.first, grant.second);
    }
    co_return found;
}

std::vector<std::string_view> auth_keyspaces(const cql::Schema& schema, std::string_view table) {
    std::vector<std::string_view> keyspaces{"system", "system_auth"};
    std::erase_if(keyspaces, [&](std::string_view keyspace) { return schema.table(keyspace, table) == nullptr; });
    // ScyllaDB has them in `system` from 6.0, so only some nodes do during that upgrade.
    const auto& features = schema.features();
    if (keyspaces.size() > 1 && !features.empty() && !features.contains(cql::feature::kUncheckedTombstoneCompaction))
        keyspaces.erase(keyspaces.begin());
    return keyspaces;
}

bool has_function_permissions(const cql::Schema& schema) {
    // Both came with the same release.
    return !schema.is_scylla() || schema.features().contains(cql::feature::kCheckedCompactionOptions);
}

Task<Result<GrantsByRole>> read_stored_grants(Session* session, std::vector<std::string> roles, Deadline by) {
    const auto schema = session->schema();
    if (!schema) co_return fail(Errc::unavailable, "its schema is not loaded yet");
    const auto keyspaces = auth_keyspaces(*schema, "role_permissions");
    if (keyspaces.empty()) co_return fail(Errc::not_found, "it has no role_permissions table");
    for (auto& role : roles) role = cql::string_literal(role);
    const auto where = roles.empty() ? std::string() : fmt::format(" WHERE role IN ({})", fmt::join(roles, ", "));
    GrantsByRole grants;
    for (std::size_t i = 0; i < keyspaces.size() && grants.empty(); ++i) {
        auto select = fmt::format("SELECT role, resource, permissions FROM {}.role_permissions{}", keyspaces[i], where);
        AWAIT_VALUE(const auto rows, session->read_at(kRightsLevel, std::move(select), by));
        for (const auto row : rows) {
            CO_TRY(const auto rights, row.texts("permissions"));
            auto& of_role = grants[std::string(text_of(row["role"].bytes()))];
            for (const auto& right : rights) of_role.emplace(right, listed_resource(text_of(row["resource"].bytes())));
        }
    }
    co_return grants;
}

std::string listed_resource(std::string_view stored) {
    const auto split = [](std::string_view path) {
        const auto slash = path.find('/');
        if (slash == std::string_view::npos) return std::pair(path, std::string_view());
        return std::pair(path.substr(0, slash), path.substr(slash + 1));
    };
    const auto [root, rest] = split(stored);
    const auto [keyspace, name] = split(rest);
    if (rest.empty()) return fmt::format("<all {}>", root == "data" ? "keyspaces" : root);
    if (root == "roles") return fmt::format("<role {}>", rest);
    if (root == "data")
        return name.empty() ? fmt::format("<keyspace {}>", keyspace) : fmt::format("<table {}.{}>", keyspace, name);
    if (root == "functions" && name.empty()) return fmt::format("<all functions in {}>", keyspace);
    const auto signature = root == "functions" ? listed_signature(name) : std::string();
    return signature.empty() ? fmt::format("<{}>", stored) : fmt::format("<function {}.{}>", keyspace, signature);
}

}  // namespace penumbra::cluster
