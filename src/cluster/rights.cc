#include "cluster/rights.h"

#include <fmt/format.h>

#include "cql/protocol/error_message.h"
#include "cql/types/type.h"

namespace penumbra::cluster {

Result<Rights> Rights::from(const cql::Rows& listed) {
    Rights rights;
    for (const auto& row : listed) {
        TRY(auto right, row.text("permission"));
        TRY(auto resource, row.text("resource"));
        rights.add(std::move(right), std::move(resource));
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
    QueryOptions options;
    options.consistency = cql::Consistency::one;
    options.by = by;
    const auto read = [&](std::string text) { return session->execute(std::move(text), {}, options); };

    auto asking_roles = read("LIST ROLES OF " + name);
    auto answered = co_await std::move(asking_roles);
    CO_TRY(const auto roles, std::move(answered));
    own.unlimited = has_superuser(roles);
    if (own.unlimited) co_return own;

    auto asking_rights = read("LIST ALL PERMISSIONS OF " + name);
    auto listed = co_await std::move(asking_rights);
    // ScyllaDB's words where it checks no permissions. A Cassandra then lists none.
    if (!listed && listed.error().what.find("AllowAllAuthorizer") != std::string::npos) {
        own.unlimited = true;
        co_return own;
    }
    CO_TRY(const auto rows, std::move(listed));
    auto given = Rights::from(rows);
    CO_TRY(own.given, std::move(given));
    if (own.given.empty()) {
        // None was given, or none is needed: this table is closed to a user without rights.
        auto trying = read("SELECT role FROM system_auth.roles LIMIT 1");
        const auto tried = co_await std::move(trying);
        if (!tried && tried.error().code != Errc::server) co_return fail(tried.error());
        own.unlimited = tried.has_value();
    }
    co_return own;
}

}  // namespace penumbra::cluster
