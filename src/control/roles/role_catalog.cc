#include "control/roles/role_catalog.h"

#include <algorithm>
#include <array>
#include <optional>
#include <vector>

#include <fmt/format.h>

#include "cluster/rights.h"
#include "cluster/stored_roles.h"
#include "cluster/topology.h"
#include "cql/protocol/error_message.h"
#include "cql/types/type.h"
#include "runtime/shard.h"

namespace penumbra::control {

namespace {

Task<Result<cql::Rows>> read_auth(cluster::Session* session, std::string text, Deadline by = Deadline::never()) {
    cluster::QueryOptions options;
    options.by = by;
    return session->execute(std::move(text), {}, std::move(options));
}

bool is_refused_as(const Result<cql::Rows>& rows, cql::ErrorCode code) {
    return !rows && cql::has_code(rows.error(), code);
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
        if (const auto options = row.text_map("options"); options && !options.value().empty())
            catalog.skipped.push_back("the OPTIONS of role " + text_or_empty(row, "role"));
    }
    return ok();
}

/// Reads the hashes and Cassandra 5.0's network restrictions, which only tables show.
Task<Status> add_private_columns(cluster::Session* session, RoleCatalog* catalog) {
    const auto schema = session->schema();
    if (!schema) co_return fail(Errc::unavailable, "its schema is not known yet");
    catalog->has_function_permissions = cluster::has_function_permissions(*schema);
    const auto keyspaces = cluster::auth_keyspaces(*schema, "roles");
    for (const auto keyspace : keyspaces) {
        if (!catalog->hash_table.empty()) break;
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
    auto rules = co_await read_auth(session, "SELECT role, cidr_groups FROM system_auth.cidr_permissions");
    if (!rules && cluster::predates_table(*session, "5.0", rules.error())) co_return ok();
    CO_TRY(const auto rows, std::move(rules));
    for (const auto row : rows) {
        const auto groups = row.texts("cidr_groups");
        const auto role = catalog->roles.find(text_or_empty(row, "role"));
        if (role != catalog->roles.end() && groups && !groups.value().empty()) role->second.restriction = "CIDR groups";
    }
    co_return ok();
}

/// Lists the rows of a table of the role system. `what` says what `column` holds.
Task<Status> add_skipped(cluster::Session* session, RoleCatalog* catalog, std::string table, std::string column,
                         std::string what) {
    const auto schema = session->schema();
    if (!schema) co_return fail(Errc::unavailable, "its schema is not known yet");
    const auto keyspaces = cluster::auth_keyspaces(*schema, table);
    if (keyspaces.empty()) co_return ok();
    auto select = fmt::format("SELECT role, {} FROM {}.{}", column, keyspaces.front(), table);
    auto read = co_await read_auth(session, std::move(select));
    if (is_refused_as(read, cql::ErrorCode::unauthorized)) {
        catalog->skipped.push_back(
            fmt::format("any {} of a role, which only SELECT on {}.{} shows", what, keyspaces.front(), table));
        co_return ok();
    }
    if (!read && cluster::predates_table(*session, "5.0", read.error())) co_return ok();
    CO_TRY(const auto rows, std::move(read));
    for (const auto row : rows) {
        catalog->skipped.push_back(
            fmt::format("the {} {} of role {}", what, text_or_empty(row, column), text_or_empty(row, "role")));
    }
    co_return ok();
}

/// Restrictions go into `catalog`.
cluster::GrantsByRole listed_grants(const cql::Rows& listed, RoleCatalog& catalog) {
    cluster::GrantsByRole grants;
    for (const auto row : listed) {
        const auto role = text_or_empty(row, "role");
        const auto permission = text_or_empty(row, "permission");
        const auto resource = text_or_empty(row, "resource");
        const auto what = fmt::format("{} on {}", permission, resource);
        switch (cluster::kind_of_listed(row)) {
            case cluster::Listed::grant:
                grants[role].emplace(permission, resource);
                break;
            case cluster::Listed::grantable:
                catalog.skipped.push_back(fmt::format("the right of role {} to grant {}", role, what));
                break;
            case cluster::Listed::restriction:
                catalog.roles[role].denials.insert(what);
                break;
        }
    }
    return grants;
}

bool has_no_authorizer(const Error& listing) {
    return listing.what.find("AllowAllAuthorizer") != std::string::npos;
}

/// Returns nothing if the cluster checks no permissions. Fails if the user may not list all roles. Restrictions go into
/// `catalog`.
Task<Result<std::optional<cluster::GrantsByRole>>> read_all_grants(cluster::Session* session, std::string own_user,
                                                                   RoleCatalog* catalog,
                                                                   Deadline by = Deadline::never()) {
    std::optional<cluster::GrantsByRole> grants;
    const auto listed = co_await read_auth(session, "LIST ALL PERMISSIONS", by);
    if (listed) co_return std::optional(listed_grants(listed.value(), *catalog));
    if (has_no_authorizer(listed.error())) co_return grants;
    if (!is_refused_as(listed, cql::ErrorCode::unauthorized)) co_return fail(listed.error());
    if (session->is_scylla()) {
        AWAIT_VALUE(const auto own, cluster::read_own_rights(session, own_user, by));
        if (own.unlimited) co_return grants;
        if (own.given.has("DESCRIBE", "<all roles>")) {
            const std::vector<std::string> all_roles;
            AWAIT_VALUE(grants, cluster::read_stored_grants(session, all_roles, by));
            co_return grants;
        }
    }
    co_return fail(Errc::conflict, fmt::format("the user {} cannot list the roles. `penumbra check` prints the GRANT "
                                               "statements that allow it",
                                               cql::quote_identifier(own_user)));
}

RoleCatalog empty_catalog(const cluster::Session& session) {
    RoleCatalog catalog;
    catalog.is_scylla = session.is_scylla();
    catalog.has_masks = !catalog.is_scylla && !cluster::version_less(session.release_version(), "5.0");
    return catalog;
}

bool may_read(const cluster::OwnRights& own, const cql::Schema& schema, std::string_view table) {
    const auto is_covered = [&](std::string_view keyspace) { return own.given.cover("SELECT", keyspace, table); };
    return own.unlimited || std::ranges::all_of(cluster::auth_keyspaces(schema, table), is_covered);
}

constexpr std::array kRestrictionKinds{cluster::Restriction::datacenters, cluster::Restriction::cidr_groups};

using RestrictionsByRole = std::map<std::string, std::string>;

/// Returns nothing if Penumbra's user may not read restrictions that the cluster may enforce.
Task<Result<std::optional<RestrictionsByRole>>> read_restrictions(cluster::Session* session,
                                                                  const cluster::OwnRights* own, cql::SchemaPtr schema,
                                                                  Deadline by) {
    std::optional<RestrictionsByRole> found(std::in_place);
    for (const auto kind : kRestrictionKinds) {
        const bool is_cidr = kind == cluster::Restriction::cidr_groups;
        const auto table = cluster::restriction_table(*schema, kind);
        if (table.empty() || may_read(*own, *schema, table)) {
            AWAIT_VALUE(const auto names, cluster::read_restricted_roles(session, kind, by));
            for (const auto& name : names) (*found)[name] = is_cidr ? "CIDR groups" : "data centres";
            continue;
        }
        bool may_enforce = true;
        // Nobody can grant a right on this table before the upgrade to Cassandra 5.0.
        if (is_cidr) {
            AWAIT_VALUE(may_enforce, cluster::may_enforce_cidr_rules(session, by));
        }
        if (may_enforce) co_return std::optional<RestrictionsByRole>();
    }
    co_return found;
}

}  // namespace

Task<Result<RoleCatalog>> read_access(cluster::Session* session, std::string own_user, Deadline by) {
    auto catalog = empty_catalog(*session);
    catalog.read_at = Shard::here().now();
    const auto schema = session->schema();
    if (!schema) co_return fail(Errc::unavailable, "its schema is not known yet");
    AWAIT_VALUE(const auto own, cluster::read_own_rights(session, own_user, by));
    catalog.is_complete = (own.unlimited || own.given.has("DESCRIBE", "<all roles>")) &&
                          may_read(own, *schema, "roles") &&
                          (!catalog.is_scylla || may_read(own, *schema, "role_permissions"));
    if (!catalog.is_complete) co_return catalog;
    AWAIT_VALUE(const auto restrictions, read_restrictions(session, &own, schema, by));
    catalog.is_complete = restrictions.has_value();
    if (!catalog.is_complete) co_return catalog;

    AWAIT_VALUE(auto grants, read_all_grants(session, std::move(own_user), &catalog, by));
    catalog.checks_permissions = grants.has_value();
    auto stored = co_await cluster::read_stored_roles(session, by);
    catalog.is_complete = stored.has_value();
    if (!stored && stored.error().code == Errc::not_found) co_return catalog;
    CO_TRY(auto roles, std::move(stored));
    for (auto& [name, one] : roles) {
        auto& role = catalog.roles[name];
        role.can_login = one.can_login;
        role.is_superuser = one.is_superuser;
        role.hash = std::move(one.hash);
        role.member_of = std::move(one.member_of);
        if (grants) role.grants = std::move((*grants)[name]);
    }
    for (const auto& [name, restriction] : *restrictions) catalog.roles[name].restriction = restriction;
    co_return catalog;
}

Task<Status> add_own_roles(cluster::Session* session, std::string user, RoleCatalog* catalog, Deadline by) {
    const auto name = cql::quote_identifier(user);
    AWAIT_VALUE(const auto roles, read_auth(session, "LIST ROLES OF " + name, by));
    const auto granted = co_await read_auth(session, "LIST ALL PERMISSIONS OF " + name, by);
    if (!granted && !has_no_authorizer(granted.error())) co_return fail(granted.error());
    CO_TRY(add_roles(roles, *catalog));
    for (const auto row : roles) catalog->roles[user].member_of.insert(text_or_empty(row, "role"));
    catalog->roles[user].member_of.erase(user);
    catalog->checks_permissions = granted.has_value();
    if (!granted) co_return ok();
    for (auto& [role, grants] : listed_grants(granted.value(), *catalog))
        catalog->roles[role].grants = std::move(grants);
    co_return ok();
}

Task<Result<RoleCatalog>> read_roles(cluster::Session* session, std::string own_user) {
    auto catalog = empty_catalog(*session);
    AWAIT_VALUE(const auto grants, read_all_grants(session, std::move(own_user), &catalog));
    catalog.checks_permissions = grants.has_value();
    AWAIT_VALUE(const auto roles, read_auth(session, "LIST ROLES"));
    CO_TRY(add_roles(roles, catalog));
    for (auto& entry : catalog.roles) {
        if (grants && grants->contains(entry.first)) entry.second.grants = grants->at(entry.first);
        auto list = fmt::format("LIST ROLES OF {} NORECURSIVE", cql::quote_identifier(entry.first));
        AWAIT_VALUE(const auto parents, read_auth(session, std::move(list)));
        for (const auto row : parents) entry.second.member_of.insert(text_or_empty(row, "role"));
        entry.second.member_of.erase(entry.first);
    }
    AWAIT_OK(add_private_columns(session, &catalog));
    AWAIT_OK(add_skipped(session, &catalog, "identity_to_role", "identity", "certificate identity"));
    AWAIT_OK(add_skipped(session, &catalog, "role_attributes", "name", "attribute"));
    co_return catalog;
}

}  // namespace penumbra::control
