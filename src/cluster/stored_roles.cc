#include "cluster/stored_roles.h"

#include <utility>

#include <fmt/format.h>

#include "cluster/rights.h"
#include "cluster/topology.h"
#include "cql/protocol/error_message.h"

namespace penumbra::cluster {

namespace {

/// Cassandra reads roles at this level, except for its default superuser.
constexpr auto kRolesLevel = cql::Consistency::local_quorum;

bool is_true(const cql::Row& row, std::string_view column) {
    const auto value = row.boolean(column);
    return value && value.value();
}

std::set<std::string> names_in(const cql::Row& row, std::string_view column) {
    const auto names = row.texts(column);
    return names ? std::set(names.value().begin(), names.value().end()) : std::set<std::string>();
}

bool has_node_before(const Session& session, const std::string& release) {
    const auto oldest = session.release_version();
    return !session.is_scylla() && !oldest.empty() && version_less(oldest, release);
}

}  // namespace

Task<Result<std::map<std::string, StoredRole>>> read_stored_roles(Session* session, Deadline by) {
    const auto schema = session->schema();
    if (!schema) co_return fail(Errc::unavailable, "its schema is not loaded yet");
    std::map<std::string, StoredRole> roles;
    for (const auto keyspace : auth_keyspaces(*schema, "roles")) {
        if (!roles.empty()) break;
        auto select =
            fmt::format("SELECT role, can_login, is_superuser, member_of, salted_hash FROM {}.roles", keyspace);
        AWAIT_VALUE(const auto rows, session->read_at(kRolesLevel, std::move(select), by));
        for (const auto row : rows) {
            roles[std::string(text_of(row["role"].bytes()))] = {is_true(row, "can_login"), is_true(row, "is_superuser"),
                                                                std::string(text_of(row["salted_hash"].bytes())),
                                                                names_in(row, "member_of")};
        }
    }
    if (roles.empty()) co_return fail(Errc::not_found, "it stores its roles elsewhere");
    co_return roles;
}

std::string_view restriction_table(const cql::Schema& schema, Restriction kind) {
    const std::string_view name = kind == Restriction::cidr_groups ? "cidr_permissions" : "network_permissions";
    return !schema.is_scylla() && schema.table("system_auth", name) != nullptr ? name : "";
}

Task<Result<std::set<std::string>>> read_restricted_roles(Session* session, Restriction kind, Deadline by) {
    const auto schema = session->schema();
    if (!schema) co_return fail(Errc::unavailable, "its schema is not loaded yet");
    std::set<std::string> roles;
    const auto table = restriction_table(*schema, kind);
    if (table.empty()) co_return roles;
    const std::string_view column = kind == Restriction::cidr_groups ? "cidr_groups" : "dcs";
    auto select = fmt::format("SELECT role, {} FROM system_auth.{}", column, table);
    auto read = co_await session->read_at(kRolesLevel, std::move(select), by);
    // That node enforces no such restriction.
    if (!read && predates_table(*session, kind == Restriction::cidr_groups ? "5.0" : "4.0", read.error()))
        co_return roles;
    CO_TRY(const auto rows, std::move(read));
    for (const auto row : rows) {
        if (!names_in(row, column).empty()) roles.emplace(text_of(row["role"].bytes()));
    }
    co_return roles;
}

Task<Result<bool>> may_enforce_cidr_rules(Session* session, Deadline by) {
    const auto rows = co_await session->read_at(
        cql::Consistency::one, "SELECT value FROM system_views.settings WHERE name = 'cidr_authorizer.class_name'", by);
    if (!rows && !lacks_permission(rows.error())) co_return fail(rows.error());
    if (!rows) co_return true;
    if (rows.value().empty()) co_return !has_node_before(*session, "5.0");
    const auto name = text_of(rows.value()[0]["value"].bytes());
    co_return !name.empty() && !name.ends_with("AllowAllCIDRAuthorizer");
}

bool predates_table(const Session& session, const std::string& release, const Error& error) {
    // The first comes from such a coordinator, and the second from such a replica.
    return (cql::has_code(error, cql::ErrorCode::invalid) || cql::has_code(error, cql::ErrorCode::read_failure)) &&
           has_node_before(session, release);
}

bool is_unauthorized(const Error& error) {
    return cql::has_code(error, cql::ErrorCode::unauthorized);
}

bool lacks_permission(const Error& error) {
    return is_unauthorized(error) && !error.what.contains("Unable to perform authorization");
}

}  // namespace penumbra::cluster
