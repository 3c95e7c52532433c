#include "control/roles/role_catalog.h"

#include <array>

#include <fmt/format.h>

#include "cluster/topology.h"
#include "cql/protocol/error_message.h"
#include "cql/types/type.h"

namespace penumbra::control {

namespace {

Task<Result<cql::Rows>> read_auth(cluster::Session* session, std::string text) {
    return session->execute(std::move(text), {}, {});
}

bool is_refused_as(const Result<cql::Rows>& rows, cql::ErrorCode code) {
    return !rows && rows.error().code == Errc::server && rows.error().detail == static_cast<int>(code);
}

std::string text_or_empty(const cql::Row& row, std::string_view column) {
    return row.has(column) ? std::string(text_of(row[column].bytes())) : std::string();
}

Status add_roles(const cql::Rows& listed, RoleCatalog& catalog) {
    for (const auto row : listed) {
        auto& role = catalog.roles[text_or_empty(row, "role")];
        TRY(role.can_login, row.boolean("login"));
        TRY(role.is_superuser, row.boolean("super"));
        const auto datacenters = text_or_empty(row, "datacenters");
        if (!datacenters.empty() && datacenters != "ALL" && datacenters != "n/a")
            role.restriction = "the data centres " + datacenters;
    }
    return ok();
}

/// Reads the hashes and Cassandra 5.0's network restrictions, which only tables show.
Task<Status> add_private_columns(cluster::Session* session, RoleCatalog* catalog) {
    const auto schema = session->schema();
    if (!schema) co_return fail(Errc::unavailable, "its schema is not known yet");
    // ScyllaDB 6.0 moved the table, and an upgraded cluster keeps the old one.
    for (const std::string_view keyspace : std::array{"system", "system_auth"}) {
        if (!catalog->hash_table.empty() || !schema->table(keyspace, "roles")) continue;
        auto select = fmt::format("SELECT role, salted_hash FROM {}.roles", keyspace);
        auto read = co_await read_auth(session, std::move(select));
        if (is_refused_as(read, cql::ErrorCode::unauthorized)) co_return ok();
        CO_TRY(const auto rows, std::move(read));
        for (const auto row : rows) {
            const auto role = catalog->roles.find(text_or_empty(row, "role"));
            if (role != catalog->roles.end()) role->second.hash = text_or_empty(row, "salted_hash");
            catalog->hash_table = fmt::format("{}.roles", keyspace);
        }
    }
    if (catalog->is_scylla || !schema->table("system_auth", "cidr_permissions")) co_return ok();
    auto read = co_await read_auth(session, "SELECT role, cidr_groups FROM system_auth.cidr_permissions");
    CO_TRY(const auto rows, std::move(read));
    for (const auto row : rows) {
        const auto groups = row.texts("cidr_groups");
        const auto role = catalog->roles.find(text_or_empty(row, "role"));
        if (role != catalog->roles.end() && groups && !groups.value().empty()) role->second.restriction = "CIDR groups";
    }
    co_return ok();
}

}  // namespace

Task<Result<RoleCatalog>> read_roles(cluster::Session* session, std::string own_user) {
    RoleCatalog catalog;
    catalog.is_scylla = session->is_scylla();
    catalog.has_masks = !catalog.is_scylla && !cluster::version_less(session->release_version(), "5.0");
    // LIST ROLES hides other roles from an ordinary user. This statement is refused instead.
    const auto grants = co_await read_auth(session, "LIST ALL PERMISSIONS");
    if (is_refused_as(grants, cql::ErrorCode::unauthorized)) {
        co_return fail(Errc::conflict, fmt::format("the user {0} cannot list the roles. An administrator allows it: "
                                                   "GRANT DESCRIBE ON ALL ROLES TO {0}",
                                                   cql::quote_identifier(own_user)));
    }
    catalog.checks_permissions = grants || grants.error().what.find("AllowAllAuthorizer") == std::string::npos;
    if (!grants && catalog.checks_permissions) co_return fail(grants.error());
    auto listed = co_await read_auth(session, "LIST ROLES");
    CO_TRY(const auto roles, std::move(listed));
    auto added = add_roles(roles, catalog);
    CO_TRY(std::move(added));
    for (std::size_t i = 0; grants && i < grants.value().size(); ++i) {
        const auto row = grants.value()[i];
        const auto role = catalog.roles.find(text_or_empty(row, "role"));
        if (role != catalog.roles.end())
            role->second.grants.emplace(text_or_empty(row, "permission"), text_or_empty(row, "resource"));
    }
    for (auto& entry : catalog.roles) {
        auto list = fmt::format("LIST ROLES OF {} NORECURSIVE", cql::quote_identifier(entry.first));
        auto read = co_await read_auth(session, std::move(list));
        CO_TRY(const auto parents, std::move(read));
        for (const auto row : parents) entry.second.member_of.insert(text_or_empty(row, "role"));
        entry.second.member_of.erase(entry.first);
    }
    auto completed = co_await add_private_columns(session, &catalog);
    CO_TRY(std::move(completed));
    co_return catalog;
}

}  // namespace penumbra::control
